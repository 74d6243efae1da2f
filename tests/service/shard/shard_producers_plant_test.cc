// Each planted bug changes a result that shard_producers_test.cc checks. So those tests would find
// such a bug.

#include <gtest/gtest.h>

#include "base/plant_testing.h"
#include "tests/service/shard/producer_calls.h"

namespace quorum::shard {
namespace {

using Outcome = AppendResult::Outcome;

const PartitionId kA = Id(10);

class ShardProducersPlantTest : public testing::TestWithParam<bool> {
 protected:
  ~ShardProducersPlantTest() override { plants::SetPlant(Plant::kNone); }

  // Each test runs with the plant and without it.
  static bool Plant(quorum::Plant plant) {
    if (GetParam()) plants::SetPlant(plant);
    return GetParam();
  }
};

TEST_P(ShardProducersPlantTest, ADuplicateOfAnUncommittedBatchIsAcknowledged) {
  const bool planted = Plant(quorum::Plant::kDuplicateIsToldBeforeCommit);
  ShardHarness shard;
  shard.Lead(kA, VotersOf(3));
  Wanted wanted;
  wanted.producer = Stamp(1, 0, 0);
  (void)Append(shard, kA, wanted);
  EXPECT_EQ(Append(shard, kA, wanted)->has_value(), planted);
}

TEST_P(ShardProducersPlantTest, AClockLetsAProducerExpire) {
  const bool planted = Plant(quorum::Plant::kProducersExpireByLocalClock);
  ShardHarness shard;
  shard.Lead(kA, VotersOf(1));
  shard.Sync();
  Wanted wanted;
  wanted.producer = Stamp(1, 0, 0);
  (void)Append(shard, kA, wanted);
  shard.Sync();
  shard.MoveWall(int64_t{25} * 3600 * 1000);
  const auto retry = Append(shard, kA, wanted);
  shard.Sync();
  ASSERT_TRUE(retry->has_value());
  EXPECT_EQ((*retry)->outcome, Outcome::kCommitted);
  EXPECT_EQ((*retry)->duplicate, !planted) << "a retry that is no duplicate is in the log twice";
}

TEST_P(ShardProducersPlantTest, TwoAppendsUnderTheSameConditionSucceed) {
  const bool planted = Plant(quorum::Plant::kConditionIsJudgedAtWatermark);
  ShardHarness shard;
  shard.Lead(kA, VotersOf(3));
  Wanted wanted;
  wanted.expected_offset = 2;
  const auto first = Append(shard, kA, wanted);
  const auto second = Append(shard, kA, wanted);
  CommitAll(shard, kA);
  ProveLeadership(shard, kA, 1);
  EXPECT_EQ((*first)->outcome, Outcome::kCommitted);
  ASSERT_TRUE(second->has_value());
  EXPECT_EQ((*second)->outcome, planted ? Outcome::kCommitted : Outcome::kRefused);
}

TEST_P(ShardProducersPlantTest, AControlRecordBreaksACondition) {
  const bool planted = Plant(quorum::Plant::kConditionIsJudgedAtLogEnd);
  ShardHarness shard;
  shard.Lead(kA, VotersOf(3));
  (void)Bind(shard, kA, "writer");
  Wanted wanted;
  wanted.expected_offset = 2;
  const auto result = Append(shard, kA, wanted);
  CommitAll(shard, kA);
  ProveLeadership(shard, kA, 1);
  ASSERT_TRUE(result->has_value());
  EXPECT_EQ((*result)->outcome, planted ? Outcome::kRefused : Outcome::kCommitted);
}

TEST_P(ShardProducersPlantTest, ARefusalIsToldBeforeItsReasonIsCommitted) {
  const bool planted = Plant(quorum::Plant::kConditionIsJudgedAtLogEnd);
  ShardHarness shard;
  shard.Lead(kA, VotersOf(3));
  CommitAll(shard, kA);
  (void)Append(shard, kA, Wanted{});
  Wanted wanted;
  wanted.expected_offset = 2;
  const int64_t committed = shard.Replica(kA).committed().value();
  const auto result = Append(shard, kA, wanted);
  (void)FetchSeen(shard, 1, 1, 0, {FetchAt(kA, 1, committed, 1, committed)});
  (void)FetchSeen(shard, 1, 2, 1, {});
  EXPECT_EQ(result->has_value(), planted);
}

TEST_P(ShardProducersPlantTest, ARefusalIsToldWithoutProofOfLeadership) {
  const bool planted = Plant(quorum::Plant::kRefusalWithoutProof);
  ShardHarness shard;
  shard.Lead(kA, VotersOf(3));
  Wanted wanted;
  wanted.producer = Stamp(1, 0, 7);
  EXPECT_EQ(Append(shard, kA, wanted)->has_value(), planted);
}

TEST_P(ShardProducersPlantTest, AnAnswerFromBeforeTheQuestionCountsAsProof) {
  const bool planted = Plant(quorum::Plant::kOldAnswerProvesARead);
  ShardHarness shard;
  shard.Lead(kA, VotersOf(3));
  const int64_t end = shard.Replica(kA).log().end().value();
  (void)FetchSeen(shard, 1, 1, 0, {FetchAt(kA, 1, end, 1, end)});
  (void)FetchSeen(shard, 1, 2, 0, {});
  Wanted wanted;
  wanted.producer = Stamp(1, 0, 7);
  const auto refused = Append(shard, kA, wanted);
  (void)FetchSeen(shard, 1, 3, 1, {});
  EXPECT_EQ(refused->has_value(), planted);
}

TEST_P(ShardProducersPlantTest, ARestartForgetsABatchThatIsOnTheDisk) {
  const bool planted = Plant(quorum::Plant::kRestartForgetsProducers);
  ShardHarness shard(1);
  shard.Lead(kA, VotersOf(1));
  shard.Sync();
  Wanted wanted;
  wanted.producer = Stamp(1, 0, 0);
  (void)Append(shard, kA, wanted);
  shard.Sync();
  shard.Restart();
  for (int i = 0; i < 1000 && shard.Replica(kA).role() != raft::RoleKind::kLeader; ++i) {
    shard.Advance(Ms(10));
    shard.Sync();
  }
  const auto retry = Append(shard, kA, wanted);
  shard.Sync();
  ASSERT_TRUE(retry->has_value());
  EXPECT_EQ((*retry)->outcome, Outcome::kCommitted);
  EXPECT_EQ((*retry)->duplicate, !planted) << "a retry that is no duplicate is in the log twice";
}

TEST_P(ShardProducersPlantTest, ARetryIsRefusedByItsOwnSuccess) {
  const bool planted = Plant(quorum::Plant::kConditionIsJudgedBeforeRetry);
  ShardHarness shard;
  shard.Lead(kA, VotersOf(3));
  Wanted wanted;
  wanted.producer = Stamp(1, 0, 0);
  wanted.expected_offset = 2;
  (void)Append(shard, kA, wanted);
  CommitAll(shard, kA);
  const auto retry = Append(shard, kA, wanted);
  ProveLeadership(shard, kA, 1);
  ASSERT_TRUE(retry->has_value());
  EXPECT_EQ((*retry)->outcome, planted ? Outcome::kRefused : Outcome::kCommitted);
}

INSTANTIATE_TEST_SUITE_P(Flavours, ShardProducersPlantTest, testing::Bool());

}  // namespace
}  // namespace quorum::shard
