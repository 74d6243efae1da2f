// Groups M and T of the conformance list, as far as the core of one replica decides them: a log
// that begins above 0, the installation of a snapshot, and the promised end
// (docs/internals/snapshots.md).

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/cluster/voter_set.h"
#include "base/ids.h"
#include "gtest/gtest.h"
#include "service/raft/effect.h"
#include "service/raft/event.h"
#include "service/raft/messages.h"
#include "service/raft/replica.h"
#include "tests/conformance/replica_harness.h"

namespace quorum::conformance {

namespace {

using raft::FetchedDivergence;
using raft::FetchedSnapshot;
using raft::Refill;
using raft::RoleKind;

const OffsetAndEpoch kStart = End(1000, 9);

class ConformanceSnapshots : public testing::Test {
 protected:
  void RecoverAboveStart() {
    replica_.Voters(3);
    replica_.Recover(Epoch(9));
    replica_.RecoverStart(kStart);
  }

  // The log has epoch 9 up to 1020, and one record of epoch 10. All of it is committed.
  void LeadAboveStart() {
    RecoverAboveStart();
    replica_.RecoverLog({{9, 20}});
    replica_.BecomeLeader(Epoch(10));
    replica_.Fetch(2, 1021, 10);
  }

  void BeginLoading(int64_t log_end = 500) {
    Follow(replica_, 9, {{1, 200}, {3, log_end - 200}});
    replica_.AnswerFetch(FetchedSnapshot{kStart}, 1020);
    ASSERT_EQ(replica_.replica().loading(), kStart);
  }

  void FinishLoading(OffsetAndEpoch start = kStart) {
    replica_.Step(raft::SnapshotLoaded{start, std::make_pair(Offset(900), VoterSetOf(4))});
  }

  // Asks for a poll and for a vote in a new epoch. The two answers must agree.
  bool Grants(OffsetAndEpoch log_end) {
    const Epoch epoch = Next(std::max(replica_.epoch(), log_end.epoch));
    const bool poll = replica_.RequestPreVote(3, epoch, log_end).granted;
    EXPECT_EQ(replica_.RequestVote(3, epoch, log_end).granted, poll);
    return poll;
  }

  FetchResult FetchAs(Refill refill, int32_t from, int64_t offset = 0, int64_t last_epoch = 0) {
    raft::FetchRequest request = replica_.MakeFetch(from, offset, last_epoch);
    request.refill = refill;
    return replica_.Fetch(request);
  }

  FetchResult FetchLoading(OffsetAndEpoch start) {
    raft::FetchRequest request = replica_.MakeFetch(3, 500, 3);
    request.loading = start;
    return replica_.Fetch(request);
  }

  bool MayRefill(int32_t node, Refill refill = Refill::kAsking) {
    return FetchAs(refill, node).reply.value().leader_end.has_value();
  }

  void AnswerWithEnd(raft::RaftError error, std::optional<OffsetAndEpoch> leader_end) {
    raft::FetchResponse response;
    response.header = replica_.HeaderNow(error);
    response.leader_end = leader_end;
    replica_.AnswerFetch(response);
  }

  void FollowWithPromise(OffsetAndEpoch promise) {
    replica_.Voters(3);
    replica_.Recover(Epoch(5));
    replica_.RecoverLog({{5, 400}});
    replica_.RecoverPromise(promise);
    replica_.Follow(2, Epoch(5));
  }

  // Fetches records of epoch 9 up to `offset`, where a record names so many voters.
  void FetchVoters(int64_t offset, int voters, int64_t high_watermark) {
    const int64_t end = replica_.log_end().value();
    raft::FetchedBatches fetched = BatchesFrom(end, {{9, offset - end}, {9, 1}});
    fetched.batches.back().voters = VoterSetOf(voters);
    replica_.AnswerFetch(fetched, high_watermark);
  }

  raft::ReplicaDescription Row(int32_t node) const {
    for (const auto& row : replica_.replica().Describe(replica_.now())) {
      if (row.key == Key(node)) return row;
    }
    ADD_FAILURE() << "the leader does not describe node " << node;
    return {};
  }

  size_t VoterCount() const { return replica_.replica().voters().Latest().size(); }

