// The founding rule, and how the answer of a witness is read.
// tests/integration/cluster/founder_test.py has the real processes.

#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "service/server/founding/peer_probe.h"
#include "service/server/founding/rule.h"
#include "service/server/health/metrics.h"

namespace quorum::server {
namespace {

using Heard = ProbeResult::Kind;
using Mark = MarkerState::Kind;
using Step = BootstrapStep::Kind;

const DirectoryId kOwn = *DirectoryId::Parse("3f2a41bd-9b0e-4c55-a6f5-1d1c8e0f9a01");
const DirectoryId kForeign = *DirectoryId::Parse("3f2a41bd-9b0e-4c55-a6f5-1d1c8e0f9a02");

ProbeResult From(int32_t node, Heard kind) {
  return {absl::StrCat("pod", node, ":7201"), kind, NodeId(node), "no connection"};
}

struct MarkCase {
  std::optional<MarkerState> mark;
  DirectoryId claimed;
  // If all witnesses say that they have met no cluster.
  Step step;
};

std::vector<MarkCase> MarkCases() {
  return {{std::nullopt, {}, Step::kBootstrap},
          {MarkerState{"m", Mark::kAbsent}, {}, Step::kCreateMarker},
          {MarkerState{"m", Mark::kAbsent}, kOwn, Step::kCreateMarker},
          {MarkerState{"m", Mark::kUnknown}, {}, Step::kWait},
          {MarkerState{"m", Mark::kUnknown}, kOwn, Step::kWait},
          {MarkerState{"m", Mark::kPresent, kOwn}, kOwn, Step::kBootstrap},
          {MarkerState{"m", Mark::kPresent, kForeign}, kOwn, Step::kWait},
          {MarkerState{"m", Mark::kPresent, kForeign}, {}, Step::kWait},
          {MarkerState{"m", Mark::kPresent}, {}, Step::kWait}};
}

TEST(FoundingRuleTest, WithoutAnObjectionTheMarkDecides) {
  const std::vector<ProbeResult> two = {From(2, Heard::kNeverJoined), From(3, Heard::kNeverJoined)};
  for (const auto& [mark, claimed, step] : MarkCases()) {
    EXPECT_EQ(DecideBootstrap({two, {}, mark, claimed}).kind, step);
    EXPECT_EQ(DecideBootstrap({two, {From(4, Heard::kSilent)}, mark, claimed}).kind, step);
    EXPECT_EQ(DecideBootstrap({{}, {}, mark, claimed}).kind, step);
  }
}

TEST(FoundingRuleTest, ASilentWitnessMeansWait) {
  const std::vector<ProbeResult> two = {From(2, Heard::kNeverJoined), From(3, Heard::kSilent)};
  for (const MarkCase& each : MarkCases()) {
    const BootstrapStep step = DecideBootstrap({two, {}, each.mark, each.claimed});
    EXPECT_EQ(step.kind, Step::kWait);
    EXPECT_TRUE(absl::StrContains(step.why, "pod3:7201")) << step.why;
    EXPECT_FALSE(absl::StrContains(step.why, "pod2:7201")) << step.why;
  }
}

TEST(FoundingRuleTest, OneNodeThatHasMetTheClusterOutweighsEverything) {
  const ProbeResult silent = From(2, Heard::kSilent);
  const ProbeResult met = From(3, Heard::kJoined);
  for (const MarkCase& each : MarkCases()) {
    EXPECT_EQ(DecideBootstrap({{silent, met}, {}, each.mark, each.claimed}).kind, Step::kJoin);
    EXPECT_EQ(DecideBootstrap({{}, {silent, met}, each.mark, each.claimed}).kind, Step::kJoin);
  }
}

TEST(FoundingRuleTest, OneNodeIsNotTwoWitnesses) {
  ProbeResult again = From(2, Heard::kNeverJoined);
  again.address = "pod3:7201";
  EXPECT_EQ(DecideBootstrap({{From(2, Heard::kNeverJoined), again}, {}, {}, {}}).kind, Step::kWait);
}

TEST(ProbeResultTest, IsReadFromThePageOfThisRelease) {
  for (const std::string id : {"demo", "a\"b\\c", "x\",node_id=\"9", "caf\xc3\xa9", "\xff"}) {
    NodeStats stats;
    stats.cluster_id = id;
    stats.self = {NodeId(7), kOwn};
    stats.has_met_cluster = false;
    const ProbeResult blank = ParseProbeResult("a:1", MetricsPage(stats), id);
    EXPECT_EQ(blank.kind, Heard::kNeverJoined) << id << ": " << blank.failure;
    EXPECT_EQ(blank.node, NodeId(7));
    stats.has_met_cluster = true;
    EXPECT_EQ(ParseProbeResult("a:1", MetricsPage(stats), id).kind, Heard::kJoined);
    EXPECT_EQ(ParseProbeResult("a:1", MetricsPage(stats), id.substr(0, id.size() - 1)).kind,
              Heard::kSilent);
  }
}

constexpr char kInfoOf13b958d[] =
    "quorum_node_info{cluster_id=\"quorum\",node_id=\"2\","
    "directory_id=\"3f2a41bd-9b0e-4c55-a6f5-1d1c8e0f9a02\",incarnation=\"1\",version=\"0.1.0\"} "
    "1\n";

TEST(ProbeResultTest, IsReadFromThePageOf13b958d) {
  const std::string page = absl::StrCat(
      "# TYPE quorum_has_met_cluster gauge\nquorum_has_met_cluster 1\n", kInfoOf13b958d);
  EXPECT_EQ(ParseProbeResult("a:1", page, "quorum").kind, Heard::kJoined);
}

TEST(ProbeResultTest, AnyOtherPageCountsAsSilence) {
  for (const std::string& page : {std::string(), std::string("<html>"), std::string(kInfoOf13b958d),
                                  std::string("quorum_has_met_cluster 0\n"),
                                  absl::StrCat(kInfoOf13b958d, "quorum_has_met_cluster 0.5\n")}) {
    EXPECT_EQ(ParseProbeResult("a:1", page, "quorum").kind, Heard::kSilent) << page;
  }
}

}  // namespace
}  // namespace quorum::server
