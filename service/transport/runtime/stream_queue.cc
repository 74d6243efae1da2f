#include "service/transport/runtime/stream_queue.h"

#include <algorithm>
#include <chrono>

namespace quorum::transport {

double StreamQueue::TurnsOf(size_t calls_before) const {
  return std::max(1.0, static_cast<double>(calls_before) / static_cast<double>(streams_));
}

std::optional<size_t> StreamQueue::Enter(Duration timeout, MonoTime now) {
  // A slow commit frees its streams all at once, on average half a turn later.
  constexpr double kTurnsToCommit = 0.5;
  MutexLock lock(&mutex_);
  if (now > answered_at_ + 2 * turn_) turn_ = Duration::zero();
  if (calls_ >= streams_ && turn_ * (TurnsOf(calls_) + kTurnsToCommit) > timeout) {
    return std::nullopt;
  }
  return calls_++;
}

void StreamQueue::Leave(size_t calls_before, MonoTime entered, bool answered, MonoTime now) {
  // The average covers a tenth of the streams, so that a few long calls do not decide.
  const double weight = 10 / (static_cast<double>(streams_) + 10);
  MutexLock lock(&mutex_);
  --calls_;
  if (!answered) return;
  answered_at_ = now;
  const Duration took = now - entered;
  turn_ += std::chrono::duration_cast<Duration>((took / TurnsOf(calls_before) - turn_) * weight);
}

}  // namespace quorum::transport
