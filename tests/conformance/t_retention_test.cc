// Group T of the conformance list on whole shards: points, the policy `delete`, and readers.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/log/producer.h"
#include "gtest/gtest.h"
#include "storage/layout/read_batches.h"
#include "tests/conformance/start_fixture.h"

namespace quorum::shard {

namespace {

constexpr Duration kYear = 365 * 24 * 60 * kMinute;

class Retention : public StartFixture {
 protected:
  void BeginBySize() {
    policy_.retention_bytes = 2 * kSegmentBytes;
    Begin(Kind::kDelete);
  }

  void BeginByTime() {
    policy_.retention_ms = 2 * kMinute / Ms(1);
    config_.snapshots.clock_age_max = 20 * kSecond;
    Begin(Kind::kDelete);
  }

  AppendResult AppendAs(const ProducerStamp& stamp) {
    AppendCall call = AppendOf("stamped", "value");
    call.draft.producer = stamp;
    return Append(call);
  }

  void ExpectRest() {
    Wait(30 * kSecond);
    (void)cluster_->TakeTraffic();
    Wait(5 * kMinute);
    const ShardCluster::Traffic traffic = cluster_->TakeTraffic();
    EXPECT_EQ(traffic.fetch_entries, 0u);
    EXPECT_EQ(traffic.syncs, 0u);
    EXPECT_EQ(traffic.snapshots, 0u);
  }
};

TEST_F(Retention, C125_AllReplicasKeepTheRetainedBytesAndLittleMore) {
  BeginBySize();
  Fill(100);
  for (const int32_t node : {1, 2, 3}) {
    ExpectInStep(node);
    size_t bytes = 0;
    for (const RecordBatch& batch : Read(node, Start(node)).batches) bytes += batch.size();
    EXPECT_GE(bytes, 2 * kSegmentBytes);
    EXPECT_LE(bytes, 4 * kSegmentBytes);
    EXPECT_EQ(Describe(node).log_bytes, bytes);
    EXPECT_EQ(Seen(node).installations, 0);
  }
}

TEST_F(Retention, TheSizeOfALogWithoutAPolicyIsExactAfterARestart) {
  Begin(Kind::kNone);
  Fill(20);
  Wait(kMinute);
  Restart(3);
  ExpectInStep(3);
  size_t bytes = 0;
  for (const RecordBatch& batch : Read(1, Offset(0)).batches) bytes += batch.size();
  EXPECT_EQ(Describe(3).log_bytes, bytes);
  EXPECT_FALSE(Describe(3).log_bytes_estimated);
}

TEST_F(Retention, TheSizeOfAnOlderLogStaysAnEstimateUntilItIsTrimmed) {
  // An older log has no point.
  policy_.segment_bytes = 1'000 * kSegmentBytes;
  Begin(Kind::kNone);
  Fill(20);
  Wait(kMinute);
  Restart(3);
  // Releases before 0.3.0 stored no size.
  ProducerSummary summary = cluster_->recovered(3).replicas.back().producers.summary;
  summary.bytes = 0;
  cluster_->disk(3).Submit(storage::WriteSet{{storage::PutProducers{kLog, summary, {}, {}}}},
                           [] {});
  Wait(kSecond);
  Restart(3);
  EXPECT_TRUE(Describe(3).log_bytes_estimated);
  Fill(20);
  Wait(kMinute);
  const std::optional<uint64_t> before = Describe(3).log_bytes;
  Restart(3);
  EXPECT_TRUE(Describe(3).log_bytes_estimated);
  EXPECT_EQ(Describe(3).log_bytes, before);
  policy_.kind = Kind::kDelete;
  policy_.retention_bytes = policy_.segment_bytes = kSegmentBytes;
  TellSettings();
  Fill(50);
  ExpectInStep(3);
  EXPECT_FALSE(Describe(3).log_bytes_estimated);
}

TEST_F(Retention, C114_BUG114_ATrimIsExactAndAReaderBelowItIsTold) {
  Begin(Kind::kDelete);
  Fill(20);
  const Offset gone = Put("a", "gone");
  const Offset kept = Put("a", "kept");
  Fill(20);
  ASSERT_TRUE(Trim(kept).adopted);
  Restart(3);
  for (const int32_t node : {1, 2, 3}) {
    ExpectInStep(node);
    EXPECT_GT(Start(node), Offset(0));
    const ReadResult below = Read(node, gone);
    EXPECT_TRUE(below.below_log_start);
    EXPECT_TRUE(below.batches.empty());
    EXPECT_EQ(below.next, kept);
    EXPECT_EQ(Read(node, kept).batches.at(0).base_offset(), kept);
  }
}

TEST_F(Retention, C166_ProducersAndConditionsSurviveTrimInstallationAndRestart) {
  Begin(Kind::kDelete);
  cluster_->Kill(3);
  const ProducerStamp fenced = Bind();
  const ProducerStamp stamp = Bind();
  const AppendResult first = AppendAs(stamp);
  HandOver(2);
  AppendCall last = AppendOf("large", std::string(kSegmentBytes, 'v'));
  const int64_t future_ms = last.draft.max_timestamp_ms = int64_t{1} << 50;
  const Offset data_end = Append(last).base_offset + 1;
  Wait(10 * kSecond);
  ASSERT_TRUE(Trim(data_end).adopted);
  ASSERT_TRUE(Until([&] { return Start(2) > data_end; }));
  Restart(3);
  ExpectInStep(3);
  ASSERT_EQ(Seen(3).installations, 1);
  AppendCall conditional = AppendOf("a", "b");
  conditional.expected_offset = data_end + -1;
  for (const int32_t node : {1, 3, 1, 3}) {
    HandOver(node);
    const AppendResult again = AppendAs(stamp);
    EXPECT_TRUE(again.duplicate);
    EXPECT_EQ(again.base_offset, first.base_offset);
    EXPECT_EQ(again.epoch, first.epoch);
    EXPECT_EQ(AppendAs(fenced).refusal, AppendRefusal::kProducerFenced);
    EXPECT_EQ(Append(conditional).refusal, AppendRefusal::kOffsetMismatch);
    EXPECT_EQ(Read(node, End(node) + -1).batches.at(0).max_timestamp_ms(), future_ms);
    Restart(node);
    ExpectInStep(node);
  }
  conditional.expected_offset = data_end;
  EXPECT_EQ(Append(conditional).outcome, AppendResult::Outcome::kCommitted);
}

TEST_F(Retention, C167_C168_ACommitOverSeveralPointsStoresTheStateAtEach) {
  Begin(Kind::kDelete);
  cluster_->Kill(3);
  for (int i = 0; i < 5; ++i) {
    AppendAs(ProducerStamp{i, 0, 0});
    Fill(7);
  }
  Restart(3);
  Wait(10 * kSecond);
  const std::vector<RecordBatch> log = Read(1, Offset(0)).batches;
  Restart(1);
  Restart(3);
  const std::vector<SharedPoint>& jumped = cluster_->recovered(3).replicas.at(0).points;
  const std::vector<SharedPoint>& stepped = cluster_->recovered(1).replicas.at(0).points;
  const auto stored = [this](int32_t node, const PointState& point) {
    return *storage::ReadStoredPoint(cluster_->disk(node).image(), kLog, point.offset()).value();
  };
  size_t points = 0;
  size_t producers = 0;
  Offset data_end;
  for (const RecordBatch& batch : log) {
    if (!batch.control()) data_end = batch.next_offset();
    if (batch.producer().has_value()) ++producers;
    if (HeaderOf(batch)->point == nullptr) continue;
    const PointState state = stored(3, *jumped.at(points));
    EXPECT_EQ(state.offset(), batch.next_offset());
    EXPECT_EQ(state.summary.data_end, data_end);
    EXPECT_EQ(state.producers.size(), producers);
    EXPECT_EQ(state.max_timestamp_ms, batch.max_timestamp_ms());
    EXPECT_TRUE(state == stored(1, *stepped.at(points++)));
  }
  EXPECT_GT(points, 3u);
}

TEST_F(Retention, C168_AReplicaThatCrashesAgainAndAgainHasTheSameStart) {
  BeginBySize();
  for (int i = 0; i < 60; ++i) {
    AppendAs(ProducerStamp{i % 3, 0, i / 3});
    Put("key", std::string(300, 'v'));
    Wait(Ms(i % 13));
    Restart(3);
    Wait(Ms(i % 5 * 300));
  }
  ExpectInStep(3);
  EXPECT_GT(Seen(3).trims, 3);
}

TEST_F(Retention, C169_BUG111_ATrimOvertakesReadsOfTheDisk) {
  config_.snapshots.patience = kSecond;
  Begin(Kind::kDelete);
  cluster_->Kill(3);
  Fill(30);
  // The restart empties the cache.
  Restart(1);
  HandOver(1);
  cluster_->HoldReads(1, true);
  Restart(3);
  const auto read = Post<ReadResult>(1, ReadOf(Offset(0)));
  Wait(2 * kSecond);
  ASSERT_TRUE(Trim(End(1)).adopted);
  ASSERT_TRUE(Until([&] { return Start(1) > Offset(0); }));
  Wait(Ms(10));
  ASSERT_FALSE(read->has_value());
  cluster_->HoldReads(1, false);
  EXPECT_TRUE(Await(read).below_log_start);
  ExpectInStep(3);
}

TEST_F(Retention, C170_APartitionWithoutAPolicyKeepsItsStart) {
  Begin(Kind::kNone);
  Fill(50);
  Wait(kMinute);
  const Offset end = End(1);
  EXPECT_EQ(Trim(Offset(10)).refusal, StartRefusal::kWrongPolicy);
  EXPECT_EQ(End(1), end);
  EXPECT_EQ(Start(1), Offset(0));
}

TEST_F(Retention, C170_BUG113_ATrimThatCannotMoveTheStartWritesNothing) {
  Begin(Kind::kDelete);
  Fill(30);
  ASSERT_TRUE(Trim(Offset(20)).adopted);
  const Offset end = End(1);
  EXPECT_EQ(Trim(end + 1).refusal, StartRefusal::kAboveWatermark);
  EXPECT_EQ(Trim(Offset(5)).image.end, Offset(20));
  EXPECT_EQ(Await(Post<StartResult>(2, TrimCall{kLog, Offset(25), kNever, {}})).error,
            raft::RaftError::kNotLeaderOrFollower);
  EXPECT_EQ(End(1), end);
}

TEST_F(Retention, C170_AnUncommittedAdoptionMovesNothing) {
  Begin(Kind::kDelete);
  Fill(30);
  cluster_->Stop(2);
  cluster_->Stop(3);
  EXPECT_EQ(Trim(Offset(20)).error, raft::RaftError::kNotLeaderOrFollower);
  EXPECT_EQ(Start(1), Offset(0));
  EXPECT_FALSE(Read(1, Offset(0)).below_log_start);
}

TEST_F(Retention, C170_TheLastRecordsExpireAndThenThePartitionRests) {
  BeginByTime();
  const Offset last = Put("a", "b");
  Wait(2 * kMinute - kSecond);
  EXPECT_FALSE(Read(1, last).below_log_start);
  ASSERT_TRUE(Until([&] { return Start(1) > last && Start(3) > last; }));
  ExpectRest();
}

TEST_F(Retention, C170_ACompactedPartitionRests) {
  policy_.segment_bytes = 1;
  Begin(Kind::kCompact);
  Put("a", "b");
  Put("a", std::nullopt);
  ExpectRest();
  EXPECT_GT(Start(1), Offset(0));
}

TEST_F(Retention, C170_APartitionThatRetainsNoBytesRests) {
  policy_.segment_bytes = 1;
  policy_.retention_bytes = 0;
  Begin(Kind::kDelete);
  const Offset last = Put("a", "b");
  ExpectRest();
  EXPECT_GT(Start(1), last);
}

TEST_F(Retention, C171_AnAbsentVoterDelaysNothingAndLoadsTheSnapshot) {
  BeginBySize();
  cluster_->Stop(3);
  Wait(10 * kSecond);
  Fill(50);
  EXPECT_GT(Start(1), Offset(30));
  Restart(3);
  ExpectInStep(3);
  EXPECT_EQ(Seen(3).installations, 1);
}

class HoldingBack : public Retention {
 protected:
  // Node 3 is alive, and lacks a record below the adopted start.
  HoldingBack() {
    config_.snapshots.patience = kMinute;
    Begin(Kind::kDelete);
    Starve(3);
    missed_ = Put("large", std::string(kSegmentBytes, 'v'));
    Wait(kSecond);
    EXPECT_TRUE(Trim(End(1)).adopted);
    Wait(20 * kSecond);
    EXPECT_LE(Start(1), missed_);
    EXPECT_TRUE(Read(1, missed_).below_log_start) << "readers see the trim at once";
  }

