// FoldPace keeps a burst of folds from pushing the disk below its low-water mark.
//
// A fold takes its space at once. The log that it replaces is freed seconds later, after a trim and
// a garbage collection. So within one period, images may grow only by as much headroom as they
// leave. The first fold of a period never waits, and none does below the mark, because a full
// disk needs folds most.
//
// Thread: any.

#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "base/time.h"

namespace quorum::storage {

class FoldPace {
 public:
  static constexpr Duration kPeriod = std::chrono::seconds(20);
  // Less headroom counts as this much, so that folds which hardly grow do not take a period each.
  static constexpr uint64_t kHeadroomMin = uint64_t{4} << 20;

  explicit FoldPace(const Clock& clock) : clock_(clock) {}

  // The share of the headroom that folds may take, and whether the disk is below its low-water
  // mark.
  void SetHeadroom(uint64_t bytes, bool low);
  // Returns false if an image may not grow by so many bytes yet.
  bool TryGrow(uint64_t bytes);
  // Blocks until it may, or until Stop.
  void Grow(uint64_t bytes);
  void Stop();

 private:
  const Clock& clock_;
  Mutex mutex_;
  CondVar changed_;
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
  uint64_t headroom_ ABSL_GUARDED_BY(mutex_) = UINT64_MAX;
  // The growths of the last period, and their sum.
  std::deque<std::pair<MonoTime, uint64_t>> recent_ ABSL_GUARDED_BY(mutex_);
  uint64_t recent_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace quorum::storage
