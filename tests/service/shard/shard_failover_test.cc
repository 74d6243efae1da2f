// Connections break and processes end in a cluster of three nodes. The tests measure how long no
// append is committed.

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "tests/service/shard/shard_cluster.h"

namespace quorum::shard {
namespace {

const PartitionId kOrders = Id(7);

class ShardFailoverTest : public ::testing::Test {
 protected:
  // Creates partitions on all nodes. Node 1 leads them.
  void Begin(uint64_t partitions) {
    for (uint64_t topic = 1; topic <= partitions; ++topic) cluster_.Birth(Id(topic), 0);
    cluster_.Advance(Ms(3000));
    ASSERT_EQ(cluster_.LeaderOf(kOrders), 1);
  }

  // Appends all the time. Returns the longest time without a commit.
  Duration LongestSilence(Duration length) {
    std::vector<std::shared_ptr<bool>> appends;
    Duration silence = Duration::zero();
    Duration longest = Duration::zero();
    for (Duration passed = Duration::zero(); passed < length; passed += Ms(5)) {
      if (cluster_.LeaderOf(kOrders) != 0) appends.push_back(cluster_.Append(kOrders));
      cluster_.Advance(Ms(5));
      const bool committed =
          std::any_of(appends.begin(), appends.end(), [](const auto& append) { return *append; });
      silence = committed ? Duration::zero() : silence + Ms(5);
      if (committed) appends.clear();
      longest = std::max(longest, silence);
    }
    return longest;
  }

  size_t Led(uint64_t partitions) const {
    size_t led = 0;
    for (uint64_t topic = 1; topic <= partitions; ++topic) {
      if (cluster_.LeaderOf(Id(topic)) != 0) ++led;
    }
    return led;
  }

  ShardCluster cluster_;
};

// Commits need the follower whose connection breaks, so it must not turn to the node that hangs.
TEST_F(ShardFailoverTest, WithAHungNodeAFailedFetchDelaysCommitsOnlyByRoundTrips) {
  Begin(10);
  cluster_.Stop(3);
  for (int64_t wait = 0; wait < 600; wait += 50) {
    cluster_.Advance(Ms(wait));
    cluster_.Reset(2, 1);
    EXPECT_LE(LongestSilence(Ms(700)), Ms(20)) << "after " << wait << " ms";
  }
  EXPECT_EQ(cluster_.Replica(1, kOrders).election().epoch, Epoch(1));
}

TEST_F(ShardFailoverTest, WithAHungNodeTwoFailedFetchesDelayCommitsByOneShortSearch) {
  Begin(10);
  cluster_.Stop(3);
  cluster_.Advance(Ms(1000));
  cluster_.Reset(2, 1);
  cluster_.Advance(Ms(1));
  cluster_.Reset(2, 1);
  EXPECT_LE(LongestSilence(Ms(3000)), Ms(350));
  EXPECT_EQ(cluster_.Replica(1, kOrders).election().epoch, Epoch(1));
}

TEST_F(ShardFailoverTest, ADeadProcessIsReplacedAtOnce) {
  constexpr uint64_t kPartitions = 300;
  Begin(kPartitions);
  (void)cluster_.TakeTraffic();
  cluster_.Kill(1);
  EXPECT_LE(LongestSilence(Ms(200)), Ms(50));
  EXPECT_EQ(Led(kPartitions), kPartitions);
  // Partitions share the requests of their elections, and both survivors take over some.
  EXPECT_LT(cluster_.TakeTraffic().votes, 100u);
  size_t led_by_two = 0;
  for (uint64_t topic = 1; topic <= kPartitions; ++topic) {
    EXPECT_EQ(cluster_.Replica(2, Id(topic)).election().epoch, Epoch(2))
        << "each partition needs only one election";
    if (cluster_.LeaderOf(Id(topic)) == 2) ++led_by_two;
  }
  EXPECT_GT(led_by_two, kPartitions / 4);
  EXPECT_LT(led_by_two, kPartitions * 3 / 4);
}

// A machine that has stopped looks the same as a slow one, so only the fetch timeout can find it.
TEST_F(ShardFailoverTest, AMachineThatHasStoppedIsFoundByTheFetchTimeout) {
  Begin(10);
  cluster_.Stop(1);
  const Duration silence = LongestSilence(Ms(6000));
  EXPECT_GE(silence, Ms(1500));
  EXPECT_LE(silence, Ms(4500));
}

}  // namespace
}  // namespace quorum::shard
