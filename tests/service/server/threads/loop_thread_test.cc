#include "service/server/process/loop_thread.h"

#include <gtest/gtest.h>

#include <atomic>

#include "base/system_clock.h"

namespace quorum::server {
namespace {

// Much longer than anything here takes. If a call of Wake were lost, a test would wait this long.
constexpr Duration kLong = std::chrono::seconds(30);

TEST(WakerTest, ACallBeforeTheWaitIsNotLost) {
  const SystemClock clock;
  Waker waker;
  waker.Wake();
  EXPECT_TRUE(waker.WaitUntil(clock.Now() + kLong, clock));
}

TEST(WakerTest, ManyCallsWakeOnce) {
  const SystemClock clock;
  Waker waker;
  waker.Wake();
  waker.Wake();
  EXPECT_TRUE(waker.WaitUntil(clock.Now() + kLong, clock));
  EXPECT_FALSE(waker.WaitUntil(clock.Now() + std::chrono::milliseconds(1), clock));
}

TEST(WakerTest, ADeadlineInThePastReturnsAtOnce) {
  const SystemClock clock;
  Waker waker;
  EXPECT_FALSE(waker.WaitUntil(clock.Now() - kLong, clock));
}

TEST(LoopThreadTest, RoundsFollowEachOtherWhileTheyAreDue) {
  const SystemClock clock;
  Waker reached;
  std::atomic<int> rounds{0};
  LoopThread thread(&clock, [&] {
    if (++rounds == 100) reached.Wake();
    return clock.Now();
  });
  thread.Start("test");
  EXPECT_TRUE(reached.WaitUntil(clock.Now() + kLong, clock));
}

TEST(LoopThreadTest, WorkEndsTheSleep) {
  const SystemClock clock;
  Waker ran;
  LoopThread thread(&clock, [&] {
    ran.Wake();
    return kNever;
  });
  thread.Start("test");
  // The first round comes by itself. Without Wake, the later ones would be a second apart.
  for (int i = 0; i < 50; ++i) {
    ASSERT_TRUE(ran.WaitUntil(clock.Now() + kLong, clock));
    thread.Wake();
  }
}

TEST(LoopThreadTest, ARestingLoopStillShowsThatItRuns) {
  const SystemClock clock;
  Waker ran;
  LoopThread thread(&clock, [&] {
    ran.Wake();
    return kNever;
  });
  thread.Start("test");
  ASSERT_TRUE(ran.WaitUntil(clock.Now() + kLong, clock));
  const MonoTime first = thread.last_round();
  ASSERT_TRUE(ran.WaitUntil(clock.Now() + kLong, clock));
  EXPECT_GE(thread.last_round() - first, LoopThread::kRoundPeriodMax);
}

TEST(LoopThreadTest, NoRoundRunsAfterStop) {
  const SystemClock clock;
  std::atomic<int> rounds{0};
  LoopThread thread(&clock, [&] {
    ++rounds;
    return clock.Now();
  });
  thread.Start("test");
  thread.Stop();
  const int stopped_at = rounds;
  thread.Wake();
  EXPECT_EQ(rounds, stopped_at);
  thread.Stop();
}

}  // namespace
}  // namespace quorum::server
