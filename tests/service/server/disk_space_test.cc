#include "service/server/health/disk_space.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <vector>

#include "tests/service/server/fake_clock.h"

namespace quorum::server {
namespace {

using shard::DiskRoom;

constexpr uint64_t kMark = 800;

class DiskSpaceMonitorTest : public testing::Test {
 protected:
  // Runs all rounds that are due within `length`.
  void Run(Duration length) {
    const MonoTime end = clock_.Now() + length;
    while (clock_.Now() < end) clock_.Advance(monitor_.Round() - clock_.Now());
  }

  FakeClock clock_;
  std::optional<storage::DiskSpace> space_ = storage::DiskSpace{10'000, 5'000};
  bool can_tell_ = true;
  uint64_t largest_fold_ = 0;
  uint64_t uncompacted_ = 0;
  uint64_t headroom_ = 0;
  bool low_ = false;
  bool compact_early_ = false;
  std::vector<DiskRoom> told_;
  DiskSpaceMonitor monitor_{&clock_,
                            kMark,
                            {[this] { return space_; },
                             [this](shard::DiskRoomCall call) {
                               if (can_tell_) told_.push_back(call.room);
                               compact_early_ = call.compact_early;
                               return can_tell_;
                             },
                             [this] { return largest_fold_; }, [this] { return uncompacted_; },
                             [this](uint64_t bytes, bool low) {
                               headroom_ = bytes;
                               low_ = low;
                             }}};
};

TEST_F(DiskSpaceMonitorTest, PlentyOfRoomIsNotReported) {
  Run(std::chrono::seconds(10));
  EXPECT_TRUE(told_.empty());
  EXPECT_EQ(monitor_.space().free, 5'000u);
  EXPECT_EQ(monitor_.space().size, 10'000u);
}

TEST_F(DiskSpaceMonitorTest, ADiskFarFromTheMarkIsMeasuredLessOften) {
  EXPECT_EQ(monitor_.Round() - clock_.Now(), std::chrono::milliseconds(200));
  space_ = storage::DiskSpace{uint64_t{20} << 30, uint64_t{9} << 30};
  EXPECT_EQ(monitor_.Round() - clock_.Now(), std::chrono::seconds(1));
  largest_fold_ = uint64_t{2} << 30;
  EXPECT_EQ(monitor_.Round() - clock_.Now(), std::chrono::milliseconds(200));
}

TEST_F(DiskSpaceMonitorTest, LackOfRoomIsReportedAtOnceAndEachSecond) {
  space_->free = 700;
  monitor_.Round();
  EXPECT_EQ(told_, std::vector<DiskRoom>{DiskRoom::kLow});
  Run(std::chrono::seconds(3));
  EXPECT_GE(told_.size(), 3u);
  EXPECT_LE(told_.size(), 5u);
  space_->free = 5'000;
  told_.clear();
  Run(std::chrono::seconds(3));
  EXPECT_EQ(told_, std::vector<DiskRoom>{DiskRoom::kPlenty});
}

TEST_F(DiskSpaceMonitorTest, LogsAboveTheHeadroomAreCompactedEarly) {
  largest_fold_ = 100;
  monitor_.Round();
  EXPECT_EQ(headroom_, 5'000 - 100 - kMark * 9 / 8);
  uncompacted_ = headroom_ / 2 + 1;
  Run(std::chrono::seconds(3));
  EXPECT_TRUE(compact_early_);
  EXPECT_GE(told_.size(), 3u);
  EXPECT_EQ(monitor_.room(), DiskRoom::kPlenty);
  uncompacted_ = headroom_ / 2;
  monitor_.Round();
  EXPECT_FALSE(compact_early_);
}

TEST_F(DiskSpaceMonitorTest, TheHeadroomEndsBeforeTheDiskIsLow) {
  for (const uint64_t free : {kMark + 1, kMark - 1}) {
    space_->free = free;
    monitor_.Round();
    EXPECT_EQ(headroom_, 0u);
    EXPECT_EQ(low_, free < kMark);
  }
  space_->free = kMark + 1;
  monitor_.Round();
  EXPECT_TRUE(low_) << "it recovers at full speed until it has headroom again";
}

TEST_F(DiskSpaceMonitorTest, FullMailboxesAreToldLater) {
  can_tell_ = false;
  space_->free = 100;
  Run(std::chrono::seconds(1));
  EXPECT_EQ(monitor_.room(), DiskRoom::kNone);
  can_tell_ = true;
  monitor_.Round();
  EXPECT_EQ(told_, std::vector<DiskRoom>{DiskRoom::kNone});
}

TEST_F(DiskSpaceMonitorTest, AFileSystemThatDoesNotAnswerChangesNothing) {
  space_->free = 700;
  monitor_.Round();
  space_.reset();
  monitor_.Round();
  EXPECT_EQ(monitor_.room(), DiskRoom::kLow);
}

TEST_F(DiskSpaceMonitorTest, TheLargestFoldRaisesTheMarkButNeverStopsReplication) {
  const auto room_with = [this](uint64_t fold) {
    largest_fold_ = fold;
    monitor_.Round();
    return monitor_.room();
  };
  EXPECT_EQ(room_with(4'200), DiskRoom::kPlenty);
  EXPECT_EQ(monitor_.low_water_mark(), 5'000u);
  EXPECT_EQ(room_with(4'201), DiskRoom::kLow);
  EXPECT_EQ(room_with(1'000'000), DiskRoom::kLow);
  EXPECT_EQ(room_with(4'150), DiskRoom::kLow) << "the way back needs an eighth of the mark more";
  EXPECT_EQ(room_with(4'000), DiskRoom::kPlenty);
}

}  // namespace
}  // namespace quorum::server
