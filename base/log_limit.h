// LogLimit rate-limits the diagnostic log lines that unauthenticated callers can cause, such as
// those about failed handshakes.
//
// Thread: any.

#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "base/time.h"

namespace quorum {

class LogLimit {
 public:
  static constexpr int kLinesPerSecond = 100;

  explicit LogLimit(int lines_per_second = kLinesPerSecond) : lines_per_second_(lines_per_second) {}

  // Returns nullopt if the line must be suppressed, and otherwise how many were suppressed before
  // it.
  std::optional<uint64_t> Admit(MonoTime now) {
    MutexLock lock(&mutex_);
    if (now >= second_ends_at_) {
      second_ends_at_ = now + std::chrono::seconds(1);
      admitted_ = 0;
    }
    if (admitted_ == lines_per_second_) {
      ++left_out_;
      return std::nullopt;
    }
    ++admitted_;
    return std::exchange(left_out_, 0);
  }

 private:
  const int lines_per_second_;
  Mutex mutex_;
  MonoTime second_ends_at_ ABSL_GUARDED_BY(mutex_) = MonoTime::min();
  int admitted_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t left_out_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace quorum
