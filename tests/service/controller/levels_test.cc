// The way up from the format levels of earlier releases, and to a level that only tests have. A
// node with a lower format_level_max stands for an older program.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/access/entries.h"
#include "base/access/principal.h"
#include "base/format_level.h"
#include "base/log/record_codec.h"
#include "base/plant.h"
#include "base/plant_testing.h"
#include "service/controller/catalog/catalog_records.h"
#include "tests/service/controller/mini_cluster.h"

namespace quorum::controller {
namespace {

using std::chrono::seconds;
using testing::HasSubstr;
using Error = ControllerError;

constexpr uint32_t kOld = kFormatLevelMin - 1;
constexpr uint32_t kNext = kFormatLevelMax + 1;

// Three voters and the observer 4, which begin with programs of one level.
class Programs {
 public:
  explicit Programs(uint32_t level) : levels_{{1, level}, {2, level}, {3, level}, {4, level}} {
    Settle();
  }

  void Settle() {
    CHECK(cluster.RunUntil(
        [&] { return cluster.Controller() != nullptr && cluster.AllRegistered(); }));
    cluster.RunFor(seconds(10));
  }

  void Update(const std::vector<int>& ids, uint32_t level) {
    for (const int id : ids) {
      levels_[id] = level;
      if (cluster.node(id).up()) cluster.node(id).Stop();
      cluster.node(id).Start();
      Settle();
    }
  }

  const Catalog& catalog() { return CHECK_NOTNULL(cluster.Controller())->controller().catalog(); }

 private:
  std::map<int, uint32_t> levels_;

