// Group S of the conformance list: the voters notice at once that the process of their leader has
// ended (docs/internals/protocol.md, "A dead leader").

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <initializer_list>
#include <utility>

#include "base/ids.h"
#include "base/time.h"
#include "service/raft/event.h"
#include "service/raft/messages.h"
#include "service/raft/roles.h"
#include "tests/conformance/replica_harness.h"

namespace quorum::conformance {
namespace {

using raft::PeerFailure;
using raft::RoleKind;

// Replica `self` of the voters 1, 2 and 3. It has fetched from node 2, and has noticed that the
// process of node 2 has ended.
class DeadLeader : public testing::Test {
 protected:
  static ReplicaHarness MissLeader(int32_t self) {
    ReplicaHarness replica(1, Key(self));
    replica.Voters(3);
    replica.FollowAndFetch(2, Epoch(5));
    FailFetch(replica, PeerFailure::kConnectionBroke);
    FailFetch(replica, PeerFailure::kRefused);
    return replica;
  }
};

TEST_F(DeadLeader, C222_ABrokenConnectionAndARefusedOneLetTheVotersTakeTurns) {
  ReplicaHarness first = MissLeader(1);
  EXPECT_EQ(first.Until(first.deadline()), Duration::zero());
  first.FireTimer();
  EXPECT_EQ(first.role(), RoleKind::kProspective);
  EXPECT_EQ(first.epoch(), Epoch(5)) << "a poll binds nobody";

  ReplicaHarness second = MissLeader(3);
  second.Advance(Ms(19));
  EXPECT_EQ(second.role(), RoleKind::kFollower);
  second.Advance(Ms(1));
  EXPECT_EQ(second.role(), RoleKind::kProspective);
}

TEST_F(DeadLeader, C222_ABrokenConnectionAloneIsNotEnough) {
  const std::initializer_list<std::pair<PeerFailure, PeerFailure>> harmless = {
      {PeerFailure::kConnectionBroke, PeerFailure::kConnectionBroke},
      {PeerFailure::kConnectionBroke, PeerFailure::kUnknown},
  };
  for (const auto& [first, second] : harmless) {
    ReplicaHarness replica;
    replica.Voters(3);
    replica.FollowAndFetch(2, Epoch(5));
    FailFetch(replica, first);
    FailFetch(replica, second);
    replica.Advance(Ms(1'500));
    EXPECT_EQ(replica.role(), RoleKind::kFollower);
  }
}

// The process ends while the follower syncs the last answer, so no Fetch sees the connection break.
TEST_F(DeadLeader, C222_ARefusalAfterAnAnswerIsEnough) {
  ReplicaHarness replica(1, Key(1));
  replica.Voters(3);
  replica.FollowAndFetch(2, Epoch(5));
  FailFetch(replica, PeerFailure::kRefused);
  EXPECT_EQ(replica.Until(replica.deadline()), Duration::zero());
  replica.FireTimer();
  EXPECT_EQ(replica.role(), RoleKind::kProspective);
}

TEST_F(DeadLeader, C222_ASuspicionTakesTheSameTurnWhateverTheSessionHasHeardBefore) {
  ReplicaHarness replica(1, Key(1));
  replica.Voters(3);
  replica.FollowAndFetch(2, Epoch(5));
  replica.Step(raft::LeaderSuspected{true});
  replica.Step(raft::TimerFired{{raft::PeerSeen{Key(2), replica.deadline()}}});
  EXPECT_EQ(replica.role(), RoleKind::kProspective);
}

TEST_F(DeadLeader, C223_TheEndOfASuspicionRestoresTheFollower) {
  ReplicaHarness replica(1, Key(3));
  replica.Voters(3);
  replica.FollowAndFetch(2, Epoch(5));
  const MonoTime deadline = replica.deadline();
  replica.Step(raft::LeaderSuspected{true});
  EXPECT_TRUE(replica.RequestPreVote(1, Epoch(5), End(0, 0)).granted);
  replica.Step(raft::LeaderSuspected{false});
  EXPECT_EQ(replica.deadline(), deadline);
  EXPECT_FALSE(replica.RequestPreVote(1, Epoch(5), End(0, 0)).granted);
}

TEST_F(DeadLeader, C223_AnEarlyPreVoteThatFailsDoesNotRestartTheFetchTimeout) {
  ReplicaHarness replica(1, Key(1));
  replica.Voters(3);
  replica.FollowAndFetch(2, Epoch(5));
  const MonoTime deadline = replica.deadline();
  replica.Step(raft::LeaderSuspected{true});
  replica.FireTimer();
  ASSERT_EQ(replica.role(), RoleKind::kProspective);
  while (replica.role() == RoleKind::kProspective) replica.FireTimer();
  ASSERT_EQ(replica.role(), RoleKind::kFollower);
  replica.Advance(std::max(replica.Until(deadline), Duration(Ms(40))));
  EXPECT_EQ(replica.role(), RoleKind::kProspective);
}

TEST_F(DeadLeader, C223_AVoterThatMissesItsLeaderGrantsPolls) {
  ReplicaHarness replica(1, Key(3));
  replica.Voters(3);
  replica.FollowAndFetch(2, Epoch(5));
  EXPECT_FALSE(replica.RequestPreVote(1, Epoch(5), End(0, 0)).granted);
  FailFetch(replica, PeerFailure::kConnectionBroke);
  EXPECT_FALSE(replica.RequestPreVote(1, Epoch(5), End(0, 0)).granted);
  FailFetch(replica, PeerFailure::kRefused);
  EXPECT_TRUE(replica.RequestPreVote(1, Epoch(5), End(0, 0)).granted);
}

// Under load, both may poll before either of them gets an answer. Only one of them may win.
TEST_F(DeadLeader, C223_OfTwoPollsWithEqualLogsTheFirstInTheOrderWins) {
  ReplicaHarness first = MissLeader(1);
  first.FireTimer();
  EXPECT_FALSE(first.RequestPreVote(3, Epoch(5), End(0, 0)).granted);
  EXPECT_TRUE(first.RequestPreVote(3, Epoch(5), End(1, 5)).granted) << "the other log is longer";
  ReplicaHarness second = MissLeader(3);
  second.FireTimer();
  EXPECT_TRUE(second.RequestPreVote(1, Epoch(5), End(0, 0)).granted);
}

// The other voters notice within a moment that the process has ended.
TEST_F(DeadLeader, C223_AVoterThatRefusesThePollIsSoonAskedAgain) {
  ReplicaHarness replica = MissLeader(1);
  replica.FireTimer();
  replica.Forget();
  replica.Refuse(3);
  replica.Advance(Ms(60));
  EXPECT_THAT(replica.SentTo<raft::VoteRequest>(), testing::ElementsAre(Key(3)));
  replica.Grant(3);
  EXPECT_EQ(replica.role(), RoleKind::kCandidate);
}

TEST_F(DeadLeader, C223_AVoterThatRefusedIsAskedAgainOnceItSendsItsOwnPreVote) {
  ReplicaHarness replica = MissLeader(1);
  replica.FireTimer();
  replica.Refuse(3);
  replica.Advance(Ms(20));
  replica.Forget();
  EXPECT_FALSE(replica.RequestPreVote(3, Epoch(5), End(0, 0)).granted);
  ASSERT_THAT(replica.SentTo<raft::VoteRequest>(), testing::ElementsAre(Key(3)));
  replica.Grant(3);
  EXPECT_EQ(replica.role(), RoleKind::kCandidate);
}

TEST_F(DeadLeader, C223_TheBackoffStaysIfTheOtherVoterCanWinAlone) {
  ReplicaHarness replica(1, Key(1));
  replica.Voters(5);
  replica.FollowAndFetch(2, Epoch(5));
  FailFetch(replica, PeerFailure::kRefused);
  replica.FireTimer();
  replica.Refuse(3);
  replica.Forget();
  EXPECT_FALSE(replica.RequestPreVote(3, Epoch(5), End(0, 0)).granted);
  EXPECT_THAT(replica.SentTo<raft::VoteRequest>(), testing::IsEmpty());
}

TEST_F(DeadLeader, C223_ARetryInFlightIsNotRepeated) {
  ReplicaHarness replica = MissLeader(1);
  replica.FireTimer();
  replica.Refuse(3);
  replica.Advance(Ms(60));
  replica.Forget();
  EXPECT_FALSE(replica.RequestPreVote(3, Epoch(5), End(0, 0)).granted);
  EXPECT_THAT(replica.SentTo<raft::VoteRequest>(), testing::IsEmpty());
}

// Only the connection had broken. Without this rule the poll would stay undecided while the third
// voter hangs, and the leader could not commit.
TEST_F(DeadLeader, C224_TheAnswerOfTheLeaderEndsThePoll) {
  ReplicaHarness replica = MissLeader(1);
  replica.FireTimer();
  ASSERT_EQ(replica.role(), RoleKind::kProspective);
  replica.Forget();
  replica.Refuse(2);
  EXPECT_EQ(replica.role(), RoleKind::kFollower);
  EXPECT_THAT(replica.SentTo<raft::FetchRequest>(), testing::ElementsAre(Key(2)));
  // The new connection has not carried a Fetch yet, so a refusal does not prove that the process
  // has ended.
  FailFetch(replica, PeerFailure::kRefused);
  FailFetch(replica, PeerFailure::kRefused);
  replica.Advance(Ms(1'500));
  EXPECT_EQ(replica.role(), RoleKind::kFollower);
}

TEST_F(DeadLeader, C224_AnObserverDoesNotCampaign) {
  ReplicaHarness observer = MissLeader(9);
  observer.Advance(Ms(10'000));
  EXPECT_EQ(observer.role(), RoleKind::kFollower);
}

}  // namespace
}  // namespace quorum::conformance
