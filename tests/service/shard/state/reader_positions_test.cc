// The verdict of a replica about the position of a reader, before and after a recovery.

#include "service/shard/state/reader_positions.h"

#include <gtest/gtest.h>

#include <cstdint>

#include "base/generation.h"

namespace quorum::shard {
namespace {

constexpr int64_t kRecovered = kEpochsPerGeneration + 7;

// The base has kept the records below offset 30. Those of epoch 5 were never committed.
class ReaderPositionsTest : public ::testing::Test {
 protected:
  ExposedLog Shown() const { return ExposedLog{log_, exposed_, epoch_}; }
  PositionFate Fate(int64_t offset, int64_t epoch) const {
    return FateOf(Shown(), OffsetAndEpoch{Offset(offset), Epoch(epoch)});
  }

  raft::LogShape log_{Offset(0), Offset(40),
                      raft::LeaderEpochs({{Epoch(1), Offset(0)},
                                          {Epoch(3), Offset(10)},
                                          {Epoch(5), Offset(20)},
                                          {Epoch(kRecovered), Offset(30)}})};
  Offset exposed_ = Offset(40);
  Epoch epoch_ = Epoch(kRecovered);
};

TEST_F(ReaderPositionsTest, ReadersOfKeptRecords_GoOn) {
  EXPECT_EQ(Fate(10, 1), PositionFate::kKept);
  EXPECT_EQ(Fate(20, 3), PositionFate::kKept);
  EXPECT_EQ(Fate(30, 5), PositionFate::kKept);
  EXPECT_EQ(Fate(35, kRecovered), PositionFate::kKept);
}

TEST_F(ReaderPositionsTest, ReadersOfLostRecords_AreTold) {
  EXPECT_EQ(Fate(31, 5), PositionFate::kLost);
  EXPECT_EQ(Fate(900, 5), PositionFate::kLost) << "beyond the end of the log";
  EXPECT_EQ(Fate(21, 3), PositionFate::kLost) << "replaced by a record of a later epoch";
  EXPECT_EQ(Fate(21, 6), PositionFate::kLost) << "replaced by a record of an earlier epoch";
}

TEST_F(ReaderPositionsTest, BareOffsets_AreNotChecked) {
  EXPECT_EQ(Fate(31, 0), PositionFate::kKept);
  EXPECT_EQ(Fate(0, 6), PositionFate::kKept);
}

TEST_F(ReaderPositionsTest, WithoutARecovery_NoPositionIsRefused) {
  log_.TruncateTo(Offset(30));
  exposed_ = Offset(30);
  epoch_ = Epoch(5);
  EXPECT_EQ(Fate(21, 3), PositionFate::kKept);
  EXPECT_EQ(Fate(900, 6), PositionFate::kKept);
}

TEST_F(ReaderPositionsTest, AReplicaThatCatchesUp_DecidesNothingEarly) {
  log_.TruncateTo(Offset(15));
  exposed_ = Offset(15);
  EXPECT_EQ(Fate(15, 3), PositionFate::kKept);
  EXPECT_EQ(Fate(20, 3), PositionFate::kUndecided);
  EXPECT_EQ(Fate(12, 6), PositionFate::kUndecided);
  EXPECT_EQ(Fate(11, 1), PositionFate::kLost);
}

TEST_F(ReaderPositionsTest, AReplicaOfTheOldMajority_ServesNoReaderOfTheNewOne) {
  log_.TruncateTo(Offset(30));
  exposed_ = Offset(30);
  epoch_ = Epoch(5);
  EXPECT_EQ(Fate(25, kRecovered), PositionFate::kUndecided);
}

TEST_F(ReaderPositionsTest, ALeader_RefusesAGenerationThatItsLogNeverHad) {
  const OffsetAndEpoch position{Offset(25), Epoch(3 * kEpochsPerGeneration)};
  EXPECT_EQ(FateOf(ExposedLog{log_, exposed_, epoch_, /*leads=*/true}, position),
            PositionFate::kLost);
}

TEST_F(ReaderPositionsTest, AStartBeforeTheRecovery_StandsForKeptRecords) {
  log_.TrimTo(Offset(15));
  EXPECT_EQ(Fate(10, 1), PositionFate::kKept);
  EXPECT_EQ(Fate(12, 3), PositionFate::kKept);
  EXPECT_EQ(Fate(21, 3), PositionFate::kLost);
}

TEST_F(ReaderPositionsTest, AStartBehindTheRecovery_VouchesForNoOlderPosition) {
  log_.TrimTo(Offset(35));
  EXPECT_EQ(Fate(30, 5), PositionFate::kTrimmed);
  EXPECT_EQ(Fate(35, 5), PositionFate::kTrimmed);
  EXPECT_EQ(Fate(36, 5), PositionFate::kLost);
  EXPECT_EQ(Fate(32, kRecovered), PositionFate::kKept);
}

TEST_F(ReaderPositionsTest, EpochsForReaders_ComeFromCommittedRecords) {
  log_.TrimTo(Offset(15));
  exposed_ = Offset(25);
  EXPECT_EQ(EpochBefore(Shown(), Offset(0)), Epoch(0));
  EXPECT_EQ(EpochBefore(Shown(), Offset(5)), Epoch(3)) << "the start stands in";
  EXPECT_EQ(EpochBefore(Shown(), Offset(20)), Epoch(3));
  EXPECT_EQ(EpochBefore(Shown(), Offset(21)), Epoch(5));
  EXPECT_EQ(EpochBefore(Shown(), Offset(26)), Epoch(0));
  EXPECT_EQ(EpochOfImage(Shown(), ImageId{ImageKind::kFold, Offset(21)}), Epoch(5));
  EXPECT_EQ(EpochOfImage(Shown(), ImageId{ImageKind::kFold, Offset(50)}), epoch_);
}

}  // namespace
}  // namespace quorum::shard
