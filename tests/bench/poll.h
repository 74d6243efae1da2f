// Waits for a condition of another process, which cannot wake this one.
//
// Thread: any; blocks it.

#pragma once

#include <functional>

#include "base/mutex.h"
#include "base/time.h"

namespace quorum::bench {

// Blocks for `pause`.
inline void Pause(Duration pause) {
  Mutex mutex;
  CondVar never;
  MutexLock lock(&mutex);
  while (never.WaitFor(&mutex, pause)) {
  }
}

// Calls `is_true` every `interval` until it returns true. Returns false if that takes longer than
// `time_max`.
inline bool Poll(const Clock& clock, Duration interval, Duration time_max,
                 const std::function<bool()>& is_true) {
  const MonoTime end = clock.Now() + time_max;
  while (!is_true()) {
    if (clock.Now() >= end) return false;
    Pause(interval);
  }
  return true;
}

}  // namespace quorum::bench
