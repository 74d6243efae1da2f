// Group U of the conformance list on one replica: the rules that make a change of the voters safe,
// the hand-over, and replicas outside the voter set (docs/internals/voters.md).

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <variant>

#include "base/cluster/voter_set.h"
#include "base/ids.h"
#include "service/raft/effect.h"
#include "service/raft/messages.h"
#include "service/raft/trace.h"
#include "tests/conformance/replica_harness.h"

namespace quorum::conformance {
namespace {

using raft::RoleKind;
using testing::ElementsAre;
using testing::IsEmpty;

// The end of the records in the answer; 0 if it has none.
Offset ServedEnd(const FetchResult& result) {
  return result.HasRecords() ? std::get<raft::ServeRecords>(result.reply->payload).end : Offset(0);
}

TEST(ConformanceVoterChanges, C191_Guard1_NoChangeBeforeTheFirstCommitOfTheEpoch) {
  ReplicaHarness replica;
  replica.RecoverHighWatermarkBound(6);
  Lead(replica);
  EXPECT_FALSE(replica.ChangeVoters(VoterSetOf(4))) << "although the latest set is committed";
  replica.Fetch(2, 7, 5);
  EXPECT_TRUE(replica.ChangeVoters(VoterSetOf(4)));
}

TEST(ConformanceVoterChanges, C191_Guard1_NoChangeWhileAnotherIsUncommitted) {
  ReplicaHarness replica;
  LeadAndCommit(replica);
  replica.Append(1);
  ASSERT_TRUE(replica.ChangeVoters(VoterSetOf(2))) << "records of clients need not be committed";
  replica.Fetch(2, 8, 5);
  EXPECT_FALSE(replica.ChangeVoters(VoterSetOf(1))) << "the watermark stands at the record";
  replica.Fetch(2, 9, 5);
  EXPECT_TRUE(replica.ChangeVoters(VoterSetOf(1)));
}

TEST(ConformanceVoterChanges, C191_Guard2_NewSetDiffersByOneKeyAtMost) {
  ReplicaHarness replica;
  LeadAndCommit(replica);
  EXPECT_FALSE(replica.ChangeVoters(VoterSetOf(5)));
  EXPECT_FALSE(replica.ChangeVoters(VoterSetOf(1)));
  EXPECT_FALSE(replica.ChangeVoters(SetOf({1, 2, 4})));
  EXPECT_FALSE(replica.ChangeVoters(*VoterSetOf(2).Add(Voter{OtherDirectory(3), ""})))
      << "a replaced disk is a removal and an addition";
  EXPECT_FALSE(replica.ChangeVoters(VoterSet()));
  EXPECT_EQ(replica.voters(), VoterSetOf(3));
  EXPECT_FALSE(replica.quarantined());
}

TEST(ConformanceVoterChanges, C191_Guard4_VersionOfThePlanNeverFalls) {
  ReplicaHarness replica;
  LeadAndCommit(replica);
  ASSERT_TRUE(replica.ChangeVoters(VoterSetOf(3).WithPlanVersion(Offset(20))));
  replica.Fetch(2, 8, 5);
  EXPECT_FALSE(replica.ChangeVoters(VoterSetOf(4).WithPlanVersion(Offset(19))));
  EXPECT_TRUE(replica.ChangeVoters(VoterSetOf(4).WithPlanVersion(Offset(20))));
}

TEST(ConformanceVoterChanges, C192_LeaderNeverAppendsASetWithoutItself) {
  for (const int voters : {2, 3}) {
    ReplicaHarness replica;
    LeadAndCommit(replica, voters);
    EXPECT_FALSE(replica.ChangeVoters(*VoterSetOf(voters).Remove(Key(1))));
    EXPECT_EQ(replica.role(), RoleKind::kLeader);
  }
}

TEST(ConformanceVoterChanges, C233_LeaderResignsWhenItsSuccessorHoldsTheWholeLog) {
  ReplicaHarness replica;
  LeadAndCommit(replica);
  const raft::Token before = replica.Append(2);
  replica.Step(raft::HandOverRequested{Key(3)});
  EXPECT_EQ(replica.OutcomeOf(replica.Append(1)), AppendOutcome::kRefused);
  EXPECT_FALSE(replica.ChangeVoters(VoterSetOf(2)));
  replica.Fetch(2, 9, 5);
  EXPECT_EQ(replica.OutcomeOf(before), AppendOutcome::kCommitted);
  EXPECT_EQ(replica.role(), RoleKind::kLeader);
  replica.Fetch(3, 9, 5);
  ASSERT_EQ(replica.role(), RoleKind::kResigned);
  EXPECT_THAT(replica.Sent<raft::EndQuorumEpochRequest>().at(0).message.preferred_successors,
              ElementsAre(Key(3), Key(2)));
}

TEST(ConformanceVoterChanges, C233_LeaderResignsOnlyAfterItsLastAppendIsCommitted) {
  ReplicaHarness replica;
  LeadAndCommit(replica, 5);
  const raft::Token append = replica.Append(2);
  replica.Step(raft::HandOverRequested{Key(3)});
  replica.Fetch(3, 9, 5);
  EXPECT_EQ(replica.role(), RoleKind::kLeader);
  replica.Fetch(2, 9, 5);
  EXPECT_EQ(replica.role(), RoleKind::kResigned);
  EXPECT_EQ(replica.OutcomeOf(append), AppendOutcome::kCommitted);
}

TEST(ConformanceVoterChanges, C233_LeaderTakesAppendsAgainIfItsSuccessorLags) {
  ReplicaHarness replica;
  LeadAndCommit(replica);
  replica.Append(2);
  replica.Fetch(2, 9, 5);
  replica.Step(raft::HandOverRequested{Key(3)});
  replica.Advance(Ms(990));
  // A repeated request does not make the pause longer.
  replica.Step(raft::HandOverRequested{Key(3)});
  EXPECT_EQ(replica.OutcomeOf(replica.Append(1)), AppendOutcome::kRefused);
  replica.Advance(Ms(20));
  EXPECT_EQ(replica.OutcomeOf(replica.Append(1)), AppendOutcome::kPending);
  replica.Fetch(3, 10, 5);
  EXPECT_EQ(replica.role(), RoleKind::kLeader);
}

TEST(ConformanceVoterChanges, C233_OnlyAnotherVoterCanBeTheSuccessor) {
  ReplicaHarness replica;
  LeadAndCommit(replica);
  replica.Fetch(4, 7, 5);
  for (const ReplicaKey& key : {Key(1), Key(4), Key(9), OtherDirectory(2)}) {
    replica.Step(raft::HandOverRequested{key});
  }
  EXPECT_EQ(replica.OutcomeOf(replica.Append(1)), AppendOutcome::kPending);
}

TEST(ConformanceVoterChanges, C193_ObserverGetsRecordsBelowTheWatermarkOnly) {
  ReplicaHarness replica;
  LeadAndCommit(replica);
  replica.Append(2);
  replica.Append(2);
  EXPECT_EQ(ServedEnd(replica.Fetch(4, 3, 1)), Offset(7));
  const raft::Token fetch = replica.Fetch(4, 7, 5).token;
  EXPECT_TRUE(replica.ResultOf(fetch).parked);
  EXPECT_EQ(ServedEnd(replica.Fetch(2, 9, 5)), Offset(11));
  EXPECT_EQ(ServedEnd(replica.ResultOf(fetch)), Offset(9));
}

TEST(ConformanceVoterChanges, C193_NewLeaderServesWhatItKnowsToBeCommitted) {
  ReplicaHarness replica;
  replica.RecoverHighWatermarkBound(3);
  Lead(replica);
  EXPECT_EQ(ServedEnd(replica.Fetch(4, 0, 0)), Offset(3));
  EXPECT_TRUE(replica.Fetch(4, 3, 1).parked);
}

TEST(ConformanceVoterChanges, C193_ParkedFetchIsJudgedByTheSetThatIsInForceWhenItEnds) {
  ReplicaHarness replica;
  LeadAndCommit(replica);
  const raft::Token removed = replica.Fetch(3, 7, 5).token;
  const raft::Token added = replica.Fetch(4, 7, 5).token;
  ASSERT_TRUE(replica.ChangeVoters(VoterSetOf(2)));
  replica.Append(1);
  EXPECT_TRUE(replica.ResultOf(removed).parked);
  replica.Fetch(2, 8, 5);
  EXPECT_EQ(ServedEnd(replica.ResultOf(removed)), Offset(8));
  EXPECT_EQ(ServedEnd(replica.ResultOf(added)), Offset(8));

  const raft::Token next = replica.Fetch(4, 8, 5).token;
  ASSERT_TRUE(replica.ChangeVoters(SetOf({1, 2, 4})));
  EXPECT_EQ(ServedEnd(replica.ResultOf(next)), Offset(10));
}

TEST(ConformanceVoterChanges, C193_OldTailAboveTheWatermarkIsTruncatedAtOnce) {
  ReplicaHarness replica;
  LeadAndCommit(replica);
  EXPECT_EQ(replica.Fetch(4, 20, 3).Divergence(), End(6, 3));
}

// The observer cannot go back to the leader's epoch, so it could never read its removal.
TEST(ConformanceVoterChanges, C193_KnownObserverInAHigherEpochEndsTheLeadership) {
  ReplicaHarness replica;
  LeadAndCommit(replica);
  raft::FetchRequest fetch = replica.MakeFetch(4, 7, 5);
  fetch.current_leader_epoch = Epoch(6);
  replica.Fetch(fetch);
  ASSERT_EQ(replica.role(), RoleKind::kLeader) << "a stranger must not cause an election";
  replica.Step(raft::DiscoveryPeers{{Key(4)}});
  replica.Fetch(fetch);
  EXPECT_EQ(replica.role(), RoleKind::kUnattached);
  EXPECT_EQ(replica.epoch(), Epoch(6));
}

TEST(ConformanceVoterChanges, C195_AddedVoterGrantsPollsAfterOneFetchTimeout) {
  ReplicaHarness replica(1, Key(4));
  Follow(replica);
  replica.AnswerFetch();
  replica.Advance(Ms(1'990));
  EXPECT_FALSE(replica.RequestPreVote(3, Epoch(5), End(7, 5)).granted);
  replica.Advance(Ms(530));
  EXPECT_TRUE(replica.RequestPreVote(3, Epoch(5), End(7, 5)).granted);
  EXPECT_THAT(replica.Sent<raft::VoteRequest>(), IsEmpty());
}

TEST(ConformanceVoterChanges, C195_AddedVoterRefusesPollsAgainWhenItsLeaderAnswers) {
  ReplicaHarness replica(1, Key(4));
  Follow(replica);
  replica.Advance(Ms(2'600));
  replica.AnswerFetch();
  EXPECT_FALSE(replica.RequestPreVote(3, Epoch(5), End(7, 5)).granted);
}

TEST(ConformanceVoterChanges, C195_AddedVoterGrantsPollsAtOnceAfterItsLeaderResigns) {
  ReplicaHarness replica(1, Key(4));
  Follow(replica);
  replica.AnswerFetch();
  replica.End(2, Epoch(5), {Key(3), Key(1), Key(4)});
  EXPECT_TRUE(replica.RequestPreVote(3, Epoch(5), End(7, 5)).granted);
  replica.Advance(Ms(20'000));
  EXPECT_THAT(replica.Sent<raft::VoteRequest>(), IsEmpty());
}

// Replica 3 has slept since offset 6, and still believes in the voters 1, 2 and 3.
TEST(ConformanceVoterChanges, C199_ReturningReplicaRefusesACandidateWithAnOldSet) {
  ReplicaHarness replica;
  Follow(replica);
  replica.AnswerFetch(VotersAt(6, 5, VoterSetOf(4)), 6);
  replica.AnswerFetch(VotersAt(7, 5, SetOf({2, 3, 4})), 8);
  replica.BuryAndReturn({Key(2), Key(3), Key(4)});
  ASSERT_EQ(replica.log_end(), Offset(0));
  EXPECT_FALSE(replica.RequestPreVote(3, Epoch(5), End(6, 3)).granted);
  EXPECT_FALSE(replica.RequestVote(3, Epoch(6), End(6, 3)).granted);
  replica.Restart();
  replica.Step(raft::DiscoveryPeers{{Key(2), Key(3), Key(4)}});
  EXPECT_FALSE(replica.RequestVote(3, Epoch(7), End(7, 5)).granted);
  EXPECT_TRUE(replica.RequestVote(4, Epoch(7), End(8, 5)).granted);
}

TEST(ConformanceVoterChanges, C199_ReturningReplicaDoesNotCampaignWithASetThatItReadsAgain) {
  ReplicaHarness replica;
  Follow(replica);
  replica.AnswerFetch(VotersAt(6, 5, SetOf({2, 3})), 7);
  replica.BuryAndReturn({Key(2), Key(3)});
  replica.Follow(2, Epoch(5));
  replica.AnswerFetch(VotersAt(0, 1, VoterSetOf(3)), 7);
  ASSERT_TRUE(replica.replica().is_voter());
  replica.Advance(Ms(20'000));
  EXPECT_THAT(replica.Sent<raft::VoteRequest>(), IsEmpty());
}

}  // namespace
}  // namespace quorum::conformance
