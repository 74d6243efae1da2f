// Group I of the conformance list: the high watermark (docs/internals/protocol.md, "High
// watermark"). C-091 needs voter changes. C-092 cannot occur here, because every entry has a
// directory id (8.7).

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "service/raft/effect.h"
#include "service/raft/messages.h"
#include "service/raft/trace.h"
#include "tests/conformance/replica_harness.h"

namespace quorum::conformance {
namespace {

using raft::FetchRequest;
using raft::RoleKind;
using testing::IsEmpty;
using testing::SizeIs;

size_t Advances(const ReplicaHarness& replica) {
  size_t count = 0;
  for (const raft::Trace& trace : replica.Effects<raft::Trace>()) {
    if (trace.event.kind == raft::TraceKind::kHighWatermark) ++count;
  }
  return count;
}

TEST(ConformanceHighWatermark, C087_UnknownUntilAMajorityIsPastTheEpochStart) {
  ReplicaHarness one;
  one.HoldWrites();
  RecoverTwoEpochs(one, 1);
  one.Start();
  EXPECT_EQ(one.high_watermark(), std::nullopt);
  one.CompleteWrites();
  EXPECT_EQ(one.high_watermark(), Offset(7));

  for (const int voters : {2, 3}) {
    ReplicaHarness replica;
    Lead(replica, voters);
    EXPECT_EQ(replica.high_watermark(), std::nullopt);
    replica.Fetch(2, 6, 3);
    EXPECT_EQ(replica.high_watermark(), std::nullopt)
        << "the majority must be past the epoch start";
    EXPECT_THAT(replica.Effects<raft::CommitAdvanced>(), IsEmpty());
    replica.Fetch(2, 7, 5);
    EXPECT_EQ(replica.high_watermark(), Offset(7));
  }
}

TEST(ConformanceHighWatermark, C088_OneToFiveVoters) {
  const std::vector<int> fetchers_needed = {0, 1, 1, 2, 2};
  for (int voters = 1; voters <= 5; ++voters) {
    ReplicaHarness replica;
    Lead(replica, voters);
    for (int fetchers = 0; fetchers < voters; ++fetchers) {
      const bool known = fetchers >= fetchers_needed[static_cast<size_t>(voters) - 1];
      EXPECT_EQ(replica.high_watermark().has_value(), known) << voters << " voters";
      if (fetchers + 2 <= voters) replica.Fetch(fetchers + 2, 7, 5);
    }
  }
}

TEST(ConformanceHighWatermark, C088_TheSameInputTwiceReportsOneAdvance) {
  ReplicaHarness replica;
  Lead(replica, 3);
  replica.Fetch(2, 7, 5);
  replica.Fetch(2, 7, 5);
  replica.Fetch(3, 7, 5);
  EXPECT_EQ(Advances(replica), 1u);
  EXPECT_THAT(replica.Effects<raft::CommitAdvanced>(), SizeIs(1));
}

// Unlike in Kafka (8.7), a lower offset of the same process is an old request that arrives late.
TEST(ConformanceHighWatermark, C089_ALowerFetchOfTheSameLifeIsIgnored) {
  ReplicaHarness replica;
  Lead(replica, 3);
  replica.Append(3);
  replica.Fetch(2, 10, 5);
  ASSERT_EQ(replica.high_watermark(), Offset(10));
  EXPECT_TRUE(replica.Fetch(2, 7, 5).HasRecords());
  EXPECT_EQ(replica.high_watermark(), Offset(10));
  replica.Append(1);
  replica.Fetch(2, 11, 5);
  EXPECT_EQ(replica.high_watermark(), Offset(11));
}

// A lower offset of a newer process means that the replica has lost records (8.7). It is served and
// shown, but no longer counts.
TEST(ConformanceHighWatermark, C089_ALowerFetchOfANewerLifeIsServedAndNotCounted) {
  ReplicaHarness replica;
  Lead(replica, 3);
  replica.Append(3);
  replica.Fetch(2, 10, 5);
  ASSERT_EQ(replica.high_watermark(), Offset(10));
  FetchRequest rolled_back = replica.MakeFetch(2, 7, 5);
  rolled_back.replica_incarnation = Incarnation(2);
  EXPECT_TRUE(replica.Fetch(rolled_back).HasRecords());
  EXPECT_EQ(replica.high_watermark(), Offset(10)) << "the watermark does not fall";
  EXPECT_EQ(replica.replica().Describe(replica.now())[1].log_end, Offset(7));
  replica.Append(1);
  rolled_back.fetch_offset = Offset(11);
  replica.Fetch(rolled_back);
  EXPECT_EQ(replica.high_watermark(), Offset(10)) << "it has lost records that it had acknowledged";
  replica.Fetch(3, 11, 5);
  EXPECT_EQ(replica.high_watermark(), Offset(11));
}

TEST(ConformanceHighWatermark, C090_NothingShortensTheLogOfALeader) {
  ReplicaHarness replica;
  RecoverTwoEpochs(replica);
  replica.Follow(2, Epoch(4));
  const raft::Correlation asked = replica.Sent<FetchRequest>().back().correlation;
  replica.BecomeLeader(Epoch(5));
  raft::FetchResponse late;
  late.header = replica.HeaderNow();
  late.payload = raft::FetchedDivergence{End(2, 1)};
  replica.Step(raft::FetchResponded{asked, late});
  EXPECT_EQ(replica.log_end(), Offset(7));
  EXPECT_EQ(replica.role(), RoleKind::kLeader);
}

TEST(ConformanceHighWatermark, C093_AFollowersWatermarkIsTheLeadersUpToItsLogEnd) {
  ReplicaHarness replica;
  Follow(replica);
  replica.AnswerFetch(raft::FetchedNothing{});
  EXPECT_EQ(replica.high_watermark(), std::nullopt) << "the leader knows none";
  replica.AnswerFetch(BatchesFrom(6, {{5, 2}}), 20);
  EXPECT_EQ(replica.high_watermark(), Offset(8));
  replica.AnswerFetch(BatchesFrom(8, {{5, 4}}), 9);
  EXPECT_EQ(replica.high_watermark(), Offset(9));
  replica.AnswerFetch(raft::FetchedNothing{}, 11);
  EXPECT_EQ(replica.high_watermark(), Offset(11)) << "it may rise on an empty answer";
  replica.Forget();
  replica.AnswerFetch(raft::FetchedNothing{}, 11);
  EXPECT_EQ(Advances(replica), 0u);
  replica.AnswerFetch(raft::FetchedNothing{});
  EXPECT_EQ(replica.high_watermark(), Offset(11)) << "an unknown one is ignored";
}

// This is fatal in Kafka (8.7). Here an answer that cannot be right never stops its reader.
TEST(ConformanceHighWatermark, C093_AWatermarkBelowTheFollowersOwnIsIgnored) {
  ReplicaHarness replica;
  Follow(replica);
  replica.AnswerFetch(BatchesFrom(6, {{5, 4}}), 9);
  replica.AnswerFetch(raft::FetchedNothing{}, 8);
  EXPECT_FALSE(replica.quarantined());
  EXPECT_EQ(replica.high_watermark(), Offset(9));
  replica.AnswerFetch(raft::FetchedNothing{}, 10);
  EXPECT_EQ(replica.high_watermark(), Offset(10));
}

TEST(ConformanceHighWatermark, C093_ReadersSeeWhatIsCommittedAndSyncedHere) {
  ReplicaHarness replica;
  Follow(replica);
  replica.HoldWrites();
  replica.AnswerFetch(BatchesFrom(6, {{5, 4}}), 9);
  EXPECT_EQ(replica.high_watermark(), Offset(9));
  EXPECT_EQ(replica.replica().exposed(), Offset(6));
  replica.CompleteWrites();
  EXPECT_EQ(replica.replica().exposed(), Offset(9));
}

TEST(ConformanceHighWatermark, C094_TheWatermarkStaysInRolesWithoutALeader) {
  ReplicaHarness replica;
  Follow(replica);
  replica.AnswerFetch(BatchesFrom(6, {{5, 4}}), 9);
  replica.AdvanceUntil(RoleKind::kProspective);
  EXPECT_EQ(replica.high_watermark(), Offset(9));
  replica.GrantAll();
  ASSERT_EQ(replica.role(), RoleKind::kCandidate);
  EXPECT_EQ(replica.high_watermark(), Offset(9));
  replica.RequestVote(3, Epoch(8), End(20, 7));
  ASSERT_EQ(replica.role(), RoleKind::kUnattached);
  EXPECT_EQ(replica.high_watermark(), Offset(9));
  replica.Follow(3, Epoch(8));
  EXPECT_EQ(replica.high_watermark(), Offset(9));
}

TEST(ConformanceHighWatermark, C094_ANewLeaderHasNoWatermark_AndNeverShowsLess) {
  ReplicaHarness replica;
  Follow(replica);
  replica.AnswerFetch(BatchesFrom(6, {{5, 4}}), 9);
  replica.BecomeLeader(Epoch(6));
  EXPECT_EQ(replica.high_watermark(), std::nullopt);
  EXPECT_EQ(replica.replica().exposed(), Offset(9)) << "readers still see the same records";
  replica.Fetch(3, 10, 5);
  EXPECT_EQ(replica.high_watermark(), std::nullopt);
  replica.Fetch(3, 11, 6);
  EXPECT_EQ(replica.high_watermark(), Offset(11));
}

// Unlike in Kafka (8.7), a restarted replica knows a lower bound of the watermark, which is stored
// from time to time.
TEST(ConformanceHighWatermark, C094_AfterARestartTheWatermarkIsTheStoredBound) {
  ReplicaHarness replica;
  Follow(replica);
  replica.AnswerFetch(BatchesFrom(6, {{5, 4}}), 9);
  replica.Restart();
  EXPECT_EQ(replica.high_watermark(), std::nullopt);
  EXPECT_EQ(replica.replica().exposed(), Offset(0));
  replica.RecoverHighWatermarkBound(8);
  replica.Restart();
  EXPECT_EQ(replica.high_watermark(), Offset(8));
  EXPECT_EQ(replica.replica().exposed(), Offset(8));
}

TEST(ConformanceHighWatermark, C095_ASoleVoterCommitsAfterItsSync) {
  ReplicaHarness replica;
  replica.Voters(1);
  replica.Start();
  ASSERT_EQ(replica.high_watermark(), Offset(2));
  replica.HoldWrites();
  const raft::Token append = replica.Append(3);
  EXPECT_EQ(replica.high_watermark(), Offset(2));
  EXPECT_EQ(replica.OutcomeOf(append), AppendOutcome::kPending);
  replica.CompleteWrites();
  EXPECT_EQ(replica.high_watermark(), Offset(5));
  EXPECT_EQ(replica.OutcomeOf(append), AppendOutcome::kCommitted);
}

// A client only waits for the watermark. Two of three voters have synced, so the leader's disk does
// not matter.
TEST(ConformanceHighWatermark, C095_AMajorityOfTheOthersCommitsWithoutTheLeadersDisk) {
  ReplicaHarness replica;
  Lead(replica, 3);
  replica.HoldWrites();
  const raft::Token append = replica.Append(3);
  replica.Fetch(2, 10, 5);
  EXPECT_EQ(replica.OutcomeOf(append), AppendOutcome::kPending) << "2 alone is no majority";
  replica.Fetch(3, 10, 5);
  EXPECT_EQ(replica.OutcomeOf(append), AppendOutcome::kCommitted);
  EXPECT_EQ(replica.high_watermark(), Offset(10));
  EXPECT_EQ(replica.replica().exposed(), Offset(7)) << "readers here wait for the disk";
  replica.CompleteWrites();
  EXPECT_EQ(replica.replica().exposed(), Offset(10));
}

// A Fetch at the log end of a leader of epoch 5 with watermark 7. Nobody reads at the fetcher's
// node.
FetchRequest PatientFetch(const ReplicaHarness& replica, int32_t from) {
  FetchRequest request = replica.MakeFetch(from, replica.log_end().value(), 5);
  request.known_high_watermark = raft::KnownHighWatermark::kKnown;
  request.high_watermark = Offset(7);
  request.watermark_may_wait = true;
  return request;
}

TEST(ConformanceHighWatermark, C226_ALeaderWithoutAWatermarkNamesTheEarlierCommittedOffset) {
  ReplicaHarness replica;
  RecoverTwoEpochs(replica);
  replica.RecoverHighWatermarkBound(5);
  replica.BecomeLeader(Epoch(5));
  const FetchResult before = replica.Fetch(2, 0, 0);
  ASSERT_TRUE(before.HasRecords());
  EXPECT_EQ(before.reply->high_watermark, std::nullopt);
  EXPECT_EQ(before.reply->committed, Offset(5));
  replica.Fetch(2, 7, 5);
  const FetchResult after = replica.Fetch(3, 0, 0);
  EXPECT_EQ(after.reply->high_watermark, Offset(7));
  EXPECT_EQ(after.reply->committed, std::nullopt) << "the watermark replaces it";
}

TEST(ConformanceHighWatermark, C226_AFollowerUsesThatOffsetUpToItsLogEnd) {
  ReplicaHarness replica;
  Follow(replica);
  const auto answer = [&](Offset committed, raft::FetchedBatches batches) {
    raft::FetchResponse response;
    response.header = replica.HeaderNow();
    response.committed = committed;
    response.payload = std::move(batches);
    replica.AnswerFetch(response);
  };
  answer(Offset(20), BatchesFrom(6, {{5, 2}}));
  EXPECT_EQ(replica.high_watermark(), Offset(8));
  answer(Offset(7), BatchesFrom(8, {{5, 2}}));
  EXPECT_EQ(replica.high_watermark(), Offset(8)) << "it may know more than its leader";
  EXPECT_FALSE(replica.quarantined());
}

TEST(ConformanceHighWatermark, C225_ANewWatermarkAloneIsSentLateToFollowersThatCanWait) {
  ReplicaHarness replica;
  Lead(replica, 3);
  replica.Fetch(2, 7, 5);
  replica.Advance(Ms(1'000));
  replica.Append(1);
  const raft::Token second = replica.Fetch(PatientFetch(replica, 2)).token;
  ASSERT_EQ(replica.high_watermark(), Offset(8));
  const raft::Token third = replica.Fetch(PatientFetch(replica, 3)).token;
  EXPECT_TRUE(replica.ResultOf(second).parked) << "its own Fetch has committed the record";
  replica.Advance(Ms(4));
  EXPECT_TRUE(replica.ResultOf(second).parked);
  EXPECT_TRUE(replica.ResultOf(third).parked);
  replica.Advance(Ms(11));
  for (const raft::Token token : {second, third}) {
    ASSERT_TRUE(replica.ResultOf(token).reply.has_value());
    EXPECT_EQ(replica.ResultOf(token).reply->high_watermark, Offset(8));
  }
  EXPECT_FALSE(replica.Fetch(PatientFetch(replica, 2)).parked) << "it has been due for a while";
}

TEST(ConformanceHighWatermark, C225_WithoutADelayTheWatermarkIsSentAtOnce) {
  ReplicaHarness replica;
  replica.config().watermark_delay = Ms(0);
  Lead(replica, 3);
  replica.Fetch(2, 7, 5);
  replica.Advance(Ms(1'000));
  replica.Append(1);
  EXPECT_FALSE(replica.Fetch(PatientFetch(replica, 2)).parked);
}

TEST(ConformanceHighWatermark, C225_TheNextRecordBringsTheWatermark) {
  ReplicaHarness replica;
  Lead(replica, 3);
  replica.Fetch(2, 7, 5);
  replica.Advance(Ms(1'000));
  replica.Append(1);
  const raft::Token fetch = replica.Fetch(PatientFetch(replica, 2)).token;
  ASSERT_TRUE(replica.ResultOf(fetch).parked);
  replica.Append(1);
  const FetchResult result = replica.ResultOf(fetch);
  EXPECT_TRUE(result.HasRecords());
  EXPECT_EQ(result.reply->high_watermark, Offset(8));
  replica.Forget();
  replica.Advance(Ms(50));
  EXPECT_THAT(replica.Effects<raft::ReplyFetch>(), IsEmpty());
}

TEST(ConformanceHighWatermark, C225_AFollowerThatWaitsForTheWatermarkGetsItAtOnce) {
  ReplicaHarness replica;
  Lead(replica, 3);
  replica.Fetch(2, 7, 5);
  replica.Append(1);
  FetchRequest reader = PatientFetch(replica, 3);
  reader.watermark_may_wait = false;
  const raft::Token waits = replica.Fetch(reader).token;
  FetchRequest knows_none = PatientFetch(replica, 9);
  knows_none.known_high_watermark = raft::KnownHighWatermark::kUnknown;
  EXPECT_FALSE(replica.Fetch(knows_none).parked);
  replica.Fetch(PatientFetch(replica, 2));
  ASSERT_EQ(replica.high_watermark(), Offset(8));
  EXPECT_FALSE(replica.ResultOf(waits).parked);
}

}  // namespace
}  // namespace quorum::conformance
