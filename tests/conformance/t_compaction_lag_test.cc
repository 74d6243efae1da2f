// max.compaction.lag.ms on whole shards: a deleted value leaves every log and image in time.

#include <cstdint>
#include <optional>
#include <vector>

#include "gtest/gtest.h"
#include "tests/conformance/start_fixture.h"

namespace quorum::shard {

namespace {

class CompactionLag : public StartFixture {
 protected:
  static constexpr Duration kLag = 160 * kSecond;

  CompactionLag() {
    policy_.segment_bytes = CleanupPolicy().segment_bytes;
    policy_.compaction_lag_ms = kLag / Ms(1);
  }

  // Returns the offset of the tombstone.
  Offset PutAndDelete() {
    Put("kept", "value");
    Put("doomed", "secret");
    return Put("doomed", std::nullopt);
  }

  void ExpectFoldedAbove(Offset tombstone) {
    for (const int32_t node : {1, 2, 3}) {
      EXPECT_GT(Start(node), tombstone) << node;
      EXPECT_TRUE(Images(node).Held(kLog) == std::vector<ImageId>{Image(node)}) << node;
    }
  }
};

TEST_F(CompactionLag, AnIdlePartitionFoldsOnceAfterHalfOfTheLag) {
  Begin(Kind::kCompact);
  for (int turn = 0; turn < 2; ++turn) {
    const Offset idle_end = End(1);
    Wait(2 * kLag);
    EXPECT_EQ(End(1), idle_end);
    const Offset tombstone = PutAndDelete();
    Wait(kLag / 2 - 5 * kSecond);
    EXPECT_EQ(End(1), tombstone + 1);
    Wait(10 * kSecond);
    ExpectFoldedAbove(tombstone);
    ExpectInStep(3);
  }
}

TEST_F(CompactionLag, RestartsAndNewLeadersDoNotMoveTheDeadline) {
  Begin(Kind::kCompact);
  const Offset tombstone = PutAndDelete();
  Wait(kLag / 8);
  HandOver(2);
  Wait(kLag / 8);
  for (const int32_t node : {1, 2, 3}) Restart(node);
  Wait(kLag / 8);
  EXPECT_EQ(Start(Leader()), Offset(0));
  Wait(kLag / 8 + 5 * kSecond);
  ExpectFoldedAbove(tombstone);
}

TEST_F(CompactionLag, ANewSettingCoversOldRecords) {
  policy_.compaction_lag_ms.reset();
  Begin(Kind::kCompact);
  const Offset tombstone = PutAndDelete();
  Wait(kLag);
  EXPECT_EQ(Start(1), Offset(0));
  policy_.compaction_lag_ms = kLag / Ms(1);
  TellSettings();
  Wait(5 * kSecond);
  ExpectFoldedAbove(tombstone);
}

TEST_F(CompactionLag, AReaderCannotKeepAnOldImage) {
  Begin(Kind::kCompact);
  Put("doomed", "secret");
  ASSERT_TRUE(Until([&] { return Image(1).IsStored(); }, kLag));
  const ImageId old = Image(1);
  const Offset tombstone = Put("doomed", std::nullopt);
  const auto read_for = [&](Duration time) {
    for (; time > Duration::zero(); time -= kSecond) {
      ReadImage(1, old);
      Wait(kSecond);
    }
    return ReadImage(1, old).error;
  };
  EXPECT_EQ(read_for(kLag / 2 + kLag / 16), SnapshotError::kNone);
  EXPECT_EQ(read_for(kLag / 8), SnapshotError::kSnapshotNotFound);
  ExpectFoldedAbove(tombstone);
}

TEST_F(CompactionLag, ASlowFollowerCannotKeepTheLog) {
  Begin(Kind::kCompact);
  Starve(3);
  const Offset tombstone = PutAndDelete();
  Wait(kLag / 2 + kLag / 16);
  EXPECT_EQ(Start(1), Offset(0));
  Wait(kLag / 8);
  EXPECT_GT(Start(1), tombstone);
  Untap();
  ExpectInStep(3);
}

}  // namespace

}  // namespace quorum::shard
