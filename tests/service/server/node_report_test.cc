#include "service/server/health/node_report.h"

#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/text/shown.h"
#include "service/server/health/recent_syncs.h"
#include "service/server/process/last_warnings.h"

namespace quorum::server {
namespace {

TEST(NodeReportTest, AddsUpTheShardsAndKeepsItsTextsUtf8) {
  ShardStats shard;
  shard.appended_records = 5;
  shard.without_leader_contact = 1;
  NodeStats stats;
  stats.cluster_id = "old\xff";
  stats.shards = {&shard, &shard};
  stats.why_not_ready = "first\nsecond \xff\n";
  stats.reachable = {{NodeId(2), {true, 20, 6}}, {NodeId(3), {}}};
  stats.credentials.emplace().validities["/\xff/tls.crt"] = {5'000, 17'000};
  stats.credentials->faults = {"/\xff/tls.key is empty"};
  const v1::DescribeNodeResponse report = NodeReport(stats);
  EXPECT_EQ(report.appended_record_count(), 10u);
  EXPECT_EQ(report.leaderless_replica_count(), 2u);
  ASSERT_EQ(report.not_ready_reasons_size(), 2);
  ASSERT_EQ(report.peers_size(), 2);
  EXPECT_EQ(report.peers(0).recent_answer_count(), 20u);
  EXPECT_EQ(report.peers(0).late_answer_count(), 6u);
  EXPECT_FALSE(report.peers(1).reached());
  EXPECT_EQ(report.certificates(0).expire_time().seconds(), 17);
  EXPECT_EQ(report.certificates(0).start_time().seconds(), 5);
  EXPECT_TRUE(report.credentials_stale());
  EXPECT_TRUE(v1::DescribeNodeResponse().ParseFromString(report.SerializeAsString()));
  const auto details = NodeDetails(stats, {{"data-dir", "\xff"}}, {"\xff"});
  EXPECT_TRUE(text::IsUtf8(details.flags().at("data-dir") + details.warnings(0)));
}

TEST(NodeReportTest, OnlyAReadyNodeHasNoReason) {
  NodeStats stats;
  EXPECT_EQ(NodeReport(stats).not_ready_reasons_size(), 1);
  stats.ready = true;
  EXPECT_EQ(NodeReport(stats).not_ready_reasons_size(), 0);
}

class RecentSyncsTest : public testing::Test {
 protected:
  // Lets so many seconds pass, each with `count` syncs of `ms`.
  void Pass(int seconds, uint64_t count, int ms) {
    for (int i = 0; i < seconds; ++i) {
      all_.Add(std::chrono::milliseconds(ms), count);
      now_ += std::chrono::seconds(1);
      recent_.Note(now_, all_.counts());
    }
  }

  Histogram all_;
  MonoTime now_;
  RecentSyncs recent_;
};

TEST_F(RecentSyncsTest, ManyFastSyncsDoNotHideADiskThatHasTurnedSlow) {
  Pass(100, 1000, 1);
  EXPECT_EQ(recent_.Read().total(), 10'000u);
  Pass(10, 3, 300);
  EXPECT_EQ(recent_.Read().total(), 30u);
  EXPECT_NEAR(recent_.Read().seconds, 9, 1e-6);
}

TEST_F(RecentSyncsTest, AQuietNodeKeepsItsLastSyncs) {
  Pass(30, 1, 300);
  Pass(1000, 0, 0);
  EXPECT_EQ(recent_.Read().total(), RecentSyncs::kSyncsMin);
}

TEST(LastWarningsTest, LeavesOutLinesThatMayQuoteACaller) {
  LastWarnings warnings;
  for (const std::string message : {"AUDIT {}", "grpc: a header", "ours"}) {
    warnings.Note(message, absl::StrCat("W ", message, "\n"));
  }
  EXPECT_EQ(warnings.Read(), std::vector<std::string>{"W ours"});
}

TEST(LastWarningsTest, KeepsTheNewestAndCutsLongOnes) {
  LastWarnings warnings;
  for (size_t i = 0; i < LastWarnings::kLinesMax; ++i) warnings.Note("", absl::StrCat(i));
  warnings.Note("", std::string(5000, 'x'));
  EXPECT_EQ(warnings.Read().size(), LastWarnings::kLinesMax);
  EXPECT_EQ(warnings.Read().front(), "1");
  EXPECT_EQ(warnings.Read().back().size(), LastWarnings::kLineBytesMax);
}

}  // namespace
}  // namespace quorum::server
