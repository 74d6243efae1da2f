// CommitSlots: the producer ids with which a client stamps its writes of keys (commit.proto).
//
// An id has one write outstanding. The last one returned is taken first, so that a partition
// remembers only as many producers as the client had writes at once.
//
// Thread: any.

#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "service/base/mutex.h"

namespace quorum::client {

class CommitSlots {
 public:
  struct Slot {
    int64_t producer_id = 0;
    // No earlier write has used it.
    int32_t counter = 0;
  };

  // Empty if the caller needs a new id.
  std::optional<Slot> Take() {
    MutexLock lock(&mutex_);
    if (free_.empty()) return std::nullopt;
    const Slot slot = free_.back();
    free_.pop_back();
    return slot;
  }

  // The slot's write is over, with any outcome.
  void Return(Slot slot) {
    MutexLock lock(&mutex_);
    if (++slot.counter < std::numeric_limits<int32_t>::max()) free_.push_back(slot);
  }

 private:
  Mutex mutex_;
  std::vector<Slot> free_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::client