 public:
  MiniCluster cluster{3, 1,
                      [this](ControllerConfig* config) {
                        config->format_level_max = levels_.at(config->self.id.value());
                      },
                      levels_.at(1)};
};

TEST(LevelsTest, AnOldClusterRaisesItselfWithItsLastNodeAndKeepsItsIds) {
  Programs programs(kOld);
  const int64_t used = programs.cluster.AllocateProducerIds(10).first_producer_id;
  programs.Update({1, 2, 3}, kFormatLevelMax);
  EXPECT_EQ(programs.catalog().format_level(), kOld);
  const ControllerResult held = programs.cluster.Create("late", 1, 1);
  EXPECT_EQ(held.error, Error::kLevelTooLow);
  EXPECT_THAT(held.message, HasSubstr("(4)"));
  EXPECT_EQ(programs.cluster.AllocateProducerIds(1).error, Error::kLevelTooLow);

  std::optional<ControllerResult> waiting;
  programs.cluster.Controller()->controller().ServeClient(
      ProducerIdAllocation{1}, [&](ControllerResult result) { waiting = std::move(result); });
  programs.Update({4}, kFormatLevelMax);
  EXPECT_EQ(programs.catalog().format_level(), kFormatLevelMin);
  ASSERT_TRUE(waiting.has_value());
  EXPECT_EQ(waiting->first_producer_id, used + 10);
}

TEST(LevelsTest, AnAbsentNodeIsLeftOutAndReturnsOnlyWithANewProgram) {
  Programs programs(kOld);
  MiniNode& absent = programs.cluster.node(4);
  absent.Stop();
  programs.Update({1, 2, 3}, kFormatLevelMax);
  EXPECT_EQ(programs.catalog().format_level(), kFormatLevelMin);
  absent.Start();
  ASSERT_TRUE(programs.cluster.RunUntil([&] { return !absent.fenced().empty(); }));
  EXPECT_FALSE(absent.refused());
  programs.Update({4}, kFormatLevelMax);
}

// The last release does not raise a cluster by itself, and goes on creating topics meanwhile.
TEST(LevelsTest, BelowTheLevelANodeCreatesItsReplicasUnlessAnOlderNodeIsRegistered) {
  for (const uint32_t registered : {kOld, kFormatLevelMin}) {
    Programs programs(kOld);
    MiniCluster& cluster = programs.cluster;
    programs.Update({4}, kFormatLevelMax);
    const std::map<NodeId, Broker> brokers = programs.catalog().brokers();
    for (auto [id, broker] : brokers) {
      broker.format_level = registered;
      shard::AppendCall call;
      call.partition = kMetadataPartition;
      RecordsBuilder builder;
      builder.Add(EncodeCatalogRecord(broker));
      call.draft = builder.Finish(cluster.clock().WallTimeMs());
      call.deadline = kNever;
      call.done = [](const shard::AppendResult&) {};
      ASSERT_TRUE(cluster.Controller()->shard()->Post(std::move(call)));
    }
    programs.Settle();
    const PartitionId id{cluster.Create("meanwhile", 1, 4).topic->id, 0};
    programs.Settle();
    EXPECT_EQ(programs.catalog().format_level(), kOld);
    EXPECT_EQ(cluster.node(4).HasReplica(id), registered == kFormatLevelMin);
  }
}

// Returns whether a new leader has compressed, and whether it has compacted, beside an old node.
std::pair<bool, bool> WritesBesideAnOldNode() {
  Programs programs(kOld);
  MiniCluster& cluster = programs.cluster;
  const PartitionId plain{cluster.Create("plain", 1, 4).topic->id, 0};
  TopicCreation creation{"short", 1, 4};
  creation.config = {
      {"cleanup.policy", "delete"}, {"retention.bytes", "0"}, {"segment.bytes", "4096"}};
  const PartitionId trimmed{cluster.Ask(creation).topic->id, 0};
  programs.Settle();
  cluster.compresses = true;
  programs.Update({1, 2, 3}, kFormatLevelMax);
  std::pair<bool, bool> found;
  cluster.node(4).on_answer = [&](shard::LaneResponse& response) {
    const auto* answer = std::get_if<shard::FetchAnswer>(&response.body);
    if (answer == nullptr) return;
    for (const shard::FetchAnswerEntry& entry : answer->entries) {
      for (const RecordBatch& batch : entry.batches) found.first |= batch.is_compressed();
    }
  };
  for (const PartitionId id : {plain, trimmed, trimmed, trimmed}) {
    MiniNode& leader = cluster.node(1);
    if (cluster.LeaderOf(id) != &leader) {
      const shard::ResignCall resign{id, leader.key(), [](raft::RaftError, shard::LeaderHint) {}};
      CHECK(cluster.LeaderOf(id)->shard()->Post(resign));
      CHECK(cluster.RunUntil([&] { return cluster.LeaderOf(id) == &leader; }));
    }
    EXPECT_EQ(cluster.Append(leader, id, std::string(10'000, 'x')).outcome,
              shard::AppendResult::Outcome::kCommitted);
  }
  programs.Settle();
  EXPECT_EQ(programs.catalog().format_level(), kOld);
  found.second = cluster.LeaderOf(trimmed)->FindStart(trimmed)->image.end > Offset(0);
  cluster.node(4).on_answer = nullptr;
  return found;
}

TEST(LevelsTest, BesideAnOldNodeAppendsCommitButNothingIsCompressedOrCompacted) {
  EXPECT_EQ(WritesBesideAnOldNode(), std::pair(false, false));
  plants::SetPlant(Plant::kLevelHoldsNothingBack);
  EXPECT_EQ(WritesBesideAnOldNode(), std::pair(true, true));
  plants::SetPlant(Plant::kNone);
}

TEST(LevelsTest, AnEntryForAPrefixWaitsForItsLevel) {
  Programs programs(kFormatLevelTenants - 1);
  programs.Update({1, 2, 3, 4}, kFormatLevelMax);
  AccessAlteration alteration{{}, access::kNode};
  alteration.change.put_grants = {{"cn:a", access::Role::kRead, "t"},
                                  {"cn:a", access::Role::kWrite, "t/acme/*"}};
  const ControllerResult early = programs.cluster.Ask(alteration);
  EXPECT_EQ(early.error, Error::kLevelTooLow);
  EXPECT_THAT(early.message, HasSubstr("quorumctl cluster upgrade"));
  EXPECT_EQ(programs.catalog().access().grants.size(), 0u);
  ASSERT_EQ(programs.cluster.Ask(ClusterUpgrade()).error, Error::kNone);
  EXPECT_EQ(programs.cluster.Ask(alteration).error, Error::kNone);
  EXPECT_EQ(programs.catalog().access().grants.size(), 2u);
}

TEST(LevelsTest, TheNextLevelNeedsTheCommandAndEveryNode) {
  Programs programs(kFormatLevelMax);
  MiniCluster& cluster = programs.cluster;
  programs.Update({1, 2, 3}, kNext);
  EXPECT_EQ(cluster.Create("meanwhile", 1, 1).error, Error::kNone);
  const ControllerResult blocked = cluster.Ask(ClusterUpgrade());
  EXPECT_EQ(blocked.error, Error::kUpgradeBlocked);
  EXPECT_EQ(blocked.blocking_nodes, std::vector{NodeId(4)});
  EXPECT_EQ(cluster.Ask(ClusterUpgrade{kNext, {NodeId(4)}}).field, "without_node_ids");
  EXPECT_EQ(cluster.Ask(ClusterUpgrade{kNext, {NodeId(9)}}).field, "without_node_ids");
  EXPECT_EQ(cluster.Ask(ClusterUpgrade{kNext + 1, {}}).field, "format_level");
  cluster.node(4).Stop();
  programs.Settle();
  EXPECT_EQ(programs.catalog().format_level(), kFormatLevelMax);
  EXPECT_EQ(cluster.Ask(ClusterUpgrade()).error, Error::kUpgradeBlocked);
  const ControllerResult raised = cluster.Ask(ClusterUpgrade{kNext, {NodeId(4)}});
  EXPECT_EQ(raised.previous_format_level, kFormatLevelMax);
  EXPECT_EQ(raised.format_level, kNext);
  EXPECT_EQ(cluster.Ask(ClusterUpgrade{kFormatLevelMax, {}}).field, "format_level");
  const Broker old = *programs.catalog().FindBroker(NodeId(4));
  EXPECT_EQ(Register(cluster, RegistrationOf(cluster, old)).error, Error::kUnsupportedLevel);
}

}  // namespace
}  // namespace quorum::controller
