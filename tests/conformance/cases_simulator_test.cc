// Bugs that the simulator has found, each reduced to one replica.

#include <gtest/gtest.h>

#include <optional>
#include <vector>

#include "base/ids.h"
#include "service/raft/messages.h"
#include "service/raft/state.h"
#include "service/raft/trace.h"
#include "tests/conformance/replica_harness.h"

namespace quorum::conformance {
namespace {

using raft::FetchRequest;
using raft::KnownHighWatermark;
using raft::RoleKind;

// A leader holds a Fetch for which it has nothing new, and the session does not mention that
// partition. Suppose a follower comes back to its leader and needs no records. It would never get
// an answer, never count as a follower that fetches, and campaign at each fetch timeout without an
// end.
TEST(CasesSimulator, AFollowerAsksForTheWatermarkUntilItsLeaderHasAnsweredOnce) {
  ReplicaHarness replica;
  replica.Voters(3);
  replica.Recover(Epoch(5));
  replica.RecoverLog({{5, 3}});
  replica.FollowAndFetch(2, Epoch(5));
  replica.AnswerFetch(raft::FetchedNothing{}, 3);
  ASSERT_EQ(replica.Sent<FetchRequest>().back().message.known_high_watermark,
            KnownHighWatermark::kKnown);
  // The leader is silent and the poll is lost. Then the leader announces itself again in the same
  // epoch.
  replica.AdvanceUntil(RoleKind::kProspective);
  replica.Forget();
  (void)replica.Begin(2, Epoch(5));
  ASSERT_EQ(replica.role(), RoleKind::kFollower);
  ASSERT_EQ(replica.Sent<FetchRequest>().size(), 1u);
  EXPECT_EQ(replica.Sent<FetchRequest>().back().message.known_high_watermark,
            KnownHighWatermark::kUnknown);
  replica.AnswerFetch(raft::FetchedNothing{}, 3);
  EXPECT_EQ(replica.Sent<FetchRequest>().back().message.known_high_watermark,
            KnownHighWatermark::kKnown);
  EXPECT_EQ(replica.Sent<FetchRequest>().back().message.high_watermark, Offset(3));
}

// On slow disks the successor needs several fsyncs before it can announce itself. If the old leader
// campaigned meanwhile, it would win again after each leadership transfer.
TEST(CasesSimulator, AfterALeadershipTransferTheOldLeaderWaitsForItsSuccessor) {
  ReplicaHarness replica;
  LeadAndCommit(replica);
  replica.Step(raft::HandOverRequested{Key(3)});
  replica.Fetch(3, 7, 5);
  ASSERT_EQ(replica.role(), RoleKind::kResigned);
  replica.Advance(2 * replica.config().fetch_timeout);
  EXPECT_EQ(replica.role(), RoleKind::kResigned);
  replica.AdvanceUntil(RoleKind::kProspective);
}

// A replica with a wrong image lets the others campaign first. If it must reject their pre-votes
// because its log is longer, nobody else can win, so further waiting only prolongs the outage.
TEST(CasesSimulator, AReplicaStopsStandingBackWhenOnlyItsLogCanWin) {
  for (const bool others_lag : {false, true}) {
    ReplicaHarness replica;
    LeadAndCommit(replica);
    replica.Step(raft::ResignRequested{Epoch(5), std::nullopt, /*stand_back=*/true});
    replica.AdvanceUntil(RoleKind::kUnattached);
    for (int i = 0; others_lag && i < raft::kStandBackTimeouts; ++i) {
      ASSERT_FALSE(replica.RequestPreVote(2, replica.epoch(), End(3, 1)).granted);
    }
    replica.FireTimer();
    EXPECT_EQ(replica.role(), others_lag ? RoleKind::kProspective : RoleKind::kUnattached);
  }
}

}  // namespace
}  // namespace quorum::conformance
