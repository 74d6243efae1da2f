// A refusal is a read of the log: it waits for the proof that the replica had not been replaced
// when it was asked.

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <utility>

#include "tests/service/shard/shard_producers_fixture.h"

namespace quorum::shard {
namespace {

using ShardReadRoundsTest = ShardProducersTest;

TEST_F(ShardReadRoundsTest, ARefusalWaitsForTheProofThatThisReplicaStillLeads) {
  const int64_t end = End().value();
  (void)FetchSeen(shard_, 1, 1, 0, {FetchAt(kJudged, 1, end, 1, end)});
  // The requests 2 and 3 are already on their way when the append comes, as after a pause of this
  // process.
  const auto gap = Add(Stamp(1, 0, 4));
  EXPECT_FALSE(gap->has_value());
  const auto released = FetchSeen(shard_, 1, 2, 0, {});
  (void)FetchSeen(shard_, 1, 3, 0, {});
  ASSERT_TRUE(released->has_value())
      << "request 2 must be answered at once, because the refusal needs a proof";
  EXPECT_FALSE(gap->has_value())
      << "request 3 may have been sent before another leader was elected";
  (void)FetchSeen(shard_, 1, 4, 1, {});
  ASSERT_TRUE(gap->has_value()) << "request 4 was certainly sent after the append came";
  ExpectRefused(gap, AppendRefusal::kUnknownProducer);
  EXPECT_EQ(shard_.shard().waiter_count(), 1u) << "only a Fetch still waits";
}

TEST_F(ShardReadRoundsTest, AnAnswerFromBeforeTheAppendProvesNothing) {
  const int64_t end = End().value();
  (void)FetchSeen(shard_, 1, 1, 0, {FetchAt(kJudged, 1, end, 1, end)});
  (void)FetchSeen(shard_, 1, 2, 0, {});
  // The first request was answered before the append. So a request that names this answer may be
  // older than the append.
  const auto gap = Add(Stamp(1, 0, 4));
  (void)FetchSeen(shard_, 1, 3, 1, {});
  EXPECT_FALSE(gap->has_value());
  (void)FetchSeen(shard_, 1, 4, 2, {});
  EXPECT_TRUE(gap->has_value());
}

TEST_F(ShardReadRoundsTest, AFollowerThatWithdrawsProvesNothing) {
  const int64_t end = End().value();
  (void)FetchSeen(shard_, 1, 1, 0, {FetchAt(kJudged, 1, end, 1, end)});
  const auto gap = Add(Stamp(1, 0, 4));
  (void)FetchSeen(shard_, 1, 2, 1, {WithdrawalOf(kJudged)});
  EXPECT_FALSE(gap->has_value());
  (void)FetchSeen(shard_, 1, 3, 1, {FetchAt(kJudged, 1, end, 1, end)});
  EXPECT_TRUE(gap->has_value()) << "the follower follows again, after the append came";
}

Awaited<PartitionDescription> AskNewest(ShardHarness* shard, MonoTime deadline = kNever) {
  auto answer = std::make_shared<std::optional<PartitionDescription>>();
  DescribeCall call;
  call.partition = kJudged;
  call.linearizable = true;
  call.deadline = deadline;
  call.done = [answer](PartitionDescription description) { *answer = std::move(description); };
  shard->Call(std::move(call));
  return answer;
}

TEST_F(ShardReadRoundsTest, ALinearizableQuestionWaitsForTheProof) {
  const int64_t end = End().value();
  (void)FetchSeen(shard_, 1, 1, 0, {FetchAt(kJudged, 1, end, 1, end)});
  const auto answer = AskNewest(&shard_);
  EXPECT_FALSE(answer->has_value());
  (void)FetchSeen(shard_, 1, 2, 0, {});
  EXPECT_FALSE(answer->has_value()) << "request 2 may have been sent before the question came";
  (void)FetchSeen(shard_, 1, 3, 1, {});
  ASSERT_TRUE(answer->has_value());
  EXPECT_EQ((*answer)->error, raft::RaftError::kNone);
  EXPECT_EQ((*answer)->high_watermark, Offset(end));
}

TEST_F(ShardReadRoundsTest, AReplacedLeaderAnswersNoLinearizableQuestion) {
  const auto cut_off = AskNewest(&shard_, shard_.now() + Ms(100));
  shard_.Advance(Ms(100));
  ASSERT_TRUE(cut_off->has_value());
  EXPECT_EQ((*cut_off)->error, raft::RaftError::kRequestTimedOut);
  const auto deposed = AskNewest(&shard_);
  // Without its followers the leader resigns.
  shard_.Advance(Ms(10'000));
  ASSERT_TRUE(deposed->has_value());
  EXPECT_EQ((*deposed)->error, raft::RaftError::kNotLeaderOrFollower);
  const auto late = AskNewest(&shard_);
  ASSERT_TRUE(late->has_value());
  EXPECT_EQ((*late)->error, raft::RaftError::kNotLeaderOrFollower);
}

// A restarted follower numbers its sessions from 1 again.
TEST_F(ShardReadRoundsTest, TheFirstAnswerToARestartedFollowerIsProofEnough) {
  const int64_t end = End().value();
  const FetchEntry entry = FetchAt(kJudged, 1, end, 1, end);
  (void)FetchSeen(shard_, 1, 1, 0, {entry});
  for (uint64_t number = 2; number < 10; ++number) (void)FetchSeen(shard_, 1, number, 0, {});
  const auto gap = Add(Stamp(1, 0, 4));
  FetchBatch batch;
  batch.session = SessionRequestPlace{1, 1, 0, 1};
  batch.entries = {entry};
  (void)shard_.Request(LaneRequest{shard_.From(2, 2), batch});
  batch.session = SessionRequestPlace{1, 2, 1, 1};
  batch.entries.clear();
  (void)shard_.Request(LaneRequest{shard_.From(2, 2), batch});
  EXPECT_TRUE(gap->has_value());
}

TEST_F(ShardReadRoundsTest, C184_BUG074_ALeaderThatHasSleptResignsBeforeItAnswers) {
  const int64_t end = End().value();
  (void)FetchSeen(shard_, 1, 1, 0, {FetchAt(kJudged, 1, end, 1, end)});
  const auto answer = AskNewest(&shard_);
  shard_.Sleep(Ms(60'000));
  // This request has waited in the mailbox during the pause.
  (void)FetchSeen(shard_, 1, 2, 1, {});
  ASSERT_TRUE(answer->has_value());
  EXPECT_EQ((*answer)->error, raft::RaftError::kNotLeaderOrFollower);
}

TEST_F(ShardReadRoundsTest, AnObserverProvesNothing) {
  const int64_t end = End().value();
  const auto gap = Add(Stamp(1, 0, 4));
  (void)shard_.Fetch(9, 1, 1, {FetchAt(kJudged, 1, end, 1, end)});
  FetchBatch next;
  next.session = SessionRequestPlace{1, 2, 0, 1};
  (void)shard_.Request(9, next);
  next.session = SessionRequestPlace{1, 3, 1, 1};
  (void)shard_.Request(9, next);
  EXPECT_FALSE(gap->has_value());
  ProveLeadership(shard_, kJudged, 1);
  EXPECT_TRUE(gap->has_value());
}

TEST_F(ShardReadRoundsTest, AnUnprovenRefusalStaysARefusal) {
  const auto deposed = Add(Stamp(1, 0, 4));
  Wanted wanted;
  wanted.producer = Stamp(1, 0, 4);
  wanted.deadline = shard_.now() + Ms(50);
  const auto late = Add(wanted);
  shard_.Advance(Ms(60));
  ExpectNotLeader(late);
  LoseLeadership();
  ExpectNotLeader(deposed);
  EXPECT_EQ(shard_.shard().waiter_count(), 0u);
}

TEST_F(ShardReadRoundsTest, ADuplicateNeedsNoProof) {
  const auto first = Add(Stamp(1, 0, 0));
  Commit();
  ExpectCommitted(first, 2, false);
  const auto retry = Add(Stamp(1, 0, 0));
  EXPECT_TRUE(retry->has_value());
}

}  // namespace
}  // namespace quorum::shard
