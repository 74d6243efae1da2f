// Writes of keys in an open loop, past the limits of their stamps, on simulated time.

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/service/frontend/keys/key_cluster.h"

namespace quorum::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

using SentPuts = std::vector<std::shared_ptr<const Answer<v1::PutResponse>>>;

// The limits are a sixty-fourth of the product's, and so are the rates of the tests.
SimOptions WithFewSlots() {
  SimOptions options = CalmKeyOptions();
  options.raft.silence_timeout = raft::kSilenceTimeout;
  options.raft.appends_in_flight_max /= 64;
  options.keys.stamp_slots /= 64;
  return options;
}

// Each value is the Put's index in `puts`.
void SendNextPut(KeyCluster& cluster, int node, const std::string& topic, Duration timeout,
                 SentPuts* puts) {
  puts->push_back(
      cluster.Send<v1::PutResponse>(node, PutOf(topic, "k/", absl::StrCat(puts->size())), timeout));
}

size_t CountSuccesses(KeyCluster& cluster, const SentPuts& puts, size_t from = 0) {
  return static_cast<size_t>(
      std::count_if(puts.begin() + static_cast<ptrdiff_t>(from), puts.end(),
                    [&cluster](const auto& put) { return cluster.Await(put).reason() == "OK"; }));
}

// Returns how many Puts a second succeed in the second half of 20 s. Each fsync takes 800 ms.
size_t RateWithSlowFsyncs(size_t offered, Duration timeout = seconds(5)) {
  KeyCluster cluster(WithFewSlots());
  const int node = cluster.Beside(cluster.Create("cfg"));
  for (int id = 1; id <= 3; ++id) cluster.node(id).SlowDisk(milliseconds(800));
  SentPuts puts;
  while (puts.size() < 20 * offered) {
    SendNextPut(cluster, node, "cfg", timeout, &puts);
    cluster.RunFor(Duration(seconds(1)) / offered);
  }
  return CountSuccesses(cluster, puts, 10 * offered) / 10;
}

TEST(OverloadTest, SlotsDoNotLimitASlowLeader) {
  ExpectOnlyPlantFails(Plant::kLiveLeaderKeepsWaiters, [] { return RateWithSlowFsyncs(50) == 50; });
}

