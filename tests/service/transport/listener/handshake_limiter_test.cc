#include "service/transport/listener/handshake_limiter.h"

#include <gtest/gtest.h>

#include <chrono>

namespace quorum::transport {
namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;
using std::chrono::seconds;

// The handshakes that begin from `start` to the end of `time`, if clients always wait.
int CountHandshakes(HandshakeLimiter& pace, MonoTime start, Duration time, Duration cost) {
  int count = 0;
  for (MonoTime now = start; now <= start + time; now += microseconds(100)) {
    for (; pace.NextAt(cost) <= now; ++count) pace.Begin(now, cost);
  }
  return count;
}

TEST(HandshakePaceTest, TheRateHoldsAfterOneBurstHoweverLongItWasQuiet) {
  HandshakeLimiter pace(200);
  EXPECT_EQ(CountHandshakes(pace, MonoTime(), seconds(1), microseconds(100)), 50 + 200);
  EXPECT_EQ(CountHandshakes(pace, MonoTime(seconds(900)), seconds(0), microseconds(100)), 50);
}

TEST(HandshakePaceTest, CostlyHandshakesGetAFifthOfTheTime) {
  HandshakeLimiter pace(200);
  EXPECT_EQ(CountHandshakes(pace, MonoTime(), seconds(1), milliseconds(4)), 50 + 50);
}

}  // namespace
}  // namespace quorum::transport
