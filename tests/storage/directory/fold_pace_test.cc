#include "storage/directory/fold_pace.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace quorum::storage {
namespace {

constexpr uint64_t kMiB = uint64_t{1} << 20;

class FoldPaceTest : public testing::Test, private Clock {
 protected:
  MonoTime Now() const override { return now_; }
  int64_t WallTimeMs() const override { return 0; }

  MonoTime now_;
  FoldPace pace_{*this};
};

TEST_F(FoldPaceTest, ABurstLeavesHalfOfTheHeadroomInEachPeriod) {
  uint64_t headroom = 160 * kMiB;
  pace_.SetHeadroom(headroom, /*low=*/false);
  for (const uint64_t left : {80 * kMiB, 40 * kMiB}) {
    while (pace_.TryGrow(5 * kMiB)) pace_.SetHeadroom(headroom -= 5 * kMiB, /*low=*/false);
    EXPECT_EQ(headroom, left);
    now_ += FoldPace::kPeriod;
  }
}

TEST_F(FoldPaceTest, LessHeadroomNeverAllowsMoreAboveTheMark) {
  int before = 1'000;
  for (const uint64_t headroom : {50 * kMiB, 10 * kMiB, kMiB, uint64_t{1}, uint64_t{0}}) {
    pace_.SetHeadroom(headroom, /*low=*/false);
    int folds = 0;
    while (folds < 1'000 && pace_.TryGrow(kMiB / 16)) ++folds;
    EXPECT_LE(folds, before) << headroom;
    EXPECT_GT(folds, 50) << "small folds go on at " << headroom;
    before = folds;
    now_ += FoldPace::kPeriod;
  }
}

TEST_F(FoldPaceTest, NoFoldWaitsForever) {
  pace_.SetHeadroom(10 * kMiB, /*low=*/false);
  EXPECT_TRUE(pace_.TryGrow(100 * kMiB)) << "it is the first one";
  EXPECT_FALSE(pace_.TryGrow(100 * kMiB));
  pace_.Stop();
  pace_.Grow(100 * kMiB);
  pace_.SetHeadroom(0, /*low=*/true);
  EXPECT_TRUE(pace_.TryGrow(100 * kMiB)) << "a full disk needs it";
}

}  // namespace
}  // namespace quorum::storage
