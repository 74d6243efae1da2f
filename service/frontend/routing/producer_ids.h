// ProducerIds: the blocks of producer ids that the controller has allocated to this process. Take
// gives them out one by one. The blocks are not stored. A new process asks for a new block, so no
// id is given out twice.
//
// Thread: any.

#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"

namespace quorum::frontend {

class ProducerIds {
 public:
  // Returns an unused id, or nothing if only `spared` are left.
  std::optional<int64_t> Take(int64_t spared = 0) {
    MutexLock lock(&mutex_);
    for (const auto& [next, end] : blocks_) spared -= end - next;
    if (spared >= 0) return std::nullopt;
    auto& [next, end] = blocks_.front();
    const int64_t id = next++;
    if (next == end) blocks_.pop_front();
    return id;
  }

  // Adds the ids [first, first + count).
  void Add(int64_t first, uint32_t count) {
    if (count == 0) return;
    MutexLock lock(&mutex_);
    blocks_.emplace_back(first, first + int64_t{count});
  }

  // Returns true if fewer than `count` ids are left and no other caller is adding more. The caller
  // must then call EndRefill.
  bool BeginRefill(int64_t count) {
    MutexLock lock(&mutex_);
    for (const auto& [next, end] : blocks_) count -= end - next;
    return count > 0 && !std::exchange(refilling_, true);
  }
  void EndRefill() {
    MutexLock lock(&mutex_);
    refilling_ = false;
  }

 private:
  Mutex mutex_;
  // The next id and the end of each block. There are more than two only if several
  // calls found no id at the same time and each asked for a block.
  std::deque<std::pair<int64_t, int64_t>> blocks_ ABSL_GUARDED_BY(mutex_);
  bool refilling_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace quorum::frontend
