// Monotonic time as a value. Nothing here reads a clock: the shard has a Clock, reads it once in
// each round and passes the time on. Wall time is used only for record timestamps and log lines.
//
// Thread: plain values. For a Clock see below.

#pragma once

#include <chrono>
#include <cstdint>

namespace quorum {

using Duration = std::chrono::nanoseconds;

// The type parameter of MonoTime. It has no now(), so that only a Clock can give the present time.
struct MonoTimeline {
  using duration = Duration;
  using rep = Duration::rep;
  using period = Duration::period;
  using time_point = std::chrono::time_point<MonoTimeline, Duration>;
};

// A moment on the monotonic clock of this process. Moments of two processes cannot be compared.
using MonoTime = MonoTimeline::time_point;

// Later than every deadline.
inline constexpr MonoTime kNever = MonoTime::max();

// Rounds a moment up to the next multiple of `grid`. A zero grid changes nothing. A result that is
// too large to be represented becomes kNever. Rounded deadlines come at the same moment, so that
// many partitions share rounds, syncs and requests.
inline constexpr MonoTime RoundUp(MonoTime instant, Duration grid) {
  if (grid.count() <= 0 || instant == kNever) return instant;
  const auto since_start = instant.time_since_epoch().count();
  const auto rest = since_start % grid.count();
  if (rest == 0) return instant;
  // For a negative moment the remainder is negative too, and the next multiple is closer to zero.
  const Duration step(rest < 0 ? -rest : grid.count() - rest);
  return instant > kNever - step ? kNever : instant + step;
}

// The only way to learn the time. The production clock is in service/server, the simulated one in
// tests/sim. Both methods may be called from any thread and never block.
class Clock {
 public:
  virtual ~Clock() = default;

  // Never goes back within a process.
  virtual MonoTime Now() const = 0;

  // Milliseconds since the Unix epoch. May jump; used for record timestamps only.
  virtual int64_t WallTimeMs() const = 0;
};

}  // namespace quorum
