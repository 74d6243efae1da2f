// Group E of the conformance list: BeginQuorumEpoch (docs/internals/protocol.md,
// "BeginQuorumEpoch", "Announcing the leader").

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <vector>

#include "base/ids.h"
#include "service/raft/effect.h"
#include "service/raft/errors.h"
#include "service/raft/messages.h"
#include "service/raft/trace.h"
#include "tests/conformance/replica_harness.h"

namespace quorum::conformance {
namespace {

using raft::RaftError;
using raft::RoleKind;
using testing::ElementsAre;
using testing::IsEmpty;

TEST(ConformanceBegin, C053_LeaderOfTheEpochIsFollowedAndTheVoteKept) {
  ReplicaHarness unattached = VoterInEpoch(3);
  unattached.Start();
  ASSERT_TRUE(unattached.RequestVote(3, Epoch(4), End(0, 0)).granted);
  EXPECT_EQ(unattached.Begin(2, Epoch(4)).header.error, RaftError::kNone);
  EXPECT_EQ(unattached.synced_election(), (ElectionState{Epoch(4), Key(2), Key(3)}));
  EXPECT_EQ(unattached.role(), RoleKind::kFollower);

  ReplicaHarness prospective = VoterInEpoch(3);
  prospective.BecomeProspective();
  prospective.Begin(2, Epoch(3));
  EXPECT_EQ(prospective.role(), RoleKind::kFollower);
  EXPECT_EQ(prospective.synced_election(), (ElectionState{Epoch(3), Key(2), std::nullopt}));

  ReplicaHarness candidate = VoterInEpoch(3);
  candidate.BecomeCandidate();
  candidate.Begin(2, Epoch(4));
  EXPECT_EQ(candidate.role(), RoleKind::kFollower);
  EXPECT_EQ(candidate.synced_election(), (ElectionState{Epoch(4), Key(2), Key(1)}));
}

// The voter set may have changed since this replica last read its log. The catalog knows the new
// one.
TEST(ConformanceBegin, C053_LeaderOutsideTheVoterSetIsFollowedWhenTheCatalogNamesIt) {
  ReplicaHarness replica = VoterInEpoch(3);
  replica.Start();
  replica.Step(raft::DiscoveryPeers{{Key(8)}});
  EXPECT_EQ(replica.Begin(8, Epoch(4)).header.error, RaftError::kNone);
  EXPECT_EQ(replica.role(), RoleKind::kFollower);
  EXPECT_EQ(replica.SentTo<raft::FetchRequest>().back(), Key(8));
}

// A leader that does not exist, or that was founded by mistake, changes nothing in any role.
TEST(ConformanceBegin, C053_AnUnknownLeaderIsNotAccepted) {
  const auto unattached = [](ReplicaHarness& replica) { replica.Start(); };
  const auto follower = [](ReplicaHarness& replica) { replica.FollowAndFetch(2, Epoch(4)); };
  const auto leader = [](ReplicaHarness& replica) { replica.BecomeLeader(Epoch(4)); };
  const auto candidate = [](ReplicaHarness& replica) { replica.BecomeCandidate(); };
  for (const std::function<void(ReplicaHarness&)>& begin :
       {std::function<void(ReplicaHarness&)>(unattached), {follower}, {leader}, {candidate}}) {
    for (const int64_t ahead : {0, 1, 1'000}) {
      ReplicaHarness replica = VoterInEpoch(3);
      begin(replica);
      const ElectionState before = replica.synced_election();
      const RoleKind role = replica.role();
      const Epoch claimed(replica.epoch().value() + ahead);
      EXPECT_EQ(replica.Begin(9, claimed).header.error, RaftError::kInconsistentVoterSet);
      EXPECT_EQ(replica.End(9, claimed, {}).header.error, RaftError::kInconsistentVoterSet);
      EXPECT_FALSE(replica.quarantined());
      EXPECT_EQ(replica.role(), role);
      EXPECT_EQ(replica.synced_election(), before);
    }
  }
}

// A known voter may name an unknown leader, because its log may hold a newer voter set.
TEST(ConformanceBegin, C053_AVoterMayNameALeaderThatIsUnknownHere) {
  ReplicaHarness replica = VoterInEpoch(3);
  replica.Start();
  raft::FetchResponse answer;
  answer.header = {RaftError::kNotLeaderOrFollower, Epoch(6), Key(8)};
  replica.AnswerFetch(answer);
  EXPECT_EQ(replica.leader(), Key(8));
  // The leader that it has named may also name the next one.
  answer.header = {RaftError::kNotLeaderOrFollower, Epoch(7), Key(9)};
  replica.AnswerFetch(answer);
  EXPECT_EQ(replica.leader(), Key(9));
}

TEST(ConformanceBegin, C054_LowerEpochIsFenced) {
  ReplicaHarness replica = VoterInEpoch(3);
  replica.Follow(2, Epoch(4));
  const raft::ResponseHeader header = replica.Begin(3, Epoch(3)).header;
  EXPECT_EQ(header.error, RaftError::kFencedLeaderEpoch);
  EXPECT_EQ(header.epoch, Epoch(4));
  EXPECT_EQ(header.leader, Key(2));
  EXPECT_EQ(replica.leader(), Key(2));
}

// This is fatal in Kafka (8.7). Here one forged message would then be enough to stop a replica.
TEST(ConformanceBegin, C054_SecondLeaderOfAnEpochIsNotAccepted) {
  ReplicaHarness follower = VoterInEpoch(3);
  follower.FollowAndFetch(2, Epoch(4));
  follower.AnswerFetch(BatchesFrom(0, {{4, 1}}));
  EXPECT_EQ(follower.Begin(3, Epoch(4)).header.error, RaftError::kInconsistentVoterSet);
  EXPECT_FALSE(follower.quarantined());
  EXPECT_EQ(follower.synced_election().leader, Key(2));

  ReplicaHarness leader = VoterInEpoch(3);
  leader.BecomeLeader(Epoch(4));
  EXPECT_EQ(leader.Begin(3, Epoch(4)).header.error, RaftError::kInconsistentVoterSet);
  leader.AnswerBegin(2, {RaftError::kNone, Epoch(4), Key(3)});
  EXPECT_EQ(leader.role(), RoleKind::kLeader);
  EXPECT_EQ(leader.synced_election().leader, Key(1));
}

// Only the leader of an epoch makes records of it. Until this log holds one, the replica only knows
// from others who leads. A forged message in the name of a voter must not separate it from the real
// leader.
TEST(ConformanceBegin, C054_ALeaderWithoutRecordsHereCanBeReplaced) {
  ReplicaHarness replica = VoterInEpoch(3);
  replica.Start();
  ASSERT_TRUE(replica.RequestVote(2, Epoch(4), End(0, 0)).granted);
  replica.Begin(3, Epoch(4));
  ASSERT_EQ(replica.leader(), Key(3));
  EXPECT_EQ(replica.Begin(2, Epoch(4)).header.error, RaftError::kNone);
  EXPECT_EQ(replica.synced_election(), (ElectionState{Epoch(4), Key(2), Key(2)}));
  EXPECT_EQ(replica.SentTo<raft::FetchRequest>().back(), Key(2));
  EXPECT_FALSE(replica.RequestVote(3, Epoch(4), End(9, 3)).granted) << "a leader is known";
}

TEST(ConformanceBegin, C054_NoMessageMakesThisReplicaTheLeader) {
  ReplicaHarness replica = VoterInEpoch(3);
  replica.Start();
  for (const Epoch epoch : {Epoch(3), Epoch(5)}) {
    raft::FetchResponse answer;
    answer.header = {RaftError::kNotLeaderOrFollower, epoch, Key(1)};
    replica.AnswerFetch(answer);
    EXPECT_FALSE(replica.quarantined());
    EXPECT_EQ(replica.epoch(), Epoch(3));
    EXPECT_EQ(replica.leader(), std::nullopt);
    replica.Advance(Ms(200));
  }
}

TEST(ConformanceBegin, C054_MalformedRequestAdoptsNothing) {
  std::vector<raft::BeginQuorumEpochRequest> malformed(5, {Key(2), Key(1), Epoch(9)});
  malformed[0].epoch = Epoch(-1);
  malformed[1].epoch = Epoch(0);
  malformed[2].epoch = kEpochLimit;
  malformed[3].leader = ReplicaKey{NodeId(2), DirectoryId{}};
  malformed[4].leader = ReplicaKey{NodeId(-1), DirectoryId{1, 1}};
  for (const auto& request : malformed) {
    ReplicaHarness replica = VoterInEpoch(3);
    replica.Start();
    EXPECT_EQ(replica.Begin(request).header.error, RaftError::kInvalidRequest);
    EXPECT_EQ(replica.epoch(), Epoch(3));
    EXPECT_EQ(replica.leader(), std::nullopt);
  }
}

// The message does not contain the leader's address, so a repeated one brings nothing new.
TEST(ConformanceBegin, C055_RepeatedBeginChangesNothing) {
  ReplicaHarness replica = VoterInEpoch(3);
  replica.FollowAndFetch(2, Epoch(4));
  const uint64_t incarnation = replica.replica().incarnation();
  const MonoTime deadline = replica.deadline();
  replica.Advance(Ms(1'000));
  EXPECT_EQ(replica.Begin(2, Epoch(4)).header.error, RaftError::kNone);
  EXPECT_EQ(replica.replica().incarnation(), incarnation);
  EXPECT_EQ(replica.deadline(), deadline);
}

TEST(ConformanceBegin, C056_WrongVoterKeyIsRefusedAndNothingAdopted) {
  for (const ReplicaKey& meant : {Key(3), OtherDirectory(1)}) {
    ReplicaHarness replica = VoterInEpoch(3);
    replica.Start();
    EXPECT_EQ(replica.Begin(raft::BeginQuorumEpochRequest{Key(2), meant, Epoch(4)}).header.error,
              RaftError::kInvalidVoterKey);
    const raft::EndQuorumEpochRequest end{Key(2), meant, Epoch(4), {Key(1)}};
    EXPECT_EQ(replica.End(end).header.error, RaftError::kInvalidVoterKey);
    EXPECT_EQ(replica.role(), RoleKind::kUnattached);
    EXPECT_EQ(replica.synced_election(), (ElectionState{Epoch(3), std::nullopt, std::nullopt}));
  }
}

// Unlike in Kafka (8.7), there are no appends that wait outside of the log. An append in the log
// ends as *unknown*.
TEST(ConformanceBegin, C057_LeaderFollowsAHigherEpochAndAnswersItsWaitingCallers) {
  ReplicaHarness replica = VoterInEpoch(3);
  replica.BecomeLeader(Epoch(4));
  const raft::Token append = replica.Append(3);
  const FetchResult parked = replica.Fetch(9, replica.log_end().value(), 4);
  ASSERT_TRUE(parked.parked);
  replica.Begin(3, Epoch(6));
  EXPECT_EQ(replica.role(), RoleKind::kFollower);
  EXPECT_EQ(replica.synced_election(), (ElectionState{Epoch(6), Key(3), std::nullopt}));
  EXPECT_EQ(replica.OutcomeOf(append), AppendOutcome::kUnknown);
  const FetchResult failed = replica.ResultOf(parked.token);
  ASSERT_TRUE(failed.reply.has_value());
  EXPECT_EQ(failed.reply->header.error, RaftError::kNotLeaderOrFollower);
  EXPECT_EQ(failed.reply->header.leader, Key(3));
  EXPECT_EQ(replica.OutcomeOf(replica.Append(1)), AppendOutcome::kRefused);
}

TEST(ConformanceBegin, C057_ResignedFollowsAHigherEpoch) {
  ReplicaHarness replica = VoterInEpoch(3);
  replica.Recover(Epoch(4), Key(1));
  replica.Start();
  ASSERT_EQ(replica.role(), RoleKind::kResigned);
  replica.Begin(3, Epoch(5));
  EXPECT_EQ(replica.role(), RoleKind::kFollower);
  EXPECT_EQ(replica.synced_election(), (ElectionState{Epoch(5), Key(3), std::nullopt}));
}

TEST(ConformanceBegin, C058_OnlySilentVotersGetAnotherBegin) {
  ReplicaHarness replica = VoterInEpoch(3);
  replica.BecomeLeader(Epoch(4));
  EXPECT_THAT(replica.SentTo<raft::BeginQuorumEpochRequest>(), ElementsAre(Key(2), Key(3)));
  const int64_t end = replica.log_end().value();
  const Duration period = replica.config().fetch_timeout / 2;
  replica.Forget();
  replica.Advance(period / 2);
  replica.Fetch(2, end, 4);
  EXPECT_THAT(replica.Sent<raft::BeginQuorumEpochRequest>(), IsEmpty());
  replica.Advance(period / 2 + Ms(10));
  EXPECT_THAT(replica.SentTo<raft::BeginQuorumEpochRequest>(), ElementsAre(Key(3)));
  EXPECT_EQ(replica.Sent<raft::BeginQuorumEpochRequest>()[0].message.voter, Key(3));
  replica.Forget();
  // Now replica 2 is silent too.
  replica.Advance(period + Ms(10));
  EXPECT_THAT(replica.SentTo<raft::BeginQuorumEpochRequest>(), ElementsAre(Key(2), Key(3)));
}

}  // namespace
}  // namespace quorum::conformance
