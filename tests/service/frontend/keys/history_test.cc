// Topics with history.ms on simulated nodes: what keeps the history, and what ends it.

#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/plant.h"
#include "base/topics/topic_config.h"
#include "quorum/v1/history.pb.h"
#include "quorum/v1/log.pb.h"
#include "service/frontend/keys/table/table_size.h"
#include "service/rpc/call_deadline.h"
#include "tests/service/frontend/keys/key_cluster.h"

namespace quorum::sim {
namespace {

using std::chrono::seconds;

class HistoryCluster : public KeyCluster {
 public:
  explicit HistoryCluster(topics::TopicConfig settings,
                          const SimOptions& options = CalmKeyOptions())
      : KeyCluster(options) {
    settings.insert({{"history.ms", "3600000"}, {"segment.bytes", "4096"}});
    id = Create("cfg", /*leases=*/false, 0, settings);
  }

  int64_t Mark() {
    RunFor(std::chrono::milliseconds(5));
    return node(1).clock().WallTimeMs();
  }
  // The number of writes since that time, or the error.
  std::string CountSince(int64_t time_ms) {
    v1::HistoryRequest request;
    request.set_topic("cfg");
    EncodeTime(time_ms, request.mutable_since());
    for (int count = 0;;) {
      const auto page = Await(Send<v1::HistoryResponse>(Beside(id), request));
      if (page.reason() != "OK") return page.reason();
      count += page.response.entries_size();
      if (page.response.next_page_token().empty()) return absl::StrCat(count);
      request.set_page_token(page.response.next_page_token());
    }
  }
  void RestartAll() {
    for (int n = 1; n <= 3; ++n) node(n).Crash(/*power_cut=*/false);
    for (int n = 1; n <= 3; ++n) node(n).Start();
    RunFor(seconds(8));
  }
  Offset ImageEnd() { return node(LeaderOf(id)).FindStart(id)->image.end; }
  uint64_t Count(Counter counter) { return world().statistics.Get(counter); }

