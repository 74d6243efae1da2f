// Two nodes have sixteen lanes between them. A message on one lane shows all of them that the other
// node is alive. Lanes that have the same shard at both ends share a fetch session.

#include <gtest/gtest.h>

#include <cstdint>
#include <set>

#include "base/ids.h"
#include "service/raft/replica.h"
#include "tests/service/shard/shard_cluster.h"
#include "tests/service/shard/shard_fixtures.h"

namespace quorum::shard {
namespace {

constexpr uint64_t kTopics = 64;

class ShardLanesTest : public testing::Test {
 protected:
  ShardLanesTest() {
    for (uint64_t topic = 1; topic <= kTopics; ++topic) cluster_.Birth(Id(topic), 0);
    cluster_.Advance(Ms(6'000));
  }

  ShardCluster cluster_{16};
};

// If each lane asked on its own, it would send 20 requests in this time, in each of six directions.
TEST_F(ShardLanesTest, OneIdleLaneAsksForAll) {
  (void)cluster_.TakeTraffic();
  cluster_.Advance(Ms(10'000));
  const ShardCluster::Traffic traffic = cluster_.TakeTraffic();
  EXPECT_GT(traffic.fetches, 0u);
  EXPECT_LE(traffic.fetches, 6u * (20 + 16 * 2));
  EXPECT_EQ(traffic.votes, 0u);
  for (uint64_t topic = 1; topic <= kTopics; ++topic) {
    EXPECT_EQ(cluster_.Replica(1, Id(topic)).election().epoch, Epoch(1)) << topic;
  }
}

TEST_F(ShardLanesTest, ASilentNodeIsReplacedOnAllLanes) {
  cluster_.Stop(1);
  cluster_.Advance(Ms(5'000));
  for (uint64_t topic = 1; topic <= kTopics; ++topic) {
    EXPECT_GT(cluster_.LeaderOf(Id(topic)), 1) << topic;
  }
}

TEST_F(ShardLanesTest, ARecordDoesNotWaitForAnIdleSession) {
  for (uint64_t topic = 1; topic <= kTopics; ++topic) {
    const auto committed = cluster_.Append(Id(topic));
    cluster_.Advance(Ms(20));
    EXPECT_TRUE(*committed) << topic;
  }
}

class SharedSessionsTest : public testing::Test {
 protected:
  void Restart(int32_t node, uint32_t shards) {
    cluster_.SetShardCount(node, shards);
    cluster_.Restart(node);
    cluster_.Advance(Ms(8'000));
  }

  // Node 1 leads all partitions.
  void Start(uint32_t first, uint32_t second, uint32_t third) {
    Restart(1, first);
    Restart(2, second);
    Restart(3, third);
    for (uint64_t topic = 1; topic <= kSpread; ++topic) cluster_.Birth(Id(topic), 0);
    cluster_.Advance(Ms(6'000));
  }

  // Replicates a record of each partition to all nodes. Returns the lanes that `node` fetched on.
  size_t LanesUsedBy(int32_t node) {
    std::set<Lane> lanes;
    cluster_.SetTap([&](const LaneRequest& request, LaneResponse* response) {
      if (request.envelope.from.key == Key(node) && CarriedBytes(*response) > 0) {
        lanes.insert(request.envelope.lane);
      }
      return true;
    });
    for (uint64_t topic = 1; topic <= kSpread; ++topic) {
      const auto committed = cluster_.Append(Id(topic));
      cluster_.Advance(Ms(10));
      EXPECT_TRUE(*committed) << topic;
      for (const int32_t other : {2, 3}) {
        EXPECT_EQ(cluster_.Replica(other, Id(topic)).log().end(),
                  cluster_.Replica(1, Id(topic)).log().end());
      }
    }
    cluster_.SetTap(nullptr);
    return lanes.size();
  }

  // Enough partitions to use every lane.
  static constexpr uint64_t kSpread = 128;
  ShardCluster cluster_{16};
};

TEST_F(SharedSessionsTest, ThereIsOneSessionForEachPairOfShards) {
  Start(2, 1, 3);
  EXPECT_EQ(LanesUsedBy(2), 2u);
  EXPECT_EQ(LanesUsedBy(3), 6u);
}

TEST_F(SharedSessionsTest, AnOlderFollowerKeepsASessionForEachLane) {
  Start(1, 1, 0);
  EXPECT_EQ(LanesUsedBy(2), 1u);
  EXPECT_EQ(LanesUsedBy(3), 16u);
}

TEST_F(SharedSessionsTest, RollingRestartsMayChangeTheShardCount) {
  Start(1, 1, 1);
  for (const uint32_t shards : {0u, 4u, 3u, 1u}) {
    for (const int32_t node : {1, 2, 3}) {
      Restart(node, shards);
      (void)LanesUsedBy(node);
    }
    EXPECT_EQ(LanesUsedBy(3), shards == 0 ? 16u : shards);
  }
}

TEST_F(SharedSessionsTest, ASilentLeaderIsReplacedOnAllLanes) {
  Start(1, 1, 1);
  cluster_.Stop(1);
  // Among so many elections, some have split votes.
  cluster_.Advance(Ms(8'000));
  for (uint64_t topic = 1; topic <= kSpread; ++topic) EXPECT_GT(cluster_.LeaderOf(Id(topic)), 1);
}

TEST_F(SharedSessionsTest, ACommitBesideIdlePartitionsTakesOneFetchOfEachFollower) {
  Start(1, 1, 1);
  constexpr size_t kAppends = 50;
  (void)cluster_.TakeTraffic();
  for (size_t i = 0; i < kAppends; ++i) (void)cluster_.AppendAndWait(Id(1));
  EXPECT_LE(cluster_.TakeTraffic().fetches, 2 * kAppends + 10);
}

}  // namespace
}  // namespace quorum::shard
