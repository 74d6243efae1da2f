// Group N of the conformance list: how voter sets get into a log, and when they are in force
// (docs/internals/protocol.md, "Control records", "The first records of an epoch";
// docs/internals/voters.md). The points of other groups that need a change of the voters are here
// too.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <vector>

#include "base/cluster/voter_set.h"
#include "base/ids.h"
#include "base/log/control_record.h"
#include "service/raft/effect.h"
#include "service/raft/messages.h"
#include "service/raft/trace.h"
#include "tests/conformance/replica_harness.h"

namespace quorum::conformance {
namespace {

using raft::RoleKind;
using testing::ElementsAre;
using testing::IsEmpty;
using testing::SizeIs;

TEST(ConformanceVoterSets, C127_FirstLeaderWritesTheSetWithItsLeaderChange) {
  ReplicaHarness replica;
  replica.Voters(3);
  replica.BecomeLeader(Epoch(1));
  const auto batches = replica.Effects<raft::AppendControlBatch>();
  ASSERT_THAT(batches, SizeIs(1));
  ASSERT_THAT(batches[0].records, SizeIs(2));
  EXPECT_TRUE(std::holds_alternative<LeaderChange>(batches[0].records[0]));
  EXPECT_EQ(std::get<VotersRecord>(batches[0].records[1]).voters, VoterSetOf(3));
  ASSERT_TRUE(batches[0].voters.has_value());
  EXPECT_EQ(batches[0].voters->first, Offset(1));
  EXPECT_EQ(batches[0].voters->second, VoterSetOf(3));
  EXPECT_EQ(replica.log_end(), Offset(2));
}

TEST(ConformanceVoterSets, C127_NextLeaderDoesNotWriteItAgain) {
  ReplicaHarness replica;
  replica.Voters(3);
  replica.FollowAndFetch(2, Epoch(1));
  raft::FetchedBatches first_batch = BatchesFrom(0, {{1, 2}});
  first_batch.batches[0].voters = VoterSetOf(3);
  replica.AnswerFetch(first_batch);
  replica.BecomeLeader(Epoch(2));
  const auto batches = replica.Effects<raft::AppendControlBatch>();
  ASSERT_THAT(batches, SizeIs(1));
  EXPECT_EQ(batches[0].base_offset, Offset(2));
  ASSERT_THAT(batches[0].records, SizeIs(1));
  EXPECT_TRUE(std::holds_alternative<LeaderChange>(batches[0].records[0]));
  EXPECT_FALSE(batches[0].voters.has_value());
}

// The set was truncated together with its batch, so the next leader writes it again.
TEST(ConformanceVoterSets, C127_TruncatedSetIsWrittenAgain) {
  ReplicaHarness replica;
  replica.Voters(3);
  replica.BecomeLeader(Epoch(1));
  replica.FollowAndFetch(2, Epoch(2));
  replica.AnswerFetch(raft::FetchedDivergence{End(0, 0)});
  ASSERT_EQ(replica.log_end(), Offset(0));
  EXPECT_EQ(replica.replica().voters().Latest(), VoterSetOf(3));
  replica.Forget();
  replica.BecomeLeader(Epoch(3));
  const auto batches = replica.Effects<raft::AppendControlBatch>();
  ASSERT_THAT(batches, SizeIs(1));
  EXPECT_THAT(batches[0].records, SizeIs(2));
}

// A replica that is not in the first voter set becomes a voter when it reads a newer set.
TEST(ConformanceVoterSets, C135_LatestSetInTheLogIsInForceCommittedOrNot) {
  ReplicaHarness blank;
  blank.Start();
  blank.Step(raft::DiscoveryPeers{{Key(2)}});
  blank.FollowAndFetch(2, Epoch(1));
  EXPECT_FALSE(blank.replica().is_voter());
  raft::FetchedBatches first_batch = BatchesFrom(0, {{1, 2}});
  first_batch.batches[0].voters = VoterSetOf(3);
  blank.AnswerFetch(first_batch);
  EXPECT_EQ(blank.high_watermark(), std::nullopt);
  EXPECT_TRUE(blank.replica().is_voter());
  blank.AdvanceUntil(RoleKind::kProspective, Ms(2'600));
  EXPECT_THAT(blank.Sent<raft::VoteRequest>(), SizeIs(2));
}

TEST(ConformanceVoterSets, C059_AddedVoterIsToldTheLeaderAndRemovedOneIsNot) {
  ReplicaHarness replica;
  LeadAndCommit(replica);
  ASSERT_TRUE(replica.ChangeVoters(VoterSetOf(4)));
  EXPECT_THAT(replica.SentTo<raft::BeginQuorumEpochRequest>(), ElementsAre(Key(4)));
  replica.Fetch(2, 8, 5);
  replica.Fetch(3, 8, 5);
  ASSERT_TRUE(replica.ChangeVoters(SetOf({1, 2, 4})));
  replica.Forget();
  replica.Advance(Ms(1'010));
  EXPECT_THAT(replica.SentTo<raft::BeginQuorumEpochRequest>(), ElementsAre(Key(2), Key(4)));
}

// Lets the voters fetch for five seconds, and returns the role of the leader afterwards.
RoleKind RoleAfterFetchesOf(ReplicaHarness& replica, const std::vector<int32_t>& ids) {
  for (int round = 0; round < 10; ++round) {
    for (const int32_t id : ids) replica.Fetch(id, 7, 5);
    replica.Advance(Ms(500));
    if (replica.role() != RoleKind::kLeader) break;
  }
  return replica.role();
}

TEST(ConformanceVoterSets, C073_LeaderThatBecomesTheOnlyVoterNeverResigns) {
  ReplicaHarness replica;
  LeadAndCommit(replica, 2);
  ASSERT_TRUE(replica.ChangeVoters(VoterSetOf(1)));
  EXPECT_EQ(replica.high_watermark(), Offset(8));
  EXPECT_EQ(RoleAfterFetchesOf(replica, {}), RoleKind::kLeader);
}

TEST(ConformanceVoterSets, C074_AddedVoterRaisesTheNumberThatMustFetch) {
  ReplicaHarness replica;
  LeadAndCommit(replica);
  ASSERT_EQ(RoleAfterFetchesOf(replica, {2}), RoleKind::kLeader);
  ASSERT_TRUE(replica.ChangeVoters(VoterSetOf(4)));
  ASSERT_EQ(RoleAfterFetchesOf(replica, {2, 4}), RoleKind::kLeader);
  EXPECT_EQ(RoleAfterFetchesOf(replica, {2}), RoleKind::kResigned);
}

TEST(ConformanceVoterSets, C074_RemovedVoterNoLongerKeepsItsLeader) {
  ReplicaHarness replica;
  LeadAndCommit(replica);
  ASSERT_TRUE(replica.ChangeVoters(VoterSetOf(2)));
  EXPECT_EQ(RoleAfterFetchesOf(replica, {3}), RoleKind::kResigned);
}

// The timer of check-quorum has not run while the leader was alone.
TEST(ConformanceVoterSets, C074_SoleVoterKeepsLeadingWhenItAddsAnother) {
  ReplicaHarness replica;
  LeadAndCommit(replica, 1);
  replica.Advance(Ms(60'000));
  replica.Fetch(2, 7, 5);
  ASSERT_TRUE(replica.ChangeVoters(VoterSetOf(2)));
  replica.Advance(Ms(2'900));
  EXPECT_EQ(replica.role(), RoleKind::kLeader);
  replica.Advance(Ms(200));
  EXPECT_EQ(replica.role(), RoleKind::kResigned);
}

TEST(ConformanceVoterSets, C091_AdditionStopsTheWatermarkAndNeverLowersIt) {
  ReplicaHarness replica;
  Lead(replica);
  replica.Fetch(2, 7, 5);
  const raft::Token append = replica.Append(2);
  ASSERT_TRUE(replica.ChangeVoters(VoterSetOf(4)));
  replica.Fetch(4, 0, 0);
  replica.Fetch(2, 10, 5);
  EXPECT_EQ(replica.high_watermark(), Offset(7));
  EXPECT_EQ(replica.OutcomeOf(append), AppendOutcome::kPending);
  replica.Fetch(4, 9, 5);
  EXPECT_EQ(replica.OutcomeOf(append), AppendOutcome::kCommitted);
}

TEST(ConformanceVoterSets, C091_RemovalOfASlowVoterRaisesTheWatermarkAtOnce) {
  ReplicaHarness replica;
  LeadAndCommit(replica, 4);
  const raft::Token append = replica.Append(2);
  replica.Fetch(2, 9, 5);
  ASSERT_EQ(replica.high_watermark(), Offset(7));
  replica.HoldWrites();
  ASSERT_TRUE(replica.ChangeVoters(VoterSetOf(3)));
  EXPECT_EQ(replica.high_watermark(), Offset(9));
  EXPECT_EQ(replica.OutcomeOf(append), AppendOutcome::kCommitted);
}

TEST(ConformanceVoterSets, C128_AdditionIsCommittedByAMajorityOfTheNewSet) {
  ReplicaHarness replica;
  LeadAndCommit(replica);
  const VoterSet next = VoterSetOf(4).WithPlanVersion(Offset(12));
  ASSERT_TRUE(replica.ChangeVoters(next));
  const auto batches = replica.Effects<raft::AppendControlBatch>();
  ASSERT_THAT(batches, SizeIs(1));
  EXPECT_TRUE(batches[0].records == std::vector<ControlRecord>{VotersRecord{next}});
  replica.Fetch(2, 8, 5);
  EXPECT_EQ(replica.high_watermark(), Offset(7)) << "two are a majority of the old set only";
  replica.Fetch(4, 8, 5);
  EXPECT_EQ(replica.high_watermark(), Offset(8));
}

TEST(ConformanceVoterSets, C129_ReplicaThatDoesNotLeadChangesNothing) {
  ReplicaHarness follower;
  Follow(follower);
  EXPECT_FALSE(follower.ChangeVoters(VoterSetOf(4)));
  ReplicaHarness damaged;
  LeadAndCommit(damaged);
  damaged.Step(raft::Damaged{"a read has failed"});
  EXPECT_FALSE(damaged.ChangeVoters(VoterSetOf(4)));
}

TEST(ConformanceVoterSets, C130_SlowChangeStaysInTheLogAndBlocksTheNextOne) {
  ReplicaHarness replica;
  LeadAndCommit(replica);
  ASSERT_TRUE(replica.ChangeVoters(VoterSetOf(4)));
  ASSERT_EQ(RoleAfterFetchesOf(replica, {2, 3}), RoleKind::kLeader);
  EXPECT_EQ(replica.voters(), VoterSetOf(4));
  EXPECT_FALSE(replica.ChangeVoters(VoterSetOf(3)));
  replica.Fetch(2, 8, 5);
  replica.Fetch(3, 8, 5);
  EXPECT_TRUE(replica.ChangeVoters(VoterSetOf(3)));
}

TEST(ConformanceVoterSets, C131_RemovedFollowerNoLongerCountsForTheWatermark) {
  ReplicaHarness replica;
  LeadAndCommit(replica);
  replica.Append(2);
  ASSERT_TRUE(replica.ChangeVoters(VoterSetOf(2)));
  replica.Fetch(3, 9, 5);
  EXPECT_EQ(replica.high_watermark(), Offset(7));
  replica.Fetch(2, 10, 5);
  EXPECT_EQ(replica.high_watermark(), Offset(10));
}

TEST(ConformanceVoterSets, C131_RemovedVoterNeverCampaignsAndIsNotAsked) {
  ReplicaHarness removed;
  Follow(removed);
  removed.AnswerFetch(VotersAt(6, 5, SetOf({2, 3})), 7);
  removed.Advance(Ms(20'000));
  removed.Restart();
  removed.Advance(Ms(20'000));
  EXPECT_THAT(removed.Sent<raft::VoteRequest>(), IsEmpty());

  ReplicaHarness staying;
  Follow(staying);
  staying.AnswerFetch(VotersAt(6, 5, VoterSetOf(2)));
  staying.BecomeProspective();
  EXPECT_THAT(staying.SentTo<raft::VoteRequest>(), ElementsAre(Key(2)));
}

TEST(ConformanceVoterSets, C132_NextLeaderCommitsTheChangeThatItsLogHolds) {
  ReplicaHarness replica;
  Follow(replica);
  replica.AnswerFetch(VotersAt(6, 5, VoterSetOf(4)), 6);
  replica.BecomeCandidate();
  replica.Grant(3);
  EXPECT_EQ(replica.role(), RoleKind::kCandidate) << "the new set needs three votes";
  replica.Grant(4);
  ASSERT_EQ(replica.role(), RoleKind::kLeader);
  replica.Fetch(3, 8, 6);
  EXPECT_FALSE(replica.ChangeVoters(SetOf({1, 3, 4})));
  replica.Fetch(4, 8, 6);
  EXPECT_TRUE(replica.ChangeVoters(SetOf({1, 3, 4})));
}

TEST(ConformanceVoterSets, C135_TruncationBringsTheEarlierSetBack) {
  ReplicaHarness replica;
  LeadAndCommit(replica);
  ASSERT_TRUE(replica.ChangeVoters(VoterSetOf(4).WithPlanVersion(Offset(12))));
  replica.Restart();
  EXPECT_THAT(replica.voters(), SizeIs(4));
  replica.Follow(2, Epoch(6));
  replica.AnswerFetch(raft::FetchedDivergence{End(7, 5)});
  EXPECT_EQ(replica.voters(), VoterSetOf(3));
  replica.Forget();
  replica.BecomeProspective();
  EXPECT_THAT(replica.SentTo<raft::VoteRequest>(), ElementsAre(Key(2), Key(3)));
}

TEST(ConformanceVoterSets, C135_ReplicaWhoseAdditionIsTruncatedNoLongerCampaigns) {
  ReplicaHarness replica(1, Key(4));
  Follow(replica);
  replica.AnswerFetch(VotersAt(6, 5, VoterSetOf(4)));
  ASSERT_TRUE(replica.replica().is_voter());
  replica.Follow(3, Epoch(6));
  replica.AnswerFetch(raft::FetchedDivergence{End(6, 3)});
  replica.Advance(Ms(20'000));
  EXPECT_FALSE(replica.replica().is_voter());
  EXPECT_THAT(replica.Sent<raft::VoteRequest>(), IsEmpty());
}

TEST(ConformanceVoterSets, C136_RemovedVoterReadsItsRemovalOnceItIsCommitted) {
  ReplicaHarness replica;
  LeadAndCommit(replica);
  ASSERT_TRUE(replica.ChangeVoters(VoterSetOf(2)));
  const raft::Token fetch = replica.Fetch(3, 7, 5).token;
  EXPECT_TRUE(replica.ResultOf(fetch).parked);
  replica.Fetch(2, 8, 5);
  EXPECT_TRUE(replica.ResultOf(fetch).HasRecords());
}

TEST(ConformanceVoterSets, C136_AddedVoterVotesBeforeItHasReadItsAddition) {
  ReplicaHarness replica(1, Key(4));
  Follow(replica);
  EXPECT_TRUE(replica.RequestVote(3, Epoch(6), End(7, 5)).granted);
  replica.Restart();
  EXPECT_FALSE(replica.RequestVote(2, Epoch(6), End(7, 5)).granted);
  replica.Follow(3, Epoch(6));
  EXPECT_EQ(replica.Sent<raft::FetchRequest>().back().to, Key(3));
}

}  // namespace
}  // namespace quorum::conformance
