// A node creates the replicas of a large topic in steps, so that their elections do not all run at
// the same time (service/controller/local/replicas.cc).

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>

#include "base/check.h"
#include "base/ids.h"
#include "tests/service/controller/mini_cluster.h"

namespace quorum::controller {
namespace {

constexpr uint32_t kAtOnce = 1'000;
constexpr uint32_t kPartitions = kAtOnce + 20;

class ManyPartitionsTest : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(cluster_.RunUntil([&] { return cluster_.AllRegistered(); }));
    cluster_.RunFor(std::chrono::seconds(1));
  }

  // Returns the last partition of the new topic.
  PartitionId Create(const char* name, uint32_t partitions, uint32_t replicas) {
    const ControllerResult created = cluster_.Create(name, partitions, replicas);
    CHECK(created.error == ControllerError::kNone) << created.message;
    return PartitionId{created.topic->id, partitions - 1};
  }

  uint32_t ReplicasOnNode1(TopicId topic) {
    uint32_t count = 0;
    for (uint32_t index = 0; index < kPartitions; ++index) {
      if (cluster_.node(1).HasReplica(PartitionId{topic, index})) ++count;
    }
    return count;
  }

  // Node 1 is the only voter of the catalog.
  MiniCluster cluster_{1, 1};
};

TEST_F(ManyPartitionsTest, LaterPartitionsFollowWhenTheFirstOnesAreCreated) {
  const PartitionId last = Create("large", kPartitions, 2);
  ASSERT_TRUE(cluster_.RunUntil([&] { return cluster_.node(1).HasReplica({last.topic, 0}); }));
  EXPECT_FALSE(cluster_.node(1).HasReplica(last));
  EXPECT_TRUE(cluster_.RunUntil([&] { return cluster_.LeaderOf(last) != nullptr; },
                                std::chrono::seconds(5)));
}

TEST_F(ManyPartitionsTest, PartitionsWithoutAMajorityDelayOnlyTheirTopicAndOnlyForATime) {
  cluster_.node(2).Stop();
  const PartitionId last = Create("large", kPartitions, 2);
  const PartitionId small = Create("small", 1, 2);
  cluster_.RunFor(std::chrono::seconds(1));
  EXPECT_EQ(ReplicasOnNode1(last.topic), kAtOnce);
  EXPECT_TRUE(cluster_.node(1).HasReplica(small));
  EXPECT_TRUE(cluster_.RunUntil([&] { return cluster_.node(1).HasReplica(last); }));
}

TEST_F(ManyPartitionsTest, AReplicaThatWasHeldBackGetsTheFirstVotersAfterARestart) {
  cluster_.node(2).Stop();
  const PartitionId last = Create("large", kPartitions, 2);
  cluster_.RunFor(std::chrono::seconds(1));
  ASSERT_FALSE(cluster_.node(1).HasReplica(last));
  cluster_.node(1).Stop();
  cluster_.node(1).Start();
  ASSERT_TRUE(cluster_.RunUntil([&] { return cluster_.node(1).HasReplica(last); }));
  EXPECT_EQ(cluster_.node(1).Find(last)->voters().Latest().size(), 2u);
}

}  // namespace
}  // namespace quorum::controller
