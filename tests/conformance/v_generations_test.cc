// C-212 for the core: how a replica learns that its partition was recovered without it.

#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <vector>

#include "base/generation.h"
#include "service/raft/effect.h"
#include "service/raft/errors.h"
#include "tests/conformance/replica_harness.h"

namespace quorum::conformance {
namespace {

using raft::RaftError;
using raft::RoleKind;

constexpr Epoch kRecovered{kEpochsPerGeneration + 7};

raft::ResponseHeader FromRecovered() { return {RaftError::kFencedLeaderEpoch, kRecovered, Key(9)}; }

// Replica 1 of three, with ten records of which five are known to be committed.
ReplicaHarness OldVoter(int voters = 3) {
  ReplicaHarness replica;
  replica.Voters(voters);
  replica.Recover(Epoch(3));
  replica.RecoverLog({{3, 10}});
  replica.RecoverHighWatermarkBound(5);
  return replica;
}

void ExpectSuperseded(const ReplicaHarness& replica, Offset end) {
  ASSERT_TRUE(replica.quarantined());
  EXPECT_EQ(replica.replica().quarantine()->rfind("SUPERSEDED", 0), 0u);
  EXPECT_TRUE(replica.synced_election().superseded);
  EXPECT_EQ(replica.epoch(), kRecovered);
  EXPECT_EQ(replica.log_end(), end);
}

TEST(Generations, OnlyAWideGapIsARecovery) {
  EXPECT_TRUE(IsLaterGeneration(Epoch(3), kRecovered));
  EXPECT_FALSE(IsLaterGeneration(kRecovered, Epoch(3)));
  EXPECT_FALSE(IsLaterGeneration(Epoch(kEpochsPerGeneration - 1), kRecovered));
  EXPECT_FALSE(IsLaterGeneration(Epoch(3), Epoch(kEpochsPerGeneration - 1)));
  EXPECT_FALSE(IsLaterGeneration(Epoch(3), kEpochLimit));
  EXPECT_FALSE(IsLaterGeneration(Epoch(3), Epoch(INT64_MIN)));
}

TEST(Generations, C212_AnswerToAFetch_SupersedesAlsoAfterARestart) {
  ReplicaHarness replica = OldVoter();
  replica.Follow(2, Epoch(4));
  replica.AnswerFetch(raft::FetchResponse{FromRecovered(), {}, raft::FetchedDivergence{End(6, 3)}});
  ExpectSuperseded(replica, Offset(10));
  replica.Restart();
  ExpectSuperseded(replica, Offset(10));
  // Its answers tell the other old voters.
  const raft::VoteResponse answer = replica.RequestPreVote(3, Epoch(4), End(10, 3));
  EXPECT_FALSE(answer.granted);
  EXPECT_EQ(answer.header.epoch, kRecovered);
}

TEST(Generations, C212_OldLeader_AcknowledgesNothingAfterTheAnswer) {
  ReplicaHarness replica = OldVoter();
  replica.BecomeLeader(Epoch(4));
  const raft::Token append = replica.Append(1);
  const Offset end = replica.log_end();
  replica.AnswerBegin(3, FromRecovered());
  (void)replica.Fetch(2, end.value(), 4);
  EXPECT_EQ(replica.OutcomeOf(append), AppendOutcome::kUnknown);
  EXPECT_EQ(replica.OutcomeOf(replica.Append(1)), AppendOutcome::kRefused);
  ExpectSuperseded(replica, end);
}

TEST(Generations, C212_RequestOfAVoter_StopsTheLeaderAndItsAnswerSupersedes) {
  ReplicaHarness replica = OldVoter();
  replica.BecomeLeader(Epoch(4));
  const raft::Token append = replica.Append(1);
  const Offset end = replica.log_end();
  replica.Forget();
  (void)replica.Begin(3, kRecovered);
  EXPECT_EQ(replica.role(), RoleKind::kResigned);
  EXPECT_EQ(replica.OutcomeOf(append), AppendOutcome::kUnknown);
  EXPECT_FALSE(replica.synced_election().superseded);
  EXPECT_EQ(replica.SentTo<raft::VoteRequest>(), std::vector{Key(3)});
  replica.AnswerVote(3, FromRecovered(), false);
  ExpectSuperseded(replica, end);
}

TEST(Generations, C212_RequestOfAStranger_ChangesNothingUntilItsAnswerSupersedes) {
  ReplicaHarness replica = OldVoter();
  replica.BecomeLeader(Epoch(4));
  const Offset end = replica.log_end();
  replica.Forget();
  (void)replica.Begin(9, kRecovered);
  EXPECT_EQ(replica.role(), RoleKind::kLeader);
  EXPECT_EQ(replica.SentTo<raft::VoteRequest>(), std::vector{Key(9)});
  replica.AnswerVote(9, FromRecovered(), false);
  ExpectSuperseded(replica, end);
}

TEST(Generations, C212_FollowerInDoubt_TakesNoRecordsUntilTheSenderDenies) {
  ReplicaHarness replica = OldVoter();
  replica.FollowAndFetch(2, Epoch(4));
  (void)replica.RequestVote(3, kRecovered, End(0, 0));
  replica.AnswerFetch(BatchesFrom(10, {{4, 2}}));
  EXPECT_EQ(replica.log_end(), Offset(10));
  replica.AnswerVote(3, replica.HeaderNow(), false);
  replica.AnswerFetch(BatchesFrom(10, {{4, 2}}));
  EXPECT_EQ(replica.log_end(), Offset(12));
  EXPECT_EQ(replica.epoch(), Epoch(4));
}

TEST(Generations, C212_CandidateInDoubt_CountsNoVote) {
  ReplicaHarness replica = OldVoter();
  replica.BecomeCandidate();
  (void)replica.End(3, kRecovered, {});
  replica.Grant(2);
  EXPECT_EQ(replica.role(), RoleKind::kCandidate);
}

TEST(Generations, ForgedRequestOfAKnownReplica_StopsASoleVoterOnlyForOneTimeout) {
  ReplicaHarness replica = OldVoter(1);
  replica.Start();
  ASSERT_EQ(replica.role(), RoleKind::kLeader);
  replica.Step(raft::DiscoveryPeers{{Key(9)}});
  const MonoTime forged_at = replica.now();
  raft::FetchRequest forged = replica.MakeFetch(9, 0, 0);
  forged.current_leader_epoch = kRecovered;
  (void)replica.Fetch(forged);
  ASSERT_EQ(replica.role(), RoleKind::kResigned);
  replica.AdvanceUntil(RoleKind::kLeader);
  EXPECT_GE(replica.now(), forged_at + replica.config().request_timeout);
  EXPECT_EQ(GenerationOf(replica.epoch()), 0);
  forged.replica.reset();
  (void)replica.Fetch(forged);
  EXPECT_EQ(replica.role(), RoleKind::kLeader) << "an anonymous reader raises no doubt";
}

TEST(Generations, C212_CatalogSupersedes_AndARefillEndsIt) {
  ReplicaHarness replica = OldVoter();
  replica.FollowAndFetch(2, Epoch(4));
  replica.Step(raft::RecoveryKnown{kRecovered});
  ExpectSuperseded(replica, Offset(10));
  // The leader is in no list of this replica, so a peer must name it.
  replica.Step(raft::RefillWanted{true});
  replica.AnswerFetch(raft::FetchResponse{
      {RaftError::kNotLeaderOrFollower, kRecovered, Key(9)}, {}, raft::FetchedNothing{}});
  replica.Step(raft::RefillWanted{true});
  ASSERT_EQ(replica.SentTo<raft::FetchRequest>().back(), Key(9));
  raft::FetchResponse allowed{
      {RaftError::kBrokerNotAvailable, kRecovered, Key(9)}, {}, raft::FetchedNothing{}};
  allowed.leader_end = OffsetAndEpoch{Offset(9), kRecovered};
  replica.AnswerFetch(allowed);
  replica.Refill();
  replica.Restart();
  EXPECT_FALSE(replica.quarantined());
  EXPECT_EQ(replica.log_end(), Offset(0));
  EXPECT_EQ(replica.epoch(), kRecovered);
}

TEST(Generations, C212_DamagedReplica_IsSupersededToo) {
  ReplicaHarness replica = OldVoter();
  replica.RecoverDamage();
  replica.Start();
  replica.Step(raft::RecoveryKnown{kRecovered});
  ExpectSuperseded(replica, Offset(10));
}

TEST(Generations, ReplicaWithoutLog_EntersTheGenerationOnlyByAnAnswer) {
  ReplicaHarness replica;
  replica.Start();
  (void)replica.Begin(9, kRecovered);
  EXPECT_EQ(replica.epoch(), Epoch(0));
  replica.AnswerVote(9, FromRecovered(), false);
  EXPECT_FALSE(replica.quarantined());
  EXPECT_EQ(replica.role(), RoleKind::kFollower);
  EXPECT_EQ(replica.epoch(), kRecovered);
}

TEST(Generations, C211_SurvivorWithAnOldLog_NeverCampaigns) {
  for (const int voters : {1, 3}) {
    ReplicaHarness replica = OldVoter(voters);
    replica.Recover(kRecovered, Key(9));
    replica.Start();
    replica.Advance(Ms(20'000));
    EXPECT_EQ(replica.epoch(), kRecovered);
    EXPECT_TRUE(replica.Sent<raft::VoteRequest>().empty());
    EXPECT_FALSE(replica.quarantined());
  }
}

}  // namespace
}  // namespace quorum::conformance
