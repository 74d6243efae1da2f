// Age alone never stops a partition: early compactions, the memory of points, and the work of a
// start.

#include <cstdint>

#include "gtest/gtest.h"
#include "tests/conformance/start_fixture.h"

namespace quorum::shard {

namespace {

class OldAge : public StartFixture {
 protected:
  void BeginWithDefaultSegments() {
    policy_.segment_bytes = CleanupPolicy().segment_bytes;
    config_.snapshots.early_fold_bytes_min = kSegmentBytes;
    Begin(Kind::kCompact);
  }

  void CompactEarly(int32_t node) {
    ASSERT_TRUE(cluster_->shard(node).Post(DiskRoomCall{DiskRoom::kPlenty, true}));
  }

  // A new producer and a point for each turn.
  void WriteAsProducers(int turns) {
    for (int turn = 0; turn < turns; ++turn) {
      AppendCall call = AppendOf("stamped", "value");
      call.draft.producer = Bind();
      Append(call);
      Fill(8);
    }
    Wait(kMinute);
  }
};

TEST_F(OldAge, ALeaderCompactsEarlyWhenItsLogsExceedTheHeadroom) {
  BeginWithDefaultSegments();
  Fill(60);
  Wait(kMinute);
  ASSERT_EQ(Start(1), Offset(0));
  CompactEarly(1);
  EXPECT_TRUE(Until([&] { return Start(1) >= Offset(60); }));
  for (const int32_t node : {2, 3}) ExpectInStep(node);
}

TEST_F(OldAge, AnEarlyCompactionKeepsNoLogForReaders) {
  BeginWithDefaultSegments();
  Fill(60);
  CompactEarly(1);
  EXPECT_TRUE(Until([&] { return Start(1) >= Offset(60); }, 5 * kSecond));
}

TEST_F(OldAge, ALeaderCompactsEarlyForAFollowerWithLittleRoom) {
  BeginWithDefaultSegments();
  Fill(60);
  cluster_->SetDiskRoom(3, DiskRoom::kLow);
  EXPECT_TRUE(Until([&] { return Start(3) >= Offset(60); }));
  ExpectInStep(3);
}

TEST_F(OldAge, ALogThatCannotHaveKilledAQuarterOfItsImageIsNotCompactedAgain) {
  BeginWithDefaultSegments();
  Fill(60);
  CompactEarly(1);
  ASSERT_TRUE(Until([&] { return Start(1) >= Offset(60); }));
  const Offset start = Start(1);
  Fill(2);
  Wait(kMinute);
  EXPECT_EQ(Start(1), start);
}

TEST_F(OldAge, StoredPointsHoldNoProducersButAStartDoes) {
  Begin(Kind::kDelete);
  WriteAsProducers(5);
  const Offset middle = Put("a", "kept");
  WriteAsProducers(2);
  Restart(3);
  for (const storage::RecoveredReplica& replica : cluster_->recovered(3).replicas) {
    ASSERT_GE(replica.points.size(), 5u);
    for (const SharedPoint& point : replica.points) EXPECT_TRUE(point->producers.empty());
  }
  ASSERT_TRUE(Trim(middle).adopted);
  for (const int32_t node : {1, 2, 3}) {
    ExpectInStep(node);
    ASSERT_TRUE(Until([&] { return Start(node) > Offset(30); }));
    EXPECT_EQ(cluster_->shard(node).FindStart(kLog)->state->producers.size(), 1u) << node;
  }
}

TEST_F(OldAge, ATrimWaitsUntilItsPointIsReadFromTheDisk) {
  Begin(Kind::kDelete);
  WriteAsProducers(3);
  cluster_->HoldReads(3, true);
  ASSERT_TRUE(Trim(Put("a", "kept")).adopted);
  Wait(kMinute);
  EXPECT_EQ(Start(3), Offset(0));
  cluster_->HoldReads(3, false);
  ExpectInStep(3);
}

TEST_F(OldAge, AnIdleReplicaGetsTheSumOfItsVoterRows) {
  Begin(Kind::kNone);
  Fill(3);
  Wait(kMinute);
  Restart(3);
  EXPECT_TRUE(cluster_->recovered(3).replicas.back().has_voter_row_sum);
}

}  // namespace

}  // namespace quorum::shard
