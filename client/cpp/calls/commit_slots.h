// CommitSlots: the producer ids with which a client stamps its writes of keys (commit.proto).
//
// An id has one write outstanding. The last one returned is taken first, so that a partition
// remembers only as many producers as the client had writes at once.
//
// Thread: any.

#pragma once

#include <chrono>
#include <cstdint>
#include <limits>
#include <optional>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "base/time.h"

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

  // No new id could be had. For a while, leases and lock releases do not ask for one, because the
  // waits of a loop that renews several keys would add up to their TTL.
  void NoteShortage(MonoTime now) {
    MutexLock lock(&mutex_);
    shortage_end_ = now + kShortageTime;
  }

  bool HasShortage(MonoTime now) {
    MutexLock lock(&mutex_);
    return now < shortage_end_;
  }

  // A node has answered that it has no id. For a while, no write asks for one.
  void NoteEmptyStock(MonoTime now) {
    MutexLock lock(&mutex_);
    empty_stock_end_ = now + kShortageTime;
  }

  bool IsStockEmpty(MonoTime now) {
    MutexLock lock(&mutex_);
    return now < empty_stock_end_;
  }

 private:
  static constexpr Duration kShortageTime = std::chrono::seconds(30);

  Mutex mutex_;
  std::vector<Slot> free_ ABSL_GUARDED_BY(mutex_);
  MonoTime shortage_end_ ABSL_GUARDED_BY(mutex_) = MonoTime::min();
  MonoTime empty_stock_end_ ABSL_GUARDED_BY(mutex_) = MonoTime::min();
};

}  // namespace quorum::client
