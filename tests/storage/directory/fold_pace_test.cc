#include "storage/directory/fold_pace.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace quorum::storage {
namespace {

class FoldPaceTest : public testing::Test, private Clock {
 protected:
  MonoTime Now() const override { return now_; }
  int64_t WallTimeMs() const override { return 0; }

  MonoTime now_;
  FoldPace pace_{*this};
};

TEST_F(FoldPaceTest, ABurstLeavesHalfOfTheHeadroomInEachPeriod) {
  uint64_t headroom = 160;
  for (const uint64_t left : {80u, 40u}) {
    for (pace_.SetHeadroom(headroom); pace_.TryGrow(5);) pace_.SetHeadroom(headroom -= 5);
    EXPECT_EQ(headroom, left);
    now_ += FoldPace::kPeriod;
  }
}

TEST_F(FoldPaceTest, NoFoldWaitsForever) {
  pace_.SetHeadroom(10);
  EXPECT_TRUE(pace_.TryGrow(100)) << "it is the first one";
  EXPECT_FALSE(pace_.TryGrow(100));
  pace_.Stop();
  pace_.Grow(100);
  pace_.SetHeadroom(0);
  EXPECT_TRUE(pace_.TryGrow(100)) << "a full disk needs it";
}

}  // namespace
}  // namespace quorum::storage
