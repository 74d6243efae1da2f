// Key tables and leases of one node on simulated time: loads, scans, limits and their ways out.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "tests/service/frontend/keys/key_cluster.h"

namespace quorum::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr size_t kKiB = 1 << 10;

SimOptions OneNode(size_t table_memory) {
  SimOptions options = CalmKeyOptions();
  options.voter_nodes = 1;
  options.voters.metadata_voters = 1;
  options.fetch_bytes_max = 16 * kKiB;
  options.keys.table_memory = table_memory;
  return options;
}

// Makes each read of a log by node 1 take 10 ms. The result counts them.
std::shared_ptr<int> SlowReads(KeyCluster* cluster) {
  const auto reads = std::make_shared<int>(0);
  cluster->node(1).WatchCalls([cluster, reads](shard::ShardCall& call) {
    auto* read = std::get_if<shard::ReadCall>(&call);
    if (read == nullptr) return;
    ++*reads;
    read->done = [cluster, done = read->done](const shard::ReadResult& result) {
      cluster->world().queue.After(milliseconds(10), [done, result] { done(result); });
    };
  });
  return reads;
}

TEST(KeyTablesTest, AGetOfACurrentTableReadsNoLog) {
  KeyCluster cluster(OneNode(1024 * kKiB));
  cluster.Create("cfg");
  cluster.Call(1, GetOf("cfg", "a/"));
  cluster.Call(1, PutOf("cfg", "a/", "new"));
  const auto reads = SlowReads(&cluster);
  for (int i = 0; i < 3; ++i) {
    EXPECT_EQ(cluster.Call(1, GetOf("cfg", "a/")).response.entry().value(), "new");
  }
  EXPECT_EQ(*reads, 1);
}