// The commits take over half of the deadline, which leaves no time for the queue.
TEST(OverloadTest, NoWriteWaitsForASlotAfterASlowAnswer) {
  ExpectOnlyPlantFails(Plant::kLiveLeaderKeepsWaiters,
                       [] { return RateWithSlowFsyncs(30, milliseconds(3'500)) == 30; });
}

TEST(OverloadTest, TheRateStaysLevelBeyondTheLimitOfTheLeader) {
  const size_t sustained = RateWithSlowFsyncs(80);
  EXPECT_GE(RateWithSlowFsyncs(3 * sustained), sustained * 7 / 10);
}

TEST(OverloadTest, ABurstBeyondTheLimitOfTheLeaderSucceeds) {
  ExpectOnlyPlantFails(Plant::kFreedWriteFailsIfThrottled, [] {
    KeyCluster cluster(WithFewSlots());
    const int node = cluster.Beside(cluster.Create("cfg"));
    for (int id = 1; id <= 3; ++id) cluster.node(id).SlowDisk(milliseconds(100));
    SentPuts puts;
    while (puts.size() < 600) SendNextPut(cluster, node, "cfg", seconds(30), &puts);
    return CountSuccesses(cluster, puts) == puts.size() && cluster.stats(node).unstamped_writes > 0;
  });
}

TEST(OverloadTest, RenewalsSucceedWhileFreedWritesFillTheLeader) {
  KeyCluster cluster(WithFewSlots());
  const int node = cluster.Beside(cluster.Create("cfg", /*leases=*/true));
  for (int id = 1; id <= 3; ++id) cluster.node(id).SlowDisk(milliseconds(400));
  SentPuts puts;
  SentPuts renewals;
  while (puts.size() < 600) SendNextPut(cluster, node, "cfg", seconds(30), &puts);
  while (renewals.size() < 4) {
    cluster.RunFor(milliseconds(1'000));
    renewals.push_back(cluster.Send<v1::PutResponse>(node, PutOf("cfg", "lease/", "v", 30)));
    for (int i = 0; i < 300; ++i) SendNextPut(cluster, node, "cfg", seconds(30), &puts);
  }
  EXPECT_EQ(CountSuccesses(cluster, renewals), renewals.size());
  EXPECT_GT(CountSuccesses(cluster, puts), 0u);
}

TEST(OverloadTest, ABurstKeepsItsStampsIfItsLeaderDiesAfterTheFirstAnswer) {
  KeyCluster cluster;
  const PartitionId id = cluster.Create("cfg");
  const int node = cluster.Beside(id);
  SentPuts puts;
  while (puts.size() < 5'000) SendNextPut(cluster, node, "cfg", seconds(30), &puts);
  cluster.RunUntil([&puts] {
    return std::any_of(puts.begin(), puts.end(), [](auto put) { return put->status.has_value(); });
  });
  cluster.node(cluster.LeaderOf(id)).Crash(/*power_cut=*/false);
  EXPECT_EQ(CountSuccesses(cluster, puts), puts.size());
  EXPECT_GT(cluster.stats(node).repeated_writes, 0u);
  for (size_t i = 0; i < puts.size(); i += 97)
    EXPECT_EQ(cluster.CountStored(id, absl::StrCat(i)), 1);
}

TEST(OverloadTest, AnOldSlowAnswerCostsNoStampInALaterFailover) {
  KeyCluster cluster(WithFewSlots());
  const PartitionId id = cluster.Create("cfg");
  const int node = cluster.Beside(id);
  for (int other = 1; other <= 3; ++other) cluster.node(other).SlowDisk(milliseconds(800));
  ASSERT_EQ(cluster.Call(node, PutOf("cfg", "k/", "slow")).reason(), "OK");
  for (int other = 1; other <= 3; ++other) cluster.node(other).SlowDisk(Duration::zero());
  cluster.RunFor(seconds(10));
  cluster.node(cluster.LeaderOf(id)).Pause(seconds(15));
  SentPuts puts;
  while (puts.size() < 100) SendNextPut(cluster, node, "cfg", seconds(10), &puts);
  EXPECT_EQ(CountSuccesses(cluster, puts), puts.size());
}

TEST(OverloadTest, AFailoverFailsNoPutWhenTheProducerIdsRunOut) {
  ExpectOnlyPlantFails(Plant::kWriteWithoutIdGoesAtOnce, [] {
    SimOptions options = CalmKeyOptions();
    options.raft.silence_timeout = raft::kSilenceTimeout;
    options.keys.producer_ids = 1;
    KeyCluster cluster(options);
    const PartitionId id = cluster.Create("cfg");
    const int node = cluster.Beside(id);
    cluster.node(cluster.LeaderOf(id)).Pause(seconds(15));
    SentPuts puts;
    while (puts.size() < 200) {
      SendNextPut(cluster, node, "cfg", seconds(10), &puts);
      cluster.RunFor(milliseconds(10));
    }
    return CountSuccesses(cluster, puts) == puts.size();
  });
}

TEST(OverloadTest, ABurstLeavesProducerIdsForAnotherTopic) {
  ExpectOnlyPlantFails(Plant::kBurstTakesAllProducerIds, [] {
    SimOptions options = CalmKeyOptions();
    options.raft.silence_timeout = raft::kSilenceTimeout;
    options.keys.producer_ids = 40;
    KeyCluster cluster(options);
    const PartitionId id = cluster.Create("greedy");
    std::string other = "other";
    while (cluster.LeaderOf(cluster.Create(other)) != cluster.LeaderOf(id)) other += "-";
    const int node = cluster.Beside(id);
    cluster.node(cluster.LeaderOf(id)).Pause(seconds(15));
    SentPuts puts;
    while (puts.size() < 100) SendNextPut(cluster, node, "greedy", seconds(10), &puts);
    cluster.RunFor(milliseconds(50));
    SendNextPut(cluster, node, other, seconds(10), &puts);
    return CountSuccesses(cluster, puts) == puts.size();
  });
}

}  // namespace
}  // namespace quorum::sim
