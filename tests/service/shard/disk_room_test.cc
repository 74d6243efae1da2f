// Three nodes whose disks fill up and get free space again.

#include "service/shard/api/disk_room.h"

#include <gtest/gtest.h>

#include "tests/service/shard/shard_cluster.h"

namespace quorum::shard {
namespace {

using Outcome = AppendResult::Outcome;

constexpr uint64_t kMark = 800;

TEST(JudgeRoomTest, StepsDownAtTheMarks) {
  EXPECT_EQ(JudgeRoom(DiskRoom::kPlenty, 800, kMark), DiskRoom::kPlenty);
  EXPECT_EQ(JudgeRoom(DiskRoom::kPlenty, 799, kMark), DiskRoom::kLow);
  EXPECT_EQ(JudgeRoom(DiskRoom::kLow, 400, kMark), DiskRoom::kLow);
  EXPECT_EQ(JudgeRoom(DiskRoom::kLow, 399, kMark), DiskRoom::kNone);
  EXPECT_EQ(JudgeRoom(DiskRoom::kPlenty, 0, kMark), DiskRoom::kNone);
}

TEST(JudgeRoomTest, StepsUpOnlyAboveTheMarks) {
  EXPECT_EQ(JudgeRoom(DiskRoom::kLow, 899, kMark), DiskRoom::kLow);
  EXPECT_EQ(JudgeRoom(DiskRoom::kLow, 900, kMark), DiskRoom::kPlenty);
  EXPECT_EQ(JudgeRoom(DiskRoom::kNone, 499, kMark), DiskRoom::kNone);
  EXPECT_EQ(JudgeRoom(DiskRoom::kNone, 500, kMark), DiskRoom::kLow);
  EXPECT_EQ(JudgeRoom(DiskRoom::kNone, 900, kMark), DiskRoom::kPlenty);
}

class DiskRoomTest : public ::testing::Test {
 protected:
  DiskRoomTest() {
    cluster_.Birth(kMetadataPartition, 0);
    cluster_.Birth(kTopic, 0);
    cluster_.Advance(Ms(2000));
    EXPECT_EQ(cluster_.LeaderOf(kTopic), 1);
    EXPECT_EQ(cluster_.AppendAndWait(kTopic).outcome, Outcome::kCommitted);
  }

  // Reports the room, and runs until the other nodes know it.
  void SetRoom(int32_t node, DiskRoom room) {
    cluster_.SetDiskRoom(node, room);
    cluster_.Advance(Ms(600));
  }

  Offset EndOf(int32_t node, PartitionId partition) {
    return cluster_.Replica(node, partition).log().end();
  }

  // Stops the leader while all disks have only `room`. Another node must take over, and must refuse
  // records.
  void ExpectElectionWith(DiskRoom room) {
    for (int32_t node = 1; node <= 3; ++node) SetRoom(node, room);
    cluster_.Stop(cluster_.LeaderOf(kTopic));
    cluster_.Advance(Ms(6000));
    EXPECT_NE(cluster_.LeaderOf(kTopic), 0);
    EXPECT_EQ(cluster_.AppendAndWait(kTopic).refusal, AppendRefusal::kStorageFull);
  }

  static constexpr PartitionId kTopic{TopicId(7), 0};
  ShardCluster cluster_;
};

TEST_F(DiskRoomTest, ANodeWithLittleRoomHandsOverItsLeaderships) {
  SetRoom(1, DiskRoom::kLow);
  cluster_.Advance(Ms(500));
  EXPECT_NE(cluster_.LeaderOf(kTopic), 0);
  EXPECT_NE(cluster_.LeaderOf(kTopic), 1);
  EXPECT_NE(cluster_.LeaderOf(kMetadataPartition), 1);
  EXPECT_EQ(cluster_.AppendAndWait(kTopic).outcome, Outcome::kCommitted);
}

TEST_F(DiskRoomTest, OneFullDiskDoesNotStopAppends) {
  SetRoom(3, DiskRoom::kNone);
  EXPECT_EQ(cluster_.AppendAndWait(kTopic).outcome, Outcome::kCommitted);
  EXPECT_EQ(cluster_.LeaderOf(kTopic), 1);
}

TEST_F(DiskRoomTest, AFullNodeGetsOnlyTheRecordsOfTheCatalog) {
  SetRoom(3, DiskRoom::kNone);
  const Offset before = EndOf(3, kTopic);
  for (int i = 0; i < 10; ++i) {
    EXPECT_EQ(cluster_.AppendAndWait(kTopic).outcome, Outcome::kCommitted);
    EXPECT_EQ(cluster_.AppendAndWait(kMetadataPartition).outcome, Outcome::kCommitted);
  }
  // Even long after the fetch timeout, the node must still be a follower of the same epoch.
  const Epoch epoch = cluster_.Replica(3, kTopic).election().epoch;
  cluster_.Advance(Ms(10'000));
  EXPECT_EQ(EndOf(3, kTopic), before);
  EXPECT_EQ(EndOf(3, kMetadataPartition), EndOf(1, kMetadataPartition));
  EXPECT_EQ(cluster_.Replica(3, kTopic).election().epoch, epoch);
  SetRoom(3, DiskRoom::kPlenty);
  EXPECT_EQ(EndOf(3, kTopic), EndOf(1, kTopic));
}

TEST_F(DiskRoomTest, AppendsAreRefusedWhileMostDisksAreLow) {
  SetRoom(2, DiskRoom::kLow);
  SetRoom(3, DiskRoom::kLow);
  const AppendResult refused = cluster_.AppendAndWait(kTopic);
  EXPECT_EQ(refused.outcome, Outcome::kRefused);
  EXPECT_EQ(refused.refusal, AppendRefusal::kStorageFull);
  EXPECT_EQ(cluster_.AppendAndWait(kMetadataPartition).outcome, Outcome::kCommitted);
  SetRoom(2, DiskRoom::kPlenty);
  EXPECT_EQ(cluster_.AppendAndWait(kTopic).outcome, Outcome::kCommitted);
}

TEST_F(DiskRoomTest, WithAllDisksLowTheLeaderStays) {
  const Epoch epoch = cluster_.Replica(1, kTopic).election().epoch;
  for (int32_t node = 3; node >= 1; --node) SetRoom(node, DiskRoom::kLow);
  for (int i = 0; i < 5; ++i) SetRoom(1, DiskRoom::kLow);
  EXPECT_EQ(cluster_.LeaderOf(kTopic), 1);
  EXPECT_EQ(cluster_.Replica(1, kTopic).election().epoch, epoch);
  EXPECT_EQ(cluster_.AppendAndWait(kTopic).refusal, AppendRefusal::kStorageFull);
}

// Disks with little room still store votes, so the partition gets a new leader.
TEST_F(DiskRoomTest, NodesWithLowDisksElectALeader) { ExpectElectionWith(DiskRoom::kLow); }

// The first record of an epoch must reach a majority. It is small, so full disks take it.
TEST_F(DiskRoomTest, NodesWithFullDisksElectALeader) { ExpectElectionWith(DiskRoom::kNone); }

// A voter that is down does not count as one with room.
TEST_F(DiskRoomTest, OneLowDiskAndOneDeadNodeStopAppends) {
  SetRoom(2, DiskRoom::kLow);
  cluster_.Stop(3);
  cluster_.Advance(Ms(3000));
  EXPECT_EQ(cluster_.AppendAndWait(kTopic).refusal, AppendRefusal::kStorageFull);
}

}  // namespace
}  // namespace quorum::shard
