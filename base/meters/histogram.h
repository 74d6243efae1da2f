// Histogram counts durations in buckets, each twice as wide as the one before it.
//
// prometheus-cpp has a histogram too, but that one takes a lock and searches its bounds for each
// value. Here a value costs two relaxed additions, so that each append can afford several.
//
// Thread: any.

#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "base/time.h"

namespace quorum {

class Histogram {
 public:
  // The last bound is 32.768 s, above the longest wait of a call. One more bucket has no bound.
  static constexpr size_t kBounds = 19;
  static constexpr Duration kFirstBound = std::chrono::microseconds(125);

  // The inclusive upper bound of the bucket.
  static constexpr Duration Bound(size_t bucket) { return kFirstBound * (int64_t{1} << bucket); }

  // The values of one or more histograms at one moment.
  struct Counts {
    // Not cumulative: each value is in one bucket only.
    std::array<uint64_t, kBounds + 1> buckets{};
    double seconds = 0;

    uint64_t total() const {
      uint64_t sum = 0;
      for (const uint64_t count : buckets) sum += count;
      return sum;
    }
  };

  // A negative duration counts as zero, because its two times may come from two threads.
  void Add(Duration duration, uint64_t times = 1) {
    const auto nanoseconds = static_cast<uint64_t>(std::max(duration, Duration::zero()).count());
    buckets_[BucketOf(nanoseconds)].fetch_add(times, std::memory_order_relaxed);
    microseconds_.fetch_add((nanoseconds + 500) / 1000 * times, std::memory_order_relaxed);
  }

  void AddTo(Counts* counts) const {
    for (size_t i = 0; i < buckets_.size(); ++i) counts->buckets[i] += buckets_[i].load();
    counts->seconds += static_cast<double>(microseconds_.load()) / 1e6;
  }

  Counts counts() const {
    Counts counts;
    AddTo(&counts);
    return counts;
  }

 private:
  static size_t BucketOf(uint64_t nanoseconds) {
    constexpr auto kFirst = static_cast<uint64_t>(kFirstBound.count());
    if (nanoseconds <= kFirst) return 0;
    const auto bits = static_cast<size_t>(64 - __builtin_clzll((nanoseconds - 1) / kFirst));
    return std::min(bits, kBounds);
  }

  std::array<std::atomic<uint64_t>, kBounds + 1> buckets_{};
  // Nanoseconds would overflow within weeks on a node with 10,000 open streams.
  std::atomic<uint64_t> microseconds_{0};
};

}  // namespace quorum
