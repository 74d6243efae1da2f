// Open loops against a model of gRPC's queue for the streams of a connection.

#include "service/transport/runtime/stream_queue.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <tuple>

namespace quorum::transport {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

// The connection has 100 streams, and each answer takes a second. The calls arrive `gap` apart.
// Returns how many are answered in time.
int TimelyOnStreams(StreamQueue& queue, int calls, Duration gap, Duration timeout) {
  std::multiset<MonoTime> free_at;
  while (free_at.size() < 100) free_at.insert(MonoTime());
  std::multimap<MonoTime, std::tuple<size_t, MonoTime, bool>> ends;
  const auto leave_until = [&](MonoTime now) {
    for (; !ends.empty() && ends.begin()->first <= now; ends.erase(ends.begin())) {
      const auto [before, entered, answered] = ends.begin()->second;
      queue.Leave(before, entered, answered, ends.begin()->first);
    }
  };
  int timely = 0;
  for (MonoTime now; calls > 0; --calls, now += gap) {
    leave_until(now);
    const std::optional<size_t> before = queue.Enter(timeout, now);
    if (!before.has_value()) continue;
    const MonoTime answer = std::max(now, free_at.extract(free_at.begin()).value()) + seconds(1);
    const MonoTime end = std::min(answer, now + timeout);
    timely += end == answer;
    free_at.insert(end);
    ends.emplace(end, std::tuple(*before, now, end == answer));
  }
  leave_until(kNever);
  return timely;
}

TEST(StreamQueueTest, AnOverloadKeepsTheRateOfTimelyAnswers) {
  for (const Duration timeout : {seconds(2), seconds(5), seconds(10)}) {
    for (const int rate : {150, 300}) {
      const Duration gap = Duration(seconds(1)) / rate;
      StreamQueue queue(100);
      EXPECT_GE(TimelyOnStreams(queue, 100 * rate, gap, timeout), 9'000) << rate;
      StreamQueue unlimited(1'000'000);
      EXPECT_LT(TimelyOnStreams(unlimited, 100 * rate, gap, timeout), 3'000) << rate;
    }
  }
}

TEST(StreamQueueTest, ABurstThatFitsItsTimeoutLosesNoCall) {
  StreamQueue queue(100);
  EXPECT_EQ(TimelyOnStreams(queue, 500, milliseconds(20), seconds(5)), 500);
  EXPECT_EQ(TimelyOnStreams(queue, 900, Duration::zero(), seconds(10)), 900);
}

TEST(StreamQueueTest, ACallThatFindsAFreeStreamIsNeverRefused) {
  StreamQueue queue(100);
  TimelyOnStreams(queue, 3'000, milliseconds(3), seconds(5));
  for (size_t i = 0; i < 100; ++i) EXPECT_EQ(queue.Enter(milliseconds(1), MonoTime()), i);
  EXPECT_EQ(queue.Enter(milliseconds(1), MonoTime()), std::nullopt);
}

TEST(StreamQueueTest, NoCallToASilentServerIsRefused) {
  StreamQueue queue(100);
  TimelyOnStreams(queue, 3'000, milliseconds(3), seconds(5));
  const MonoTime later(seconds(20));
  for (size_t i = 0; i < 1'000; ++i) ASSERT_EQ(queue.Enter(seconds(5), later), i);
  for (size_t i = 0; i < 500; ++i) queue.Leave(i, later, /*answered=*/false, later + seconds(5));
  EXPECT_EQ(queue.Enter(seconds(1), later + seconds(5)), 500u);
}

}  // namespace
}  // namespace quorum::transport