  Offset missed_;
};

TEST_F(HoldingBack, C171_ALiveVoterThatLagsNeedsNoSnapshot) {
  Untap();
  ExpectInStep(3, 5 * kSecond);
  EXPECT_GT(Start(1), missed_);
  EXPECT_EQ(Seen(3).installations, 0);
}

TEST_F(HoldingBack, C171_TheDelayEndsAfterSomeTime) {
  ASSERT_TRUE(Until([&] { return Start(1) > missed_; }));
}

TEST_F(HoldingBack, C171_TheDelayEndsWhenTheLogHasGrown) {
  Fill(20);
  Wait(2 * kSecond);
  EXPECT_GT(Start(1), missed_);
}

TEST_F(HoldingBack, C171_NewerAdoptionsDoNotRenewTheDelay) {
  for (int i = 0; i < 10; ++i) {
    Fill(3);
    ASSERT_TRUE(Trim(End(1)).adopted);
  }
  EXPECT_GT(Start(1), missed_);
}

class WrongClock : public Retention, public testing::WithParamInterface<int> {};
INSTANTIATE_TEST_SUITE_P(BehindAndAhead, WrongClock, testing::Values(-1, 1));

TEST_P(WrongClock, C172_TheClockOfOneLeaderDecidesNothing) {
  BeginByTime();
  const Offset first = Put("a", "b");
  Wait(30 * kSecond);
  cluster_->SetClockError(1, GetParam() * kYear);
  Fill(20);
  Wait(3 * kMinute);
  EXPECT_FALSE(Read(1, first).below_log_start);
  EXPECT_TRUE(Raises(1, Alarm::kClocksDisagree));
  const Offset young = Put("large", std::string(kSegmentBytes, 'v'));
  HandOver(2);
  Wait(2 * kMinute - kSecond);
  EXPECT_TRUE(Read(2, first).below_log_start);
  EXPECT_FALSE(Read(2, young).below_log_start);
  ASSERT_TRUE(Until([&] { return Start(2) > young; }));
  EXPECT_FALSE(Raises(1, Alarm::kClocksDisagree));
  EXPECT_FALSE(Raises(2, Alarm::kClocksDisagree));
}

TEST_F(Retention, C172_TheClockOfAnObserverDoesNotCount) {
  BeginByTime();
  Create(kObserver);
  const Offset first = Put("a", "b");
  Wait(30 * kSecond);
  for (const int32_t node : {1, kObserver}) cluster_->SetClockError(node, kYear);
  Wait(3 * kMinute);
  EXPECT_FALSE(Read(1, first).below_log_start);
}

class LogTime : public Retention {
 protected:
  LogTime() {
    Begin(Kind::kNone);
    Put("first", "value");
    began_ms_ = Describe(1).log_time_ms;
    Wait(kHour);
  }