  PartitionId id;
};

TEST(HistoryTest, AMistakeDirectlyAboveTheImageStaysForItsTimeAndTheLogThenRests) {
  HistoryCluster cluster(topics::TopicConfig{{"history.ms", "60000"}});
  ASSERT_EQ(cluster.Fill("cfg", 0, 100, 100), "OK");
  cluster.RunFor(seconds(50));
  const int64_t before = cluster.Mark();
  ASSERT_EQ(cluster.Fill("cfg", 0, 100, std::nullopt), "OK");
  cluster.RunFor(seconds(55));
  EXPECT_GT(cluster.ImageEnd(), Offset(0));
  EXPECT_EQ(cluster.CountSince(before), "100");
  cluster.RunFor(seconds(60));
  EXPECT_EQ(cluster.CountSince(before), "HISTORY_COMPACTED");
  const uint64_t points = cluster.Count(Counter::kPoints);
  cluster.RunFor(seconds(150));
  EXPECT_EQ(cluster.Count(Counter::kPoints), points);
}

TEST(HistoryTest, TheBoundInBytesLeavesRoomForAnOverwriteOfAllKeysAndItsUndo) {
  HistoryCluster cluster(topics::TopicConfig{{"history.bytes", "0"}});
  const int64_t first = cluster.Mark();
  for (int round = 0; round < 3; ++round) ASSERT_EQ(cluster.Fill("cfg", 0, 100, 500), "OK");
  for (int round = 0; round < 4; ++round) {
    cluster.RunFor(seconds(15));
    const int64_t before = cluster.Mark();
    for (int i = 0; i < 2; ++i) ASSERT_EQ(cluster.Fill("cfg", 0, 100, 500), "OK");
    cluster.RunFor(seconds(15));
    EXPECT_EQ(cluster.CountSince(before), "200") << round;
  }
  EXPECT_EQ(cluster.CountSince(first), "HISTORY_COMPACTED");
}

TEST(HistoryTest, ALargeSegmentDoesNotLetAnOverwriteEraseItsOwnHistory) {
  HistoryCluster cluster({{"history.bytes", "320000"}, {"segment.bytes", "640000"}});
  ASSERT_EQ(cluster.Fill("cfg", 0, 560, 1'000), "OK");
  cluster.RunFor(seconds(5));
  const int64_t before = cluster.Mark();
  ASSERT_EQ(cluster.Fill("cfg", 0, 560, 1'000), "OK");
  cluster.RunFor(seconds(15));
  EXPECT_EQ(cluster.CountSince(before), "560");
}

TEST(HistoryTest, AnUndoKeepsItsHistoryHoweverMuchTheKeysHaveGrownSinceTheLastImage) {
  for (const int keys : {100, 150, 220, 330, 500}) {
    HistoryCluster cluster(topics::TopicConfig{{"history.bytes", "0"}});
    ASSERT_EQ(cluster.Fill("cfg", 0, keys, 500), "OK");
    cluster.RunFor(seconds(5));
    const int64_t before = cluster.Mark();
    for (int i = 0; i < 2; ++i) {
      ASSERT_EQ(cluster.Fill("cfg", 0, keys, 500), "OK");
      cluster.RunFor(seconds(5));
    }
    EXPECT_GT(cluster.ImageEnd(), Offset(0));
    EXPECT_EQ(cluster.CountSince(before), absl::StrCat(2 * keys));
  }
}

TEST(HistoryTest, AnUndoKeepsItsHistoryIfTinyValuesWereOverwrittenOneByOne) {
  constexpr int kKeys = 1000;
  HistoryCluster cluster(topics::TopicConfig{{"history.bytes", "0"}});
  ASSERT_EQ(cluster.Fill("cfg", 0, kKeys, 1), "OK");
  const int64_t before = cluster.Mark();
  for (int key = 0; key < kKeys; ++key) ASSERT_EQ(cluster.Fill("cfg", key, key + 1, 1), "OK");
  ASSERT_EQ(cluster.Fill("cfg", 0, kKeys, 1), "OK");
  cluster.RunFor(seconds(30));
  EXPECT_GT(cluster.ImageEnd(), Offset(0));
  EXPECT_EQ(cluster.CountSince(before), absl::StrCat(2 * kKeys));
}

TEST(HistoryTest, EachRecordIsCompactedWithinHalfOfTheErasureDeadline) {
  ExpectOnlyPlantFails(Plant::kOfferRestartsDeadline, [] {
    HistoryCluster cluster({{"max.compaction.lag.ms", "40000"}, {"segment.bytes", "1000000"}});
    std::vector<Offset> written;
    for (size_t second = 0; second < 70; ++second) {
      written.emplace_back(cluster.Call(1, PutOf("cfg", "k/1", "v")).response.entry().offset());
      cluster.RunFor(seconds(1));
      if (second >= 21 && cluster.ImageEnd() <= written[second - 21]) return false;
      if (second >= 8) EXPECT_LE(cluster.ImageEnd(), written[second - 8]);
    }
    return true;
  });
}

TEST(HistoryTest, ARestartDoesNotTakeAMistakeInAnIdleTopicForOverdue) {
  HistoryCluster cluster(topics::TopicConfig{{"max.compaction.lag.ms", "80000"}});
  cluster.RunFor(seconds(100));
  const int64_t before = cluster.Mark();
  ASSERT_EQ(cluster.Fill("cfg", 0, 10, 10), "OK");
  cluster.RestartAll();
  EXPECT_EQ(cluster.CountSince(before), "10");
  cluster.RunFor(seconds(34));
  EXPECT_EQ(cluster.CountSince(before), "HISTORY_COMPACTED");
  EXPECT_EQ(cluster.Count(Counter::kHistoryLosses), 0u);
}

TEST(HistoryTest, ClocksThatDisagreeDelayNoErasure) {
  HistoryCluster cluster(topics::TopicConfig{{"max.compaction.lag.ms", "40000"}});
  for (int n = 2; n <= 3; ++n) cluster.node(n).clock().JumpWallTime(n * int64_t{3'600'000});
  cluster.RunFor(seconds(70));
  ASSERT_EQ(cluster.Fill("cfg", 0, 10, 10), "OK");
  cluster.RunFor(seconds(22));
  EXPECT_GT(cluster.ImageEnd(), Offset(10));
  EXPECT_EQ(cluster.Count(Counter::kHistoryLosses), 1u);
}

TEST(HistoryTest, AFollowersFullDiskEndsTheHistory) {
  SimOptions options = CalmKeyOptions();
  options.fault_every[static_cast<size_t>(FaultKind::kFullDisks)] = std::chrono::hours(1'000);
  HistoryCluster cluster({}, options);
  const int64_t before = cluster.Mark();
  ASSERT_EQ(cluster.Fill("cfg", 0, 100, 1'000), "OK");
  cluster.RunFor(seconds(20));
  EXPECT_EQ(cluster.CountSince(before), "100");
  SimNode& follower = cluster.node(cluster.Beside(cluster.id));
  follower.SetDiskFree(follower.disk_free_min() - 1);
  cluster.RunFor(seconds(20));
  EXPECT_EQ(cluster.CountSince(before), "HISTORY_COMPACTED");
  EXPECT_EQ(cluster.Count(Counter::kHistoryLosses), 1u);
}

TEST(HistoryTest, ATableEndsTheHistoryOnlyIfItThenFits) {
  SimOptions options = CalmKeyOptions();
  options.fetch_bytes_max = 16 << 10;
  options.keys.table_memory = 100 << 10;
  HistoryCluster cluster({}, options);
  const int64_t before = cluster.Mark();
  const int follower = cluster.Beside(cluster.id);
  ASSERT_EQ(cluster.Fill("cfg", 0, 200, 1 << 10), "OK");
  EXPECT_EQ(cluster.Call(follower, ListOf("cfg")).reason(), "QUOTA_EXCEEDED");
  ASSERT_EQ(cluster.Fill("cfg", 100, 200, std::nullopt), "OK");
  cluster.RunFor(seconds(40));
  EXPECT_EQ(cluster.CountSince(before), "300");
  ASSERT_EQ(cluster.Fill("cfg", 70, 100, std::nullopt), "OK");
  cluster.RunFor(seconds(30));
  EXPECT_EQ(cluster.Call(follower, ListOf("cfg")).response.entries_size(), 70);
  EXPECT_EQ(cluster.Count(Counter::kHistoryLosses), 1u);
}

TEST(HistoryTest, AFollowerInstallsAStartWithOlderOffersAboveIt) {
  HistoryCluster cluster(topics::TopicConfig{{"history.ms", "30000"}});
  SimNode& absent = cluster.node(cluster.LeaderOf(cluster.id) == 2 ? 3 : 2);
  absent.Crash(/*power_cut=*/false);
  for (int round = 0; round < 20; ++round) {
    cluster.RunFor(seconds(5));
    ASSERT_EQ(cluster.Fill("cfg", 0, 10, 500), "OK");
  }
  const auto& points = cluster.world().snapshots.Model(cluster.id).points();
  ASSERT_LT(points.upper_bound(cluster.ImageEnd())->second.adopted.start, cluster.ImageEnd());
  absent.Start();
  cluster.RunFor(seconds(90));
  EXPECT_EQ(absent.FindStart(cluster.id)->point().offset, cluster.ImageEnd());
}

TEST(HistoryTest, AWriterCannotHideARecordByItsTimestamp) {
  ExpectOnlyPlantFails(Plant::kHistoryTrustsWritersTime, [] {
    HistoryCluster cluster({});
    const int64_t before = cluster.Mark();
    v1::AppendRequest append;
    append.set_topic("cfg");
    append.set_partition(0);
    v1::Record& record = *append.add_records();
    record.set_key("k/1");
    record.set_timestamp_ms(1'000);
    EXPECT_EQ(cluster.Await(cluster.Send<v1::AppendResponse>(1, append)).reason(), "OK");
    return cluster.CountSince(before) == "1";
  });
}

TEST(TableSizeTest, ASampleFollowsPutsAndDeletions) {
  frontend::TableSize exact;
  frontend::TableSize sampled(/*keys_max=*/2'000);
  const auto apply = [&](int end, std::optional<absl::string_view> value) {
    for (int i = 0; i < end; ++i) {
      const std::string key = absl::StrCat(100'000 + i);
      for (auto* size : {&exact, &sampled})
        size->Apply({{}, {}, 0, key, value, value.value_or("")});
    }
    const auto bytes = static_cast<double>(exact.bytes());
    EXPECT_NEAR(static_cast<double>(sampled.bytes()), bytes, bytes / 8);
    return exact.bytes();
  };
  const size_t whole = apply(20'000, "value");
  EXPECT_EQ(apply(20'000, "other"), whole);
  EXPECT_EQ(apply(10'000, std::nullopt), (whole + frontend::Tenants::CounterBytes("")) / 2);
}

}  // namespace
}  // namespace quorum::sim
