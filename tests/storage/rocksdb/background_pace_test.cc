// Background writes pause under a light load, and flushes also under a heavy one.

#include "storage/rocksdb/background_pace.h"

#include <gtest/gtest.h>
#include <rocksdb/system_clock.h>

#include <cstdint>
#include <memory>

namespace quorum::storage {
namespace {

// Time passes only in pauses.
class PausingClock : public rocksdb::SystemClockWrapper {
 public:
  PausingClock() : rocksdb::SystemClockWrapper(rocksdb::SystemClock::Default()) {}

  const char* Name() const override { return "PausingClock"; }
  uint64_t NowNanos() override { return nanos_; }
  void SleepForMicroseconds(int micros) override {
    nanos_ += uint64_t{1'000} * static_cast<uint64_t>(micros);
  }

 private:
  uint64_t nanos_ = 0;
};

class BackgroundPaceTest : public testing::Test {
 protected:
  // The microseconds for which a piece is delayed.
  uint64_t Pause(rocksdb::Env::IOPriority priority = rocksdb::Env::IO_LOW) {
    const uint64_t before = clock_->NowNanos();
    pace_.Request(BackgroundPace::kPieceBytes, priority);
    return (clock_->NowNanos() - before) / 1'000;
  }
  // Writes 32 MiB/s, and lets a flush begin.
  void LoadHeavily(int sync_micros, uint64_t room = BackgroundPace::kRoomBytesMin) {
    pace_.SetHeadroom(room);
    pace_.NoteWrite(8 << 20);
    clock_->SleepForMicroseconds(sync_micros);
    pace_.NoteSynced();
    EXPECT_EQ(Pause(rocksdb::Env::IO_HIGH), 0u);
  }
  void NextWindow() { clock_->SleepForMicroseconds(BackgroundPace::kWindowMicros); }

  std::shared_ptr<PausingClock> clock_ = std::make_shared<PausingClock>();
  BackgroundPace pace_{clock_};
};

TEST_F(BackgroundPaceTest, PiecesPauseUntilTheSmallWritesEnd) {
  EXPECT_EQ(Pause(), 0u);
  pace_.NoteWrite(300);
  EXPECT_EQ(Pause(), 7'812u);
  NextWindow();
  EXPECT_EQ(Pause(rocksdb::Env::IO_HIGH), 7'812u);
  NextWindow();
  EXPECT_EQ(Pause(), 0u);
}

TEST_F(BackgroundPaceTest, AHeavyLoadEndsThePausesOfCompactionsAtOnce) {
  pace_.NoteWrite(BackgroundPace::kHeavyBytes - 1);
  EXPECT_GT(Pause(), 0u);
  pace_.NoteWrite(1);
  EXPECT_EQ(Pause(), 0u);
  NextWindow();
  pace_.NoteWrite(300);
  EXPECT_EQ(Pause(), 0u);
  NextWindow();
  EXPECT_GT(Pause(), 0u);
}

TEST_F(BackgroundPaceTest, UnderAHeavyLoadAFlushRunsAtTwiceItsRate) {
  LoadHeavily(1'000);
  EXPECT_EQ(Pause(rocksdb::Env::IO_HIGH), 1'953u);
  clock_->SleepForMicroseconds(1'500);
  EXPECT_EQ(Pause(rocksdb::Env::IO_HIGH), 453u) << "the time of the write counts";
  EXPECT_EQ(Pause(rocksdb::Env::IO_LOW), 0u);
  EXPECT_EQ(Pause(rocksdb::Env::IO_USER), 0u);
}

TEST_F(BackgroundPaceTest, AFlushRunsFreeOnceTheDiskIsSlow) {
  LoadHeavily(1'000);
  NextWindow();
  NextWindow();
  LoadHeavily(BackgroundPace::kSlowSyncMicros);
  EXPECT_EQ(Pause(rocksdb::Env::IO_HIGH), 0u);
}

TEST_F(BackgroundPaceTest, AFlushRunsFreeOnANearlyFullDisk) {
  LoadHeavily(1'000, BackgroundPace::kRoomBytesMin - 1);
  EXPECT_EQ(Pause(rocksdb::Env::IO_HIGH), 0u);
}

TEST_F(BackgroundPaceTest, AJobThatWritesWaitForDoesNotPause) {
  pace_.NoteWrite(300);
  EXPECT_EQ(Pause(rocksdb::Env::IO_USER), 0u);
}

}  // namespace
}  // namespace quorum::storage
