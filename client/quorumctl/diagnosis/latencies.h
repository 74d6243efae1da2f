// Latencies: a compact histogram of durations, for percentiles. A duration is rounded up to three
// significant digits of microseconds, so a percentile is at most 1 % too high.
//
// Thread: a plain value.

#pragma once

#include <chrono>
#include <cmath>
#include <cstdint>
#include <map>

#include "base/time.h"

namespace quorum::client::quorumctl {

class Latencies {
 public:
  void Add(Duration time) {
    const int64_t micros = std::chrono::ceil<std::chrono::microseconds>(time).count();
    int64_t step = 1;
    while (micros > 1000 * step) step *= 10;
    ++counts_[(micros + step - 1) / step * step];
    ++count_;
  }

  uint64_t count() const { return count_; }

  // The quantile `share` (0 to 1), in milliseconds. 0 if the histogram is empty.
  double Milliseconds(double share) const {
    auto rank = static_cast<uint64_t>(std::ceil(share * static_cast<double>(count_)));
    for (const auto& [micros, count] : counts_) {
      if (rank <= count) return static_cast<double>(micros) / 1000;
      rank -= count;
    }
    return 0;
  }

 private:
  // By microseconds. At most 900 entries for each power of ten.
  std::map<int64_t, uint64_t> counts_;
  uint64_t count_ = 0;
};

}  // namespace quorum::client::quorumctl
