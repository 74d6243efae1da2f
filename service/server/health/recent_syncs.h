// RecentSyncs: the times of the newest fsyncs. The histogram since the start would hide a disk that
// has turned slow after a million fast fsyncs. A fixed span of time would be empty on a quiet node.
// So the span is kSpan, or as much longer as it takes to hold kSyncsMin fsyncs.
//
// Thread: any.

#pragma once

#include <chrono>
#include <cstdint>
#include <deque>

#include "absl/base/thread_annotations.h"
#include "service/base/meters/histogram.h"
#include "service/base/mutex.h"
#include "service/base/time.h"

namespace quorum::server {

class RecentSyncs {
 public:
  static constexpr Duration kSpan = std::chrono::seconds(10);
  static constexpr uint64_t kSyncsMin = 10;

  // `all` are the fsyncs since the start. Call it a few times a second.
  void Note(MonoTime now, const Histogram::Counts& all);

  // The recent fsyncs, up to the last Note.
  Histogram::Counts Read() const;

 private:
  struct Sample {
    MonoTime at;
    Histogram::Counts all;
  };

  mutable Mutex mutex_;
  // Each has more fsyncs than the one before it. So there are at most those of kSpan, or kSyncsMin
  // and one. The first one is subtracted from the last one.
  std::deque<Sample> samples_ ABSL_GUARDED_BY(mutex_) = {Sample()};
};

}  // namespace quorum::server
