// Subscribers, and reads that wait without a deadline: the shard tells them of each change.

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <vector>

#include "tests/service/shard/shard_cluster.h"
#include "tests/service/shard/shard_harness.h"

namespace quorum::shard {
namespace {

class SubscriptionsTest : public testing::Test {
 protected:
  // A read at the end of the log that waits for a change of `seen`.
  ReadCall Watch(const ReplicaStatus& seen) {
    ReadCall call;
    call.partition = log_;
    call.from = seen.exposed;
    call.deadline = kNever;
    call.seen = seen;
    call.owner = subscriber_;
    call.done = [this](ReadResult result) { reads_.push_back(std::move(result)); };
    return call;
  }

  // Makes the harness lead, with a subscriber and a waiting read.
  void LeadAndWatch(int32_t voters) {
    shard_.Lead(log_, VotersOf(voters));
    shard_.Sync();
    shard_.Call(SubscribeCall{log_, subscriber_});
    ASSERT_EQ(reports_.size(), 1u);
    EXPECT_TRUE(reports_[0].ready_leader);
    shard_.Call(Watch(reports_[0]));
  }

  const PartitionId log_ = Id(10);
  std::vector<ReplicaStatus> reports_;
  std::vector<ReadResult> reads_;
  std::shared_ptr<const Subscriber> subscriber_ = std::make_shared<const Subscriber>(
      [this](const ReplicaStatus& status) { reports_.push_back(status); });
  ShardHarness shard_;
};

TEST_F(SubscriptionsTest, RecordsWakeAReadButNoSubscriber) {
  LeadAndWatch(1);
  shard_.Advance(Ms(60'000), Ms(1'000));
  EXPECT_TRUE(reads_.empty());
  (void)shard_.Append(log_);
  shard_.Sync();
  ASSERT_EQ(reads_.size(), 1u);
  EXPECT_EQ(reads_[0].batches.size(), 1u);
  EXPECT_EQ(reports_.size(), 1u);
}

TEST_F(SubscriptionsTest, AChangeSinceTheLastAnswerIsToldAtOnce) {
  LeadAndWatch(1);
  ReplicaStatus older = reports_[0];
  older.hint.epoch = Epoch(0);
  shard_.Call(Watch(older));
  EXPECT_EQ(reads_.size(), 1u);
}

TEST_F(SubscriptionsTest, ANewEpochIsToldAfterItsSync) {
  LeadAndWatch(3);
  (void)shard_.Request(3, VoteBatch{{VoteFor(log_, 5, 9, 4)}});
  EXPECT_EQ(reports_.size(), 1u);
  EXPECT_TRUE(reads_.empty());
  shard_.Sync();
  ASSERT_EQ(reports_.size(), 2u);
  EXPECT_EQ(reports_[1].hint.epoch, Epoch(5));
  EXPECT_FALSE(reports_[1].ready_leader);
  ASSERT_EQ(reads_.size(), 1u);
  EXPECT_EQ(reads_[0].hint.epoch, Epoch(5));
}

TEST_F(SubscriptionsTest, AReadFailsIfTheRoleStaysUnsynced) {
  LeadAndWatch(3);
  (void)shard_.Request(3, VoteBatch{{VoteFor(log_, 5, 9, 4)}});
  shard_.Advance(Ms(2'900));
  EXPECT_TRUE(reads_.empty());
  shard_.Advance(Ms(200));
  ASSERT_EQ(reads_.size(), 1u);
  EXPECT_EQ(reads_[0].error, raft::RaftError::kRequestTimedOut);
  EXPECT_EQ(reads_[0].hint.epoch, Epoch(0)) << "a crash could take the new epoch back";
}

TEST_F(SubscriptionsTest, AStallIsToldWithoutAStep) {
  LeadAndWatch(1);
  (void)shard_.Append(log_);
  shard_.Advance(Ms(3'900));
  EXPECT_TRUE(reads_.empty());
  shard_.Advance(Ms(300));
  ASSERT_EQ(reads_.size(), 1u);
  EXPECT_EQ(reads_[0].freshness.stall, Stall::kDiskStuck);
  EXPECT_EQ(reports_.back().freshness.stall, Stall::kDiskStuck);
  shard_.Sync();
  EXPECT_EQ(reports_.back().freshness.stall, Stall::kNone);
}

TEST_F(SubscriptionsTest, ADeletedReplicaEndsBoth) {
  LeadAndWatch(1);
  (void)shard_.Bury(log_);
  shard_.Call(SubscribeCall{log_, subscriber_});
  ASSERT_EQ(reports_.size(), 3u);
  EXPECT_EQ(reports_[1].error, raft::RaftError::kUnknownTopicOrPartition);
  EXPECT_EQ(reports_[2].error, raft::RaftError::kUnknownTopicOrPartition);
  EXPECT_EQ(reads_.at(0).error, raft::RaftError::kUnknownTopicOrPartition);
}

TEST_F(SubscriptionsTest, AnAbandonedReadIsDropped) {
  LeadAndWatch(1);
  subscriber_.reset();
  (void)shard_.Append(log_);
  shard_.Sync();
  EXPECT_TRUE(reads_.empty());
}

TEST_F(SubscriptionsTest, ARestingFollowerTellsOfAFullDiskAndOfALostLeader) {
  ShardCluster cluster;
  cluster.Birth(log_, 0);
  cluster.Advance(Ms(10'000));
  ASSERT_TRUE(cluster.shard(2).Post(SubscribeCall{log_, subscriber_}));
  cluster.Advance(Ms(30'000));
  ASSERT_EQ(cluster.shard(2).resting_count(), 1u);
  ASSERT_EQ(reports_.size(), 1u);
  EXPECT_EQ(reports_[0].freshness.stalls_at, kNever) << "so the shard plans no check";
  cluster.SetDiskRoom(2, DiskRoom::kNone);
  cluster.Advance(Ms(10));
  EXPECT_EQ(reports_.back().freshness.stall, Stall::kDiskFull);
  cluster.SetDiskRoom(2, DiskRoom::kPlenty);
  cluster.Advance(Ms(10'000));
  EXPECT_EQ(reports_.back().freshness.stall, Stall::kNone);
  cluster.Stop(1);
  cluster.Stop(3);
  cluster.Advance(Ms(4'200));
  EXPECT_EQ(reports_.back().freshness.stall, Stall::kNoLeader);
}

}  // namespace
}  // namespace quorum::shard