  ReplicaHarness replica_;
};

TEST_F(ConformanceSnapshots, C161_AnEmptyLogVotesByItsStart) {
  RecoverAboveStart();
  replica_.Start();
  EXPECT_FALSE(Grants(End(5, 1)));
  EXPECT_FALSE(Grants(End(5000, 8)));
  EXPECT_FALSE(Grants(End(999, 9)));
  EXPECT_TRUE(Grants(kStart));
}

TEST_F(ConformanceSnapshots, C161_BUG052_AnEmptyLogNamesItsStart) {
  RecoverAboveStart();
  replica_.Follow(2, Epoch(9));
  EXPECT_EQ(LastFetch(replica_).fetch_offset, kStart.offset);
  EXPECT_EQ(LastFetch(replica_).last_fetched_epoch, kStart.epoch);
  replica_.BecomeProspective();
  EXPECT_EQ(replica_.Sent<raft::VoteRequest>().at(0).message.log_end, kStart);
}

TEST_F(ConformanceSnapshots, C116_C162_BUG043_AFetchThatMissesTheStartGetsTheSnapshot) {
  LeadAboveStart();
  replica_.Advance(Ms(2'900));
  for (const OffsetAndEpoch at :
       {End(0, 0), End(999, 9), End(1000, 0), End(1000, 8), End(1000, 10), End(1010, 8)}) {
    EXPECT_EQ(replica_.Fetch(3, at.offset.value(), at.epoch.value()).Snapshot(), kStart) << at;
  }
  EXPECT_FALSE(Row(3).log_end.has_value());
  EXPECT_FALSE(Row(3).last_fetch.has_value());
  replica_.Advance(Ms(200));
  EXPECT_EQ(replica_.role(), RoleKind::kResigned) << "these Fetches are no sign of life";
}

TEST_F(ConformanceSnapshots, C117_C163_AFetchAtTheStartIsAnOrdinaryOne) {
  LeadAboveStart();
  EXPECT_TRUE(replica_.Fetch(3, 1000, 9).HasRecords());
  EXPECT_EQ(Row(3).log_end, Offset(1000));
  EXPECT_EQ(replica_.Fetch(3, 1030, 9).Divergence(), End(1020, 9));
  replica_.MoveStart(1021);
  const FetchResult parked = replica_.Fetch(3, 1021, 10);
  EXPECT_TRUE(parked.parked);
  replica_.Append(1);
  EXPECT_TRUE(replica_.ResultOf(parked.token).HasRecords());
}

TEST_F(ConformanceSnapshots, C120_C126_AnImpossibleStartIsNotLoaded) {
  for (const OffsetAndEpoch start : {End(0, 0), End(1000, 0), End(0, 3), End(-1, 3), End(1000, 6),
                                     End(kOffsetLimit.value() - 1, 5)}) {
    ReplicaHarness replica;
    Follow(replica);
    replica.AnswerFetch(FetchedSnapshot{start});
    EXPECT_FALSE(replica.replica().loading().has_value()) << start;
    EXPECT_FALSE(replica.quarantined()) << start;
  }
}

TEST_F(ConformanceSnapshots, C122_C164_AFollowerBelowTheStartLoadsTheSnapshot) {
  BeginLoading();
  EXPECT_EQ(LastFetch(replica_).loading, kStart);
  FinishLoading();
  EXPECT_EQ(replica_.end_point(), kStart);
  EXPECT_EQ(replica_.high_watermark(), kStart.offset);
  EXPECT_EQ(VoterCount(), 4u);
  EXPECT_EQ(LastFetch(replica_).fetch_offset, kStart.offset);
  EXPECT_FALSE(LastFetch(replica_).loading.has_value());
  replica_.AnswerFetch(BatchesFrom(1000, {{9, 20}}), 1020);
  EXPECT_EQ(replica_.replica().exposed(), Offset(1020));
}

TEST_F(ConformanceSnapshots, C164_TheWatermarkDoesNotApplyToTheOldLog) {
  BeginLoading(1500);
  replica_.AnswerFetch(raft::FetchedNothing{}, 1020);
  EXPECT_EQ(replica_.replica().committed(), Offset(0)) << "the old log differs from the leader's";
  FinishLoading();
  EXPECT_EQ(replica_.end_point(), kStart);
  EXPECT_FALSE(replica_.quarantined());
}

TEST_F(ConformanceSnapshots, C164_ASecondDivergenceAtTheStartQuarantines) {
  RecoverAboveStart();
  replica_.RecoverLog({{9, 20}});
  replica_.Follow(2, Epoch(11));
  replica_.AnswerFetch(FetchedDivergence{End(800, 7)});
  ASSERT_FALSE(replica_.quarantined());
  EXPECT_EQ(LastFetch(replica_).fetch_offset, kStart.offset);
  replica_.AnswerFetch(FetchedDivergence{End(800, 7)});
  EXPECT_TRUE(replica_.quarantined());
  EXPECT_EQ(replica_.end_point(), kStart);
}

TEST_F(ConformanceSnapshots, C164_ASnapshotBelowTheWatermarkReplacesNothing) {
  replica_.RecoverHighWatermarkBound(1200);
  Follow(replica_, 9, {{3, 1500}});
  replica_.AnswerFetch(FetchedSnapshot{kStart});
  FinishLoading();
  EXPECT_EQ(replica_.end_point(), End(1500, 3));
  EXPECT_STREQ(replica_.Effects<raft::Trace>().back().event.reason,
               "its snapshot does not reach above the high watermark");
}

TEST_F(ConformanceSnapshots, C165_BUG105_ATrimKeepsEveryVoterSetThatCanReturn) {
  Follow(replica_, 9);
  FetchVoters(900, 4, 900);
  FetchVoters(1200, 5, 1201);
  FetchVoters(1500, 6, 1201);
  replica_.MoveStart(1000);
  EXPECT_EQ(VoterCount(), 6u);
  replica_.Follow(3, Epoch(10));
  replica_.AnswerFetch(FetchedDivergence{End(1500, 9)});
  EXPECT_EQ(VoterCount(), 5u);
}

class StartAtVoters : public ConformanceSnapshots, public testing::WithParamInterface<int> {};
INSTANTIATE_TEST_SUITE_P(BeforeAtAndAfter, StartAtVoters, testing::Values(1199, 1200, 1201));

TEST_P(StartAtVoters, C165_ATruncationToTheStartKeepsItsVoters) {
  Follow(replica_, 9);
  FetchVoters(900, 4, 900);
  FetchVoters(1200, 5, GetParam());
  FetchVoters(1500, 6, GetParam());
  replica_.MoveStart(GetParam());
  replica_.Follow(3, Epoch(10));
  replica_.AnswerFetch(FetchedDivergence{End(GetParam(), 9)});
  EXPECT_EQ(VoterCount(), GetParam() > 1200 ? 5u : 4u);
  replica_.Restart();
  replica_.BecomeLeader(Epoch(11));
  EXPECT_FALSE(replica_.Effects<raft::AppendControlBatch>().at(0).voters.has_value());
}

TEST_F(ConformanceSnapshots, C072_C178_ALoadingVoterKeepsItsLeaderAndAcknowledgesNothing) {
  LeadAboveStart();
  const raft::Token append = replica_.Append(1);
  const FetchResult loading = FetchLoading(kStart);
  for (int second = 0; second < 30; ++second) {
    replica_.Advance(Ms(1'000));
    replica_.Step(raft::TimerFired{{raft::PeerSeen{Key(3), replica_.now()}}});
  }
  ASSERT_EQ(replica_.role(), RoleKind::kLeader);
  EXPECT_EQ(replica_.OutcomeOf(append), AppendOutcome::kPending);
  EXPECT_EQ(Row(3).loading, kStart);
  EXPECT_FALSE(Row(3).last_caught_up.has_value());
  EXPECT_TRUE(replica_.ResultOf(loading.token).parked);
  replica_.Step(raft::ResignRequested{Epoch(10), std::nullopt});
  EXPECT_EQ(replica_.ResultOf(loading.token).reply.value().header.error,
            raft::RaftError::kNotLeaderOrFollower);
}

TEST_F(ConformanceSnapshots, C179_ALoadingFollowerIsToldOfANewerStart) {
  LeadAboveStart();
  const FetchResult loading = FetchLoading(kStart);
  replica_.MoveStart(1021);
  EXPECT_EQ(replica_.ResultOf(loading.token).Snapshot(), End(1021, 10));
  EXPECT_EQ(FetchLoading(kStart).Snapshot(), End(1021, 10));
}

TEST_F(ConformanceSnapshots, C179_ASupersededSnapshotIsNotInstalled) {
  BeginLoading();
  replica_.AnswerFetch(FetchedSnapshot{End(2000, 9)});
  FinishLoading();
  EXPECT_EQ(replica_.log_end(), Offset(500));
  FinishLoading(End(2000, 9));
  EXPECT_EQ(replica_.log_end(), Offset(2000));
}

TEST_F(ConformanceSnapshots, C180_ACrashBeforeTheSyncLeavesTheOldLog) {
  BeginLoading();
  replica_.Forget();
  replica_.HoldWrites();
  FinishLoading();
  replica_.Advance(Ms(20'000));
  EXPECT_TRUE(replica_.Sent<raft::FetchRequest>().empty());
  EXPECT_EQ(replica_.role(), RoleKind::kFollower);
  replica_.Restart();
  replica_.ReleaseWrites();
  EXPECT_FALSE(Grants(End(499, 3)));
  EXPECT_TRUE(Grants(End(500, 3)));
}

TEST_F(ConformanceSnapshots, C180_ACrashAfterTheSyncLeavesTheNewStart) {
  BeginLoading();
  FinishLoading();
  replica_.Restart();
  EXPECT_FALSE(Grants(End(999, 9)));
  EXPECT_TRUE(Grants(kStart));
}

TEST_F(ConformanceSnapshots, C182_AReplicaVotesByItsPromisedEnd) {
  FollowWithPromise(End(500, 5));
  EXPECT_EQ(LastFetch(replica_).refill, Refill::kRefilling);
  EXPECT_FALSE(Grants(End(450, 5)));
  EXPECT_TRUE(Grants(End(500, 5)));
  EXPECT_TRUE(Grants(End(10, 6)));
  replica_.Restart();
  EXPECT_FALSE(Grants(End(499, 5))) << "the promise outlives epochs, votes and the process";
}

TEST_F(ConformanceSnapshots, C182_AReplicaCampaignsOnlyAtItsPromisedEnd) {
  FollowWithPromise(End(500, 5));
  replica_.AnswerFetch(BatchesFrom(400, {{5, 99}}));
  replica_.Advance(Ms(60'000));
  EXPECT_TRUE(replica_.Sent<raft::VoteRequest>().empty());
  EXPECT_TRUE(replica_.RequestPreVote(3, Epoch(5), End(500, 5)).granted) << "its leader is silent";
  replica_.Follow(3, Epoch(6));
  replica_.AnswerFetch(BatchesFrom(499, {{5, 1}}));
  EXPECT_EQ(LastFetch(replica_).refill, Refill::kNone);
  replica_.AdvanceUntil(RoleKind::kProspective);
}

TEST_F(ConformanceSnapshots, C182_ATruncationDoesNotLowerThePromise) {
  FollowWithPromise(End(500, 5));
  replica_.Follow(3, Epoch(6));
  replica_.AnswerFetch(FetchedDivergence{End(300, 5)});
  EXPECT_EQ(replica_.synced_election().promised_end, End(500, 5));
  replica_.AnswerFetch(BatchesFrom(300, {{6, 1}}));
  EXPECT_FALSE(replica_.synced_election().promised_end.has_value());
}

// The first records of a log may name one voter, although later ones add more.
TEST_F(ConformanceSnapshots, C182_TheOnlyVoterOfAnOldSetDoesNotLead) {
  replica_.Voters(1);
  replica_.Recover(Epoch(5));
  replica_.RecoverLog({{1, 2}});
  replica_.RecoverPromise(End(500, 5));
  replica_.Start();
  replica_.Advance(Ms(20'000));
  EXPECT_EQ(replica_.epoch(), Epoch(5));
}

// The log of this replica does not name it as a voter yet, but the others need its vote.
TEST_F(ConformanceSnapshots, C182_ABlankReplicaGrantsPollsWhenItsLeaderIsSilent) {
  replica_.Recover(Epoch(5));
  replica_.RecoverPromise(End(500, 5));
  replica_.Start();
  replica_.Step(raft::DiscoveryPeers{{Key(2), Key(3)}});
  replica_.FollowAndFetch(2, Epoch(5));
  EXPECT_FALSE(replica_.RequestPreVote(3, Epoch(5), End(500, 5)).granted);
  replica_.Advance(Ms(3'000));
  FailFetch(replica_);
  EXPECT_TRUE(replica_.RequestPreVote(3, Epoch(5), End(500, 5)).granted);
  EXPECT_FALSE(Grants(End(0, 0)));
  EXPECT_TRUE(Grants(End(500, 5)));
}

TEST_F(ConformanceSnapshots, C183_TheLeaderCountsARefillingReplicaAtItsNewOffset) {
  Lead(replica_);
  replica_.Fetch(2, 7, 5);
  EXPECT_TRUE(FetchAs(Refill::kRefilling, 2, 3, 1).HasRecords());
  EXPECT_EQ(Row(2).log_end, Offset(3));
  EXPECT_TRUE(Row(2).refilling);
  EXPECT_FALSE(Row(2).last_caught_up.has_value());
  const raft::Token append = replica_.Append(1);
  replica_.Fetch(2, 8, 5);
  EXPECT_EQ(replica_.OutcomeOf(append), AppendOutcome::kCommitted);
  EXPECT_FALSE(Row(2).refilling);
}

TEST_F(ConformanceSnapshots, C121_C227_ALateDownloadIsNotInstalled) {
  BeginLoading();
  replica_.Follow(3, Epoch(10));
  EXPECT_FALSE(LastFetch(replica_).loading.has_value());
  replica_.AnswerFetch(BatchesFrom(500, {{9, 600}, {10, 100}}));
  FinishLoading();
  EXPECT_EQ(replica_.end_point(), End(1200, 10));
}

TEST_F(ConformanceSnapshots, C229_ADamagedLogPromisesAllOfItsEpoch) {
  RecoverAboveStart();
  replica_.RecoverDamage();
  replica_.Start();
  EXPECT_EQ(replica_.replica().ElectionWithPromise().promised_end, End(kOffsetLimit.value(), 9));
}

TEST_F(ConformanceSnapshots, C229_TheEndOfALeaderReplacesAnUnlimitedPromise) {
  FollowWithPromise(End(kOffsetLimit.value(), 5));
  EXPECT_FALSE(replica_.RequestPreVote(3, Epoch(5), End(1'000'000, 5)).granted);
  AnswerWithEnd(raft::RaftError::kNone, End(700, 5));
  AnswerWithEnd(raft::RaftError::kNone, End(900, 5));
  EXPECT_FALSE(Grants(End(699, 5)));
  EXPECT_TRUE(Grants(End(700, 5)));
}

TEST_F(ConformanceSnapshots, C229_ADamagedReplicaKeepsItsLogUntilTheLeaderAllowsTheRefill) {
  RecoverAboveStart();
  replica_.Recover(Epoch(9), Key(2), Key(2));
  replica_.RecoverDamage();
  replica_.Start();
  const auto ask_leader = [&] {
    for (int i = 0; i < 20; ++i) {
      replica_.Step(raft::RefillWanted{});
      if (replica_.SentTo<raft::FetchRequest>().back() == Key(2)) return;
      FailFetch(replica_);
    }
  };
  ask_leader();
  EXPECT_EQ(LastFetch(replica_).refill, Refill::kAsking);
  AnswerWithEnd(raft::RaftError::kBrokerNotAvailable, std::nullopt);
  EXPECT_TRUE(replica_.Effects<raft::BeginRefill>().empty());
  ask_leader();
  AnswerWithEnd(raft::RaftError::kBrokerNotAvailable, End(1500, 9));
  replica_.Refill();
  EXPECT_EQ(replica_.voted(), Key(2));
  EXPECT_FALSE(Grants(End(1499, 9)));
  EXPECT_TRUE(Grants(End(1500, 9)));
}

// The record at 900, of epoch 9, names two voters, and is not known to be committed.
class OneOfTwoVoters : public ConformanceSnapshots {
 protected:
  bool GivesUpItsLogFor(OffsetAndEpoch other_end, int voters_before = 3) {
    replica_.Voters(voters_before);
    replica_.Recover(Epoch(8));
    replica_.RecoverLog({{8, 800}});
    replica_.Follow(2, Epoch(9));
    FetchVoters(900, 2, 800);
    replica_.Step(raft::Damaged{});
    return IsRefilledFrom(other_end);
  }

  // The start finds damage. Only the record at 900 names voters, and no row names epoch 9.
  bool GivesUpItsDamagedLogFor(OffsetAndEpoch other_end) {
    replica_.Recover(Epoch(9));
    replica_.RecoverLog({{8, 901}});
    replica_.RecoverVoters(900, VoterSetOf(2));
    replica_.RecoverDamage();
    replica_.Start();
    return IsRefilledFrom(other_end);
  }

  bool IsRefilledFrom(OffsetAndEpoch other_end) {
    replica_.Step(raft::RefillWanted{true});
    AnswerWithEnd(raft::RaftError::kNotLeaderOrFollower, other_end);
    return !replica_.Effects<raft::BeginRefill>().empty();
  }
};

TEST_F(OneOfTwoVoters, C229_DoesNotTakeALateSetForTheFirstOne) {
  EXPECT_FALSE(GivesUpItsDamagedLogFor(End(800, 8)));
}

// The partition was born with two voters. The lost rows may have named a third one.
TEST_F(OneOfTwoVoters, C229_DoesNotTakeDamagedRowsForNoChange) {
  replica_.Voters(2);
  replica_.Recover(Epoch(9));
  replica_.RecoverLog({{9, 901}});
  replica_.RecoverDamagedVoters();
  replica_.Start();
  EXPECT_FALSE(IsRefilledFrom(End(900, 9)));
}

TEST_F(OneOfTwoVoters, C229_DoesNotTrustTheEpochsOfADamagedLog) {
  EXPECT_FALSE(GivesUpItsDamagedLogFor(End(950, 8)));
}

TEST_F(OneOfTwoVoters, C229_IsRefilledFromALongerLogOfItsOwnEpoch) {
  EXPECT_TRUE(GivesUpItsDamagedLogFor(End(901, 9)));
}

TEST_F(OneOfTwoVoters, C229_IsRefilledFromALogWithTheRecordOfTheSet) {
  EXPECT_TRUE(GivesUpItsLogFor(End(901, 9)));
}

TEST_F(OneOfTwoVoters, C229_IsNotRefilledFromALogThatEndsBeforeThatRecord) {
  EXPECT_FALSE(GivesUpItsLogFor(End(900, 9)));
}

TEST_F(OneOfTwoVoters, C229_NeedsNoSuchRecordIfTheVotersWereAlwaysTheseTwo) {
  EXPECT_TRUE(GivesUpItsLogFor(End(800, 8), 2));
}

TEST_F(OneOfTwoVoters, C229_IsNotRefilledFromALongerLogWithAStaleTail) {
  EXPECT_FALSE(GivesUpItsLogFor(End(950, 8)));
}

TEST_F(ConformanceSnapshots, C230_AnAcknowledgementFromBeforeTheRefillCommitsNothing) {
  Lead(replica_);
  replica_.Fetch(3, 7, 5);
  replica_.HoldWrites();
  const raft::Token append = replica_.Append(1);
  replica_.Fetch(2, 8, 5);
  EXPECT_TRUE(MayRefill(2));
  EXPECT_FALSE(replica_.LastReplyHasLeft()) << "the answer names an end that is not synced";
  replica_.ReleaseWrites();
  EXPECT_EQ(replica_.OutcomeOf(append), AppendOutcome::kPending);
}

TEST_F(ConformanceSnapshots, C230_ARefillNeedsAMajorityOfOthersAtTheWatermark) {
  Lead(replica_);
  EXPECT_FALSE(MayRefill(2)) << "the leader knows no watermark";
  replica_.Fetch(2, 7, 5);
  replica_.Fetch(3, 6, 3);
  EXPECT_FALSE(MayRefill(2));
  replica_.Fetch(3, 7, 5);
  EXPECT_TRUE(MayRefill(2));
  EXPECT_FALSE(MayRefill(3)) << "node 2 has given up its log";
  FetchAs(Refill::kRefilling, 2, 7, 5);
  EXPECT_FALSE(MayRefill(3));
  EXPECT_TRUE(MayRefill(3, Refill::kDemanding));
}

}  // namespace

}  // namespace quorum::conformance
