// RecentSyncs: a latency histogram of the latest fsyncs, over a sliding window. The histogram since
// the start would hide a disk that has turned slow after a million fast fsyncs. A fixed window
// would be empty on a quiet node. So the window is kSpan, or as much longer as it takes to hold
// kSyncsMin fsyncs.
//
// Thread: any.

#pragma once

#include <chrono>
#include <cstdint>
#include <deque>

#include "absl/base/thread_annotations.h"
#include "base/meters/histogram.h"
#include "base/mutex.h"
#include "base/time.h"

namespace quorum::server {

class RecentSyncs {
 public:
  static constexpr Duration kSpan = std::chrono::seconds(10);
  static constexpr uint64_t kSyncsMin = 10;

  // `all` is the cumulative histogram since the start. Call it a few times a second.
  void Note(MonoTime now, const Histogram::Counts& all);

  // The recent fsyncs, up to the last Note.
  Histogram::Counts Read() const;

 private:
  struct Sample {
    MonoTime at;
    Histogram::Counts all;
  };

  mutable Mutex mutex_;
  // Cumulative samples; Read returns the last minus the first. Each has more fsyncs than the one
  // before it, so the queue holds at most the samples of kSpan, or kSyncsMin + 1.
  std::deque<Sample> samples_ ABSL_GUARDED_BY(mutex_) = {Sample()};
};

}  // namespace quorum::server
