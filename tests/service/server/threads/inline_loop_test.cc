// WakeInline: a LoopThread lends short rounds, runs all others itself, and never runs two at a
// time.

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <thread>
#include <vector>

#include "base/turns/borrower.h"
#include "service/server/process/loop_thread.h"

namespace quorum::server {
namespace {

class SetClock : public Clock {
 public:
  MonoTime Now() const override { return MonoTime(Duration(nanos_.load())); }
  int64_t WallTimeMs() const override { return 0; }
  void Pass(Duration time) { nanos_ += time.count(); }

 private:
  std::atomic<int64_t> nanos_{0};
};

class InlineRoundTest : public testing::Test {
 protected:
  MonoTime Round() {
    EXPECT_FALSE(in_round_.exchange(true));
    clock_.Pass(round_takes_);
    ran_on_ = std::this_thread::get_id();
    done_ = posted_.load();
    in_round_ = false;
    return kNever;
  }

  // Posts work and waits for its round. Returns whether the calling thread has run it.
  bool Borrows(bool run = true) {
    const int work = ++posted_;
    {
      Borrower borrower;
      loop_.WakeInline();
      if (run) borrower.Run();
    }
    while (done_ < work) std::this_thread::yield();
    return ran_on_ == std::this_thread::get_id();
  }

  // The loop's thread may still hold the turn when its work is done.
  void StartAndBorrow() {
    loop_.Start("test");
    while (!Borrows()) std::this_thread::yield();
  }

  SetClock clock_;
  std::atomic<Duration> round_takes_{Duration::zero()};
  std::atomic<bool> in_round_{false};
  std::atomic<int> posted_{0};
  std::atomic<int> done_{0};
  std::atomic<std::thread::id> ran_on_;
  LoopThread loop_{&clock_, [this] { return Round(); }};
};

TEST_F(InlineRoundTest, ShortRoundsRunOnTheThreadThatBringsTheWork) {
  StartAndBorrow();
  for (int i = 0; i < 100; ++i) EXPECT_TRUE(Borrows());
}

TEST_F(InlineRoundTest, ABorrowerThatIsBusyWakesTheLoop) {
  StartAndBorrow();
  EXPECT_FALSE(Borrows(/*run=*/false));
}

TEST_F(InlineRoundTest, AfterALongRoundNoneIsLentForAWhile) {
  StartAndBorrow();
  round_takes_ = 2 * LoopThread::kShortRoundMax;
  EXPECT_TRUE(Borrows());
  round_takes_ = Duration::zero();
  for (int i = 0; i < 100; ++i) EXPECT_FALSE(Borrows());
  clock_.Pass(100 * LoopThread::kShortRoundMax);
  while (!Borrows()) std::this_thread::yield();
}

TEST_F(InlineRoundTest, ARoundThatIsDueIsNotLent) {
  StartAndBorrow();
  clock_.Pass(std::chrono::seconds(2));
  EXPECT_FALSE(Borrows());
}

TEST_F(InlineRoundTest, NoRoundRunsBeforeTheStartOrAfterTheStop) {
  const auto offer = [this] {
    ++posted_;
    Borrower borrower;
    loop_.WakeInline();
    borrower.Run();
  };
  offer();
  EXPECT_EQ(done_, 0);
  StartAndBorrow();
  loop_.Stop();
  offer();
  EXPECT_LT(done_, posted_);
}

TEST_F(InlineRoundTest, ManyThreadsLoseNoWorkAndTakeTurns) {
  loop_.Start("test");
  std::vector<std::thread> threads;
  threads.reserve(4);
  for (int i = 0; i < 4; ++i) {
    threads.emplace_back([this, i] {
      for (int work = 0; work < 500; ++work) Borrows(/*run=*/(work + i) % 3 != 0);
    });
  }
  for (std::thread& thread : threads) thread.join();
  EXPECT_EQ(done_, 2'000);
}

}  // namespace
}  // namespace quorum::server