  // Whole hours since the first record, by the timestamps of the last batch.
  int64_t Hours() {
    const int32_t leader = Leader();
    const RecordBatch last = Read(leader, End(leader) + -1).batches.at(0);
    EXPECT_EQ(last.max_timestamp_ms(), last.base_timestamp_ms());
    EXPECT_EQ(Describe(leader).log_time_ms, last.base_timestamp_ms());
    return (last.base_timestamp_ms() - began_ms_) / (kHour / Ms(1));
  }
  int64_t HoursOfNewRecord() {
    Put("key", "value");
    return Hours();
  }

  static constexpr Duration kHour = 60 * kMinute;
  int64_t began_ms_ = 0;
};

TEST_F(LogTime, C172_ALeaderThatIsAheadTakesTheTimeOfItsFollowers) {
  cluster_->SetClockError(1, kYear);
  EXPECT_EQ(HoursOfNewRecord(), 1);
  Wait(kHour);
  EXPECT_EQ(HoursOfNewRecord(), 2);
}

TEST_F(LogTime, C172_ANewLeaderThatIsAheadKnowsItBeforeTheFirstFetch) {
  cluster_->SetClockError(3, kYear);
  // One voter is enough for the election, and the answers of the other one are lost.
  cluster_->SetTap([](const LaneRequest& request, LaneResponse* response) {
    return !std::holds_alternative<VoteBatch>(request.body) || response->responder.key != Key(2);
  });
  ASSERT_TRUE(
      cluster_->shard(1).Post(ResignCall{kLog, Key(3), [](raft::RaftError, LeaderHint) {}}));
  ASSERT_TRUE(Until([&] { return Replica(3).role() == raft::RoleKind::kLeader; }));
  ASSERT_FALSE(Replica(3).is_ready_leader());
  EXPECT_EQ(Await(Post<AppendResult>(3, AppendOf("early", "value"))).outcome,
            AppendResult::Outcome::kCommitted);
  EXPECT_EQ(Hours(), 1);
}

TEST_F(LogTime, C172_AnElectionByVotersThatNameNoClockKeepsTheTime) {
  cluster_->SetClockError(3, kYear);
  cluster_->SetTap([](const LaneRequest&, LaneResponse* response) {
    response->wall_time_ms.reset();
    return true;
  });
  HandOver(3);
  Wait(Ms(100));
  EXPECT_EQ(Hours(), 0);
  EXPECT_EQ(HoursOfNewRecord(), 1);
}

TEST_F(LogTime, C172_OneFollowerDoesNotOutvoteTheLeader) {
  cluster_->SetClockError(2, -kHour);
  cluster_->SetClockError(3, kYear);
  Wait(kMinute);
  EXPECT_EQ(HoursOfNewRecord(), 1);
  cluster_->Stop(3);
  Wait(kHour);
  EXPECT_EQ(HoursOfNewRecord(), 2);
}

TEST_F(LogTime, C172_TheTimeNeverFalls) {
  EXPECT_EQ(HoursOfNewRecord(), 1);
  for (const int32_t node : {2, 3}) cluster_->SetClockError(node, -kYear);
  Wait(kMinute);
  EXPECT_EQ(HoursOfNewRecord(), 1);
}

TEST_F(Retention, SettingsThatMayBeOutOfDateDeleteNothing) {
  view_.fresh_until = At(0);
  BeginBySize();
  Fill(50);
  Wait(10 * kSecond);
  EXPECT_EQ(Image(1).end, Offset(0));
  ASSERT_TRUE(
      cluster_->shard(1).Post(CatalogViewCall{kFormatLevelMin, cluster_->now() + 5 * kSecond}));
  ASSERT_TRUE(Until([&] { return Start(1) > Offset(30); }));
}

TEST_F(Retention, C231_AllReplicasThinTheirPointsAlike) {
  config_.snapshots.points_max = 4;
  Begin(Kind::kDelete);
  for (int round = 0; round < 4; ++round) {
    cluster_->Kill(3);
    Fill(60);
    Restart(3);
    ExpectInStep(3);
    EXPECT_LE(cluster_->recovered(3).replicas.at(0).points.size(), 5u);
    const Offset before = Start(1);
    ASSERT_TRUE(Trim(End(1) + -10).adopted);
    ExpectInStep(3);
    EXPECT_GT(Start(3), before);
  }
  EXPECT_EQ(Seen(3).installations, 0);
}

// Thinning must not remove each point before it is old enough to be adopted.
TEST_F(Retention, C231_RetentionOfManySegmentsStaysNearItsLimit) {
  config_.snapshots.points_max = 16;
  policy_.retention_bytes = 60 * kSegmentBytes;
  Begin(Kind::kDelete);
  for (int i = 0; i < 300; ++i) {
    Put("large", std::string(kSegmentBytes, 'v'));
    Wait(Ms(20));
    ASSERT_LT(Describe(1).log_bytes, 90 * kSegmentBytes) << i;
  }
}

TEST_F(Retention, BUG092_AFullFollowerLearnsOfATrim) {
  Begin(Kind::kDelete);
  Fill(30);
  const Offset old_end = End(1);
  cluster_->SetDiskRoom(3, DiskRoom::kNone);
  Wait(kSecond);
  Fill(30);
  ASSERT_LT(End(3), End(1));
  ASSERT_TRUE(Trim(End(1)).adopted);
  ASSERT_TRUE(Until([&] { return Start(3) > old_end; }));
}

TEST_F(Retention, BUG092_AFullClusterCanTrim) {
  Begin(Kind::kDelete);
  Fill(30);
  for (const int32_t node : {3, 2, 1}) {
    cluster_->SetDiskRoom(node, DiskRoom::kNone);
    Wait(kSecond);
  }
  ASSERT_TRUE(Trim(Offset(25)).adopted);
  ASSERT_TRUE(Until([&] { return std::min({Start(1), Start(2), Start(3)}) > Offset(10); }));
}

TEST_F(Retention, ALocalReadSaysHowOldItMayBe) {
  Begin(Kind::kNone);
  Fill(1);
  EXPECT_EQ(Read(1, Offset(0)).as_of, Duration::zero());
  EXPECT_LT(Read(3, Offset(0)).as_of.value(), 2 * kSecond);
  Wait(kMinute);
  EXPECT_LT(Read(3, Offset(0)).as_of.value(), 12 * kSecond) << "idle sessions confirm it";
  Starve(3);
  Fill(1);
  Wait(30 * kSecond);
  EXPECT_GE(Read(3, Offset(0)).as_of.value(), 30 * kSecond);
  Restart(3);
  Wait(5 * kSecond);
  EXPECT_FALSE(Read(3, Offset(0)).as_of.has_value());
}

TEST_F(Retention, AFullFollowerDoesNotClaimToBeCurrent) {
  Begin(Kind::kNone);
  cluster_->SetDiskRoom(3, DiskRoom::kNone);
  Wait(kSecond);
  Fill(3);
  Wait(30 * kSecond);
  ASSERT_LT(End(3), End(1));
  EXPECT_GE(Read(3, Offset(0)).as_of.value(), 30 * kSecond);
  EXPECT_EQ(Read(3, Offset(0)).freshness.stall, Stall::kDiskFull);
  EXPECT_EQ(Read(2, Offset(0)).freshness.stall, Stall::kNone);
}

TEST_F(Retention, IdlenessAndElectionsAreNoStall) {
  Begin(Kind::kNone);
  Fill(1);
  const auto expect_no_stall = [this](Duration time) {
    for (Duration passed = Duration::zero(); passed < time; passed += Ms(100)) {
      Wait(Ms(100));
      for (const int32_t node : {2, 3}) ASSERT_EQ(Describe(node).freshness.stall, Stall::kNone);
    }
  };
  expect_no_stall(30 * kSecond);
  cluster_->Reset(3, 1);
  expect_no_stall(10 * kSecond);
  cluster_->Stop(1);
  expect_no_stall(10 * kSecond);
}

TEST_F(Retention, ACutOffReplicaStallsWithinSeconds) {
  Begin(Kind::kNone);
  for (const int32_t node : {3, 1}) {
    Fill(1);
    Wait(20 * kSecond);
    for (int32_t other = 1; other <= nodes_; ++other) {
      cluster_->Cut(node, other);
      cluster_->Cut(other, node);
    }
    // The successor of a leader needs two seconds for its first record.
    Wait(node == 1 ? Ms(6'000) : Ms(4'600));
    EXPECT_EQ(Describe(node).freshness.stall, Stall::kNoLeader) << "node " << node;
    cluster_->Heal();
    Wait(20 * kSecond);
    EXPECT_EQ(Describe(node).freshness.stall, Stall::kNone) << "node " << node;
  }
}

TEST_F(Retention, AFollowerThatGetsNoRecordsStalls) {
  Begin(Kind::kNone);
  Starve(3);
  Fill(2);
  Wait(5 * kSecond);
  EXPECT_EQ(Describe(3).freshness.stall, Stall::kBehind);
  Untap();
  Wait(5 * kSecond);
  EXPECT_EQ(Describe(3).freshness.stall, Stall::kNone);
}

}  // namespace

}  // namespace quorum::shard
