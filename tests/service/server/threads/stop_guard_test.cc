#include "service/server/process/stop_guard.h"

#include <gtest/gtest.h>

#include <atomic>

#include "base/system_clock.h"

namespace quorum::server {
namespace {

constexpr Duration kLong = std::chrono::seconds(30);

TEST(StopGuardTest, AtTheDeadlineTheEndIsCalledOnce) {
  const SystemClock clock;
  Waker ended;
  std::atomic<int> ends{0};
  {
    StopGuard guard(clock, clock.Now() + std::chrono::milliseconds(10), [&] {
      ++ends;
      ended.Wake();
    });
    guard.WaitFor([] { return "a test"; });
    EXPECT_TRUE(ended.WaitUntil(clock.Now() + kLong, clock));
    guard.WaitFor([] { return "what comes after"; });
  }
  EXPECT_EQ(ends, 1);
}

TEST(StopGuardTest, AStopInTimeIsLeftAlone) {
  const SystemClock clock;
  bool ended = false;
  {
    StopGuard guard(clock, clock.Now() + kLong, [&] { ended = true; });
    guard.WaitFor([] { return "nothing"; });
  }
  EXPECT_FALSE(ended);
}

}  // namespace
}  // namespace quorum::server