TEST(KeyTablesTest, ASmallGetOvertakesMoreLoadsThanThereAreSlots) {
  KeyCluster cluster(OneNode(16'384 * kKiB));
  cluster.Create("tiny");
  for (const char* topic : {"a", "b", "c"}) {
    cluster.Create(topic);
    ASSERT_EQ(cluster.Fill(topic, 0, 200, 10 * kKiB), "OK");
  }
  SlowReads(&cluster);
  std::vector<std::shared_ptr<const Answer<v1::GetKeyResponse>>> loads;
  for (const char* topic : {"a", "b", "c"}) {
    loads.push_back(cluster.Send<v1::GetKeyResponse>(1, GetOf(topic, "k/1")));
  }
  cluster.RunUntil([&] { return cluster.stats(1).table_bytes > 3'400 * kKiB; });
  EXPECT_EQ(cluster.Call(1, GetOf("tiny", "k/1")).reason(), "OK");
  for (const auto& load : loads) EXPECT_EQ(load->reason(), "pending");
  for (const auto& load : loads) EXPECT_EQ(cluster.Await(load).reason(), "OK");
}

TEST(KeyTablesTest, ALargeLoadCountsAsLoadingWithAndWithoutLeases) {
  for (const bool leases : {false, true}) {
    SimOptions options = OneNode(16'384 * kKiB);
    options.keys.warm_tables = true;
    KeyCluster cluster(options);
    const PartitionId id = cluster.Create("cfg", leases);
    ASSERT_EQ(cluster.Fill("cfg", 0, 200, 10 * kKiB), "OK");
    cluster.node(1).Crash(/*power_cut=*/false);
    SlowReads(&cluster);
    cluster.node(1).Start();
    cluster.RunUntil([&] { return cluster.stats(1).table_bytes > 1'500 * kKiB; });
    EXPECT_TRUE(cluster.node(1).Frontend().LoadsKeys(id)) << "leases: " << leases;
    EXPECT_TRUE(cluster.Call(1, GetOf("cfg", "k/199")).response.has_entry());
    EXPECT_FALSE(cluster.node(1).Frontend().LoadsKeys(id));
  }
}

TEST(KeyTablesTest, GetsShareAScanWhichEndsWithItsLastCaller) {
  KeyCluster cluster(OneNode(0));
  cluster.Create("cfg");
  ASSERT_EQ(cluster.Fill("cfg", 0, 300, kKiB), "OK");
  const auto reads = SlowReads(&cluster);
  EXPECT_EQ(cluster.Call(1, GetOf("cfg", "k/1")).response.entry().value().size(), kKiB);
  const int one_scan = std::exchange(*reads, 0);
  std::vector<std::shared_ptr<const Answer<v1::GetKeyResponse>>> gets(20);
  for (auto& get : gets) get = cluster.Send<v1::GetKeyResponse>(1, GetOf("cfg", "k/2"));
  for (const auto& get : gets) EXPECT_TRUE(cluster.Await(get).response.has_entry());
  EXPECT_LE(std::exchange(*reads, 0), 2 * one_scan);
  cluster.Send<v1::GetKeyResponse>(1, GetOf("cfg", "k/3"), milliseconds(50));
  cluster.RunFor(seconds(5));
  EXPECT_LT(*reads, one_scan / 2);
}

TEST(KeyTablesTest, AGetEvictsABusyTableOnlyIfItCannotScan) {
  for (const bool can_scan : {true, false}) {
    SimOptions options = OneNode(1'000 * kKiB);
    if (!can_scan) options.keys.scan_bytes_max = 100 * kKiB;
    KeyCluster cluster(options);
    cluster.Create("busy");
    cluster.Create("other");
    ASSERT_EQ(cluster.Fill("busy", 0, 780, kKiB), "OK");
    ASSERT_EQ(cluster.Fill("other", 0, 300, kKiB), "OK");
    ASSERT_EQ(cluster.Call(1, ListOf("busy")).reason(), "OK");
    EXPECT_TRUE(cluster.Call(1, GetOf("other", "k/1")).response.has_entry());
    EXPECT_EQ(cluster.Call(1, ListOf("busy")).reason(), can_scan ? "OK" : "QUOTA_EXCEEDED");
  }
}

// The parameter is the size of the values that replace the large ones; without it they are deleted.
class ShrunkTableTest : public testing::TestWithParam<std::optional<size_t>> {};
INSTANTIATE_TEST_SUITE_P(Ways, ShrunkTableTest, testing::Values(std::nullopt, size_t{4}));

TEST_P(ShrunkTableTest, ATableThatFitsAgainIsServedAtAnyNode) {
  SimOptions options = CalmKeyOptions();
  options.fetch_bytes_max = 16 * kKiB;
  options.keys.table_memory = 100 * kKiB;
  KeyCluster cluster(options);
  const PartitionId id = cluster.Create("cfg");
  const int follower = cluster.Beside(id);
  ASSERT_EQ(cluster.Fill("cfg", 0, 200, kKiB), "OK");
  EXPECT_EQ(cluster.Call(follower, ListOf("cfg")).reason(), "QUOTA_EXCEEDED");
  EXPECT_GE(cluster.stats(follower).topics.at(0).nearest_limit.ratio(), 1);
  const Mirror& keys = cluster.Watch(follower, WatchOf("cfg"));
  cluster.RunFor(seconds(10));
  EXPECT_EQ(keys.rows.size(), 200u) << "a watch needs no table";
  cluster.RunFor(seconds(20));
  const Offset compacted = cluster.node(follower).FindStart(id)->image.end;
  cluster.RunFor(seconds(120));
  EXPECT_EQ(cluster.node(follower).FindStart(id)->image.end, compacted) << "nothing was written";
  ASSERT_EQ(cluster.Fill("cfg", 20, 200, GetParam()), "OK");
  cluster.RunFor(seconds(30));
  EXPECT_EQ(cluster.Call(follower, ListOf("cfg")).reason(), "OK");
  EXPECT_EQ(cluster.stats(follower).topics.at(0).partitions.at(0).keys,
            GetParam().has_value() ? 200u : 20u);
}

TEST(WarmTablesTest, ATableThatDoesNotFitIsNeitherReportedNorLoadedAgain) {
  SimOptions options = OneNode(100 * kKiB);
  options.keys.warm_tables = true;
  KeyCluster cluster(options);
  const PartitionId id = cluster.Create("cfg");
  ASSERT_EQ(cluster.Fill("cfg", 0, 200, kKiB), "OK");
  cluster.RunFor(seconds(10));
  EXPECT_EQ(cluster.stats(1).too_large + cluster.stats(1).tables, 0u);
  const auto reads = SlowReads(&cluster);
  cluster.RunFor(seconds(120));
  EXPECT_EQ(*reads, 0);
  EXPECT_EQ(cluster.node(1).FindStart(id)->image.end, Offset(0));
}

TEST(WarmTablesTest, EachReplicaLoadsUnaskedAndForwardsGetsMeanwhile) {
  SimOptions options = CalmKeyOptions();
  options.fetch_bytes_max = 16 * kKiB;
  options.keys.warm_tables = true;
  KeyCluster cluster(options);
  cluster.Create("cfg");
  ASSERT_EQ(cluster.Fill("cfg", 0, 400, 10 * kKiB), "OK");
  cluster.RunFor(seconds(30));
  for (int node = 1; node <= 3; ++node) EXPECT_GT(cluster.stats(node).table_bytes, 4'000 * kKiB);
  cluster.node(1).Crash(/*power_cut=*/false);
  cluster.RunFor(seconds(5));
  SlowReads(&cluster);
  cluster.node(1).Start();
  cluster.RunUntil([&] { return cluster.stats(1).table_bytes > 1'200 * kKiB; });
  EXPECT_TRUE(cluster.Call(1, GetOf("cfg", "k/399")).response.has_entry());
  EXPECT_LT(cluster.stats(1).table_bytes, 3'000 * kKiB);
  cluster.RunFor(seconds(5));
  EXPECT_GT(cluster.stats(1).table_bytes, 4'000 * kKiB);
}

TEST(KeyTablesTest, ATopicThatFillsTheLeasesIsNamedAndBlocksNoOther) {
  KeyCluster cluster(OneNode(400 * kKiB));
  cluster.Create("tenant", /*leases=*/true);
  cluster.Create("live", /*leases=*/true);
  EXPECT_EQ(cluster.Fill("tenant", 0, 400, kKiB), "QUOTA_EXCEEDED");
  EXPECT_THAT(cluster.Call(1, PutOf("tenant", "new/", "v")).status->error_message(),
              testing::HasSubstr("the topic tenant has the most"));
  EXPECT_EQ(cluster.Call(1, PutOf("live", "lock/", "v", 15)).reason(), "OK");
  ASSERT_EQ(cluster.Fill("tenant", 0, 50, std::nullopt), "OK");
  EXPECT_EQ(cluster.Call(1, PutOf("tenant", "new/", "v")).reason(), "OK");
}

TEST(ExpiryTest, HoldersGetAGraceWhenAFullDiskIsFreed) {
  // The first outage ends just before the deadline, so no expiry was ever refused.
  for (const int outage : {13, 40}) {
    KeyCluster cluster(OneNode(1024 * kKiB));
    cluster.Create("live", /*leases=*/true);
    cluster.RunFor(seconds(20));
    ASSERT_EQ(cluster.Fill("live", 0, 2, 1, /*ttl_seconds=*/15), "OK");
    cluster.node(1).SetDiskFree(cluster.node(1).disk_free_min() * 3 / 4);
    cluster.RunFor(seconds(outage));
    EXPECT_EQ(cluster.Fill("live", 0, 1, 1, 15), "STORAGE_FULL");
    cluster.node(1).SetDiskFree(std::nullopt);
    cluster.RunFor(seconds(9));
    EXPECT_EQ(cluster.stats(1).expiries, 0u);
    EXPECT_EQ(cluster.Fill("live", 0, 1, 1, 15), "OK");
    cluster.RunFor(seconds(6));
    EXPECT_EQ(cluster.stats(1).expiries, 1u) << "only the key that was not renewed";
  }
}

}  // namespace
}  // namespace quorum::sim
