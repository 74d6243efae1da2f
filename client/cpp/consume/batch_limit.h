// BatchLimit: the most records in the next batch of one partition of Consume (consume.h). It adapts
// to the handler's pace, so that a batch ends before a stop or a rebalance gives up waiting for it.
//
// Thread: a plain value.

#pragma once

#include <algorithm>
#include <cstddef>

#include "base/time.h"

namespace quorum::client {

class BatchLimit {
 public:
  BatchLimit(size_t records_max, Duration target) : records_max_(records_max), target_(target) {}

  size_t records() const { return records_; }

  void NoteSuccess(size_t count, Duration time) {
    if (count == 1) single_time_ = time;
    // A handler with a high fixed cost gains nothing from small batches.
    if (time <= std::max<Duration>(target_, 2 * single_time_)) {
      records_ = std::max(records_, std::min(2 * count, records_max_));
    } else {
      records_ = std::max<size_t>(count / 2, 1);
    }
  }

 private:
  const size_t records_max_;
  const Duration target_;
  size_t records_ = 1;
  // The time of the latest batch of one record.
  Duration single_time_ = Duration(0);
};

}  // namespace quorum::client
