// C-184: the voters change while a read round is open. The tests show the same round to two
// replicas with different voter sets. Each test runs with the planted bug ReadRoundCreditsNewVoter
// and without it.

#include <cstdint>
#include <map>

#include "base/mailbox.h"
#include "base/plant_testing.h"
#include "gtest/gtest.h"
#include "service/shard/peers/read_rounds.h"
#include "service/shard/peers/session_tables.h"
#include "service/shard/shared/peer_windows.h"
#include "service/shard/state/hosted_replica.h"
#include "service/shard/state/shard_context.h"
#include "tests/service/shard/shard_fixtures.h"
#include "tests/service/shard/shard_harness.h"

namespace quorum::shard {

namespace {

HostedReplica WithVoters(int32_t count, int64_t record_offset) {
  raft::RecoveredState state;
  state.election.epoch = Epoch(1);
  state.voters.Append(Offset(record_offset), VotersOf(count));
  return HostedReplica(Id(10), Lane(0), 1, raft::Replica(Key(1), raft::Config{}, state), Prng(1),
                       DerivedState(ProducerLimits{}));
}

class ReadRoundsPlantTest : public testing::TestWithParam<bool> {
 protected:
  ReadRoundsPlantTest() {
    if (GetParam()) plants::SetPlant(Plant::kReadRoundCreditsNewVoter);
    for (const int32_t node : {2, 3}) {
      LeaderSession& session =
          sessions_.Open(PeerIdentity{Key(node), Incarnation(1)}, {Lane(0)}, 1);
      (void)session.Await(Id(10), Epoch(1), tokens_.Next());
      Confirm(node);
      Confirm(node);
    }
  }
  ~ReadRoundsPlantTest() override { plants::SetPlant(Plant::kNone); }

  // The node gets a new answer, and names it in a later request.
  void Confirm(int32_t node) {
    LeaderSession& session = *sessions_.FindFollower(Key(node), Lane(0));
    for (int i = 0; i < 2; ++i) {
      FetchBatch batch;
      batch.session = SessionRequestPlace{1, ++requests_[node], session.last_answer(), 1};
      (void)session.Execute(
          batch, [](const LaneResponse&) {}, At(0), kNever, nullptr);
    }
  }

  bool Proves(const HostedReplica& hosted, ReadRound* round) {
    FollowVoterChange(sessions_, hosted, round);
    return IsProven(sessions_, Key(1), hosted, *round);
  }

  ShardHarness seams_;
  PeerPulse pulse_;
  PeerWindows windows_;
  Mailbox<MailboxItem> mailbox_{1, [] {}};
  TokenSource tokens_;
  ShardContext context_{
      seams_.config(),
      ShardSeams{seams_.clock(), seams_.disk(), seams_, seams_, seams_, *seams_.recovered().starts,
                 pulse_, windows_, seams_.disk().images()},
      mailbox_, tokens_};
  LeaderSessions sessions_{context_};
  std::map<int32_t, uint64_t> requests_;
};

TEST_P(ReadRoundsPlantTest, C184_OldRequestsOfAPromotedObserverProveNothing) {
  ReadRound round = BeginReadRound(sessions_, WithVoters(2, 1));
  const HostedReplica later = WithVoters(3, 5);
  EXPECT_EQ(Proves(later, &round), GetParam());
  Confirm(3);
  EXPECT_TRUE(Proves(later, &round));
}

TEST_P(ReadRoundsPlantTest, C184_TheRoundBeginsAgainWhenAVoterIsRemoved) {
  ReadRound round = BeginReadRound(sessions_, WithVoters(4, 1));
  Confirm(2);
  EXPECT_FALSE(Proves(WithVoters(4, 1), &round));
  const HostedReplica later = WithVoters(3, 5);
  EXPECT_EQ(Proves(later, &round), GetParam());
  Confirm(2);
  EXPECT_TRUE(Proves(later, &round));
}

INSTANTIATE_TEST_SUITE_P(WithAndWithout, ReadRoundsPlantTest, testing::Bool());

}  // namespace

}  // namespace quorum::shard
