// Watch on simulated time: its beginning, its feed, and clients that stop reading.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/service/frontend/keys/key_cluster.h"

namespace quorum::sim {
namespace {

using std::chrono::seconds;
using testing::ElementsAre;
using testing::Key;

TEST(WatchTest, BeginsWithTheStateAtAnySizeAndOnAnyNode) {
  SimOptions options = CalmKeyOptions();
  options.keys.page_entries_max = 10;
  KeyCluster cluster(options);
  cluster.Create("cfg", /*leases=*/false, /*replicas=*/2);
  for (const size_t size : {1u, 2u, 3u}) ASSERT_EQ(cluster.Fill("cfg", 0, 50, size), "OK");
  ASSERT_EQ(cluster.Fill("cfg", 35, 50, std::nullopt), "OK");
  for (const int node : {1, 2, 3}) {
    v1::WatchRequest one = WatchOf("cfg");
    one.set_key("k/1");
    const Mirror& all = cluster.Watch(node, WatchOf("cfg"));
    const Mirror& present = cluster.Watch(node, one);
    one.set_key("k/");
    const Mirror& absent = cluster.Watch(node, one);
    cluster.RunUntil([&] { return all.synced && present.synced && absent.synced; });
    EXPECT_EQ(all.entries.size(), 35u);
    EXPECT_EQ(all.rows.at("k/34"), "vvv");
    EXPECT_EQ(present.entries.size(), 1u);
    EXPECT_EQ(absent.entries.size(), 0u);
  }
}

TEST(WatchTest, AFeedGivesEachWatcherItsKeysInItsForm) {
  KeyCluster cluster;
  cluster.Create("cfg");
  v1::WatchRequest request = WatchOf("cfg", "a/b");
  const Mirror& inner = cluster.Watch(1, request);
  const Mirror& outer = cluster.Watch(1, WatchOf("cfg", "a/"));
  request.set_key("a/b");
  const Mirror& exact = cluster.Watch(1, request);
  request.set_binary(true);
  const Mirror& binary = cluster.Watch(1, request);
  cluster.RunFor(seconds(1));
  for (const char* key : {"a/", "a/b", "a/bc", "b/"}) cluster.Call(2, PutOf("cfg", key, "v"));
  cluster.RunFor(seconds(1));
  EXPECT_THAT(outer.rows, ElementsAre(Key("a/"), Key("a/b"), Key("a/bc")));
  EXPECT_THAT(inner.rows, ElementsAre(Key("a/b"), Key("a/bc")));
  EXPECT_THAT(exact.rows, ElementsAre(Key("a/b")));
  ASSERT_EQ(binary.entries.size(), 1u);
  EXPECT_EQ(binary.entries[0].binary_key() + binary.entries[0].binary_value(), "a/bv");
  EXPECT_EQ(cluster.stats(1).topics.at(0).watchers, 4u);
}

TEST(WatchTest, WatchersThatArriveDuringWritesEndUpWithOneTail) {
  int reads = 0;
  KeyCluster cluster;
  cluster.Create("cfg");
  for (int i = 0; i < 100; ++i) {
    cluster.Watch(1, WatchOf("cfg", absl::StrCat("quiet/", i)));
    cluster.Call(2, PutOf("cfg", "busy/", "v"));
  }
  cluster.RunFor(seconds(1));
  // Each tail asks its shard once for each of its progress messages.
  cluster.node(1).WatchCalls([&reads](shard::ShardCall& /*call*/) { ++reads; });
  cluster.RunFor(seconds(10));
  EXPECT_LT(reads, 30);
}

TEST(WatchTest, AWatcherThatFallsBehindMissesNothingAndDelaysNobody) {
  SimOptions options = CalmKeyOptions();
  options.keys.backlog_bytes_max = 2'000;
  KeyCluster cluster(options);
  cluster.Create("cfg");
  Mirror& slow = cluster.Watch(1, WatchOf("cfg"));
  const Mirror& quick = cluster.Watch(1, WatchOf("cfg"));
  cluster.RunFor(seconds(1));
  slow.stalled = true;
  ASSERT_EQ(cluster.Fill("cfg", 0, 500, 100), "OK");
  cluster.RunFor(seconds(30));
  EXPECT_EQ(quick.entries.size(), 500u);
  EXPECT_LT(cluster.node(1).Frontend().reader_bytes(), 15'000u);
  slow.Resume();
  cluster.RunFor(seconds(1));
  EXPECT_FALSE(slow.end.has_value()) << "there was no memory pressure";
  EXPECT_EQ(slow.entries.size(), 500u);
  EXPECT_EQ(slow.rows, quick.rows);
}

TEST(WatchTest, StalledWatchersKeepToTheirShareAndAreEnded) {
  SimOptions options = CalmKeyOptions();
  options.keys.memory_max = 8 << 20;
  options.keys.page_entries_max = 10;
  KeyCluster cluster(options);
  cluster.Create("cfg");
  ASSERT_EQ(cluster.Fill("cfg", 0, 200, 4'000), "OK");
  std::vector<Mirror*> mirrors(50);
  for (Mirror*& mirror : mirrors) (mirror = &cluster.Watch(1, WatchOf("cfg")))->stalled = true;
  cluster.RunFor(seconds(9));
  EXPECT_LT(cluster.node(1).Frontend().reader_bytes(), 1u << 20);
  EXPECT_EQ(cluster.stats(1).stalled_watches, 0u);
  cluster.RunFor(seconds(3));
  const uint64_t ended = cluster.stats(1).stalled_watches;
  EXPECT_GT(ended, 0u);
  for (Mirror* mirror : mirrors) mirror->Resume();
  cluster.RunFor(seconds(5));
  uint64_t unavailable = 0;
  for (const Mirror* mirror : mirrors) {
    EXPECT_TRUE(mirror->end.has_value() || mirror->rows.size() == 200);
    unavailable += mirror->end.value_or(grpc::Status::OK).error_code() == grpc::UNAVAILABLE ? 1 : 0;
  }
  EXPECT_EQ(unavailable, ended);
}

}  // namespace
}  // namespace quorum::sim
