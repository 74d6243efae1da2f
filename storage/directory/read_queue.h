// ReadQueue: threads that read from the disk, in the order of ReadTurn.
//
// Thread: made, stopped and destroyed by its owner; the rest by any.

#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <string>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "base/time.h"
#include "storage/api/read_turn.h"
#include "storage/directory/worker_thread.h"

namespace quorum::storage {

class ReadQueue {
 public:
  // `clock` outlives the queue.
  ReadQueue(const Clock& clock, const std::string& name, int threads)
      : clock_(clock), threads_(name, threads) {}

  // Returns false and drops the read if `waiting_max` reads of its rank are waiting.
  bool Post(const ReadTurn& turn, std::function<void()> read, size_t waiting_max = SIZE_MAX);
  size_t Waiting(ReadTurn::Rank rank) const;
  // Runs the waiting reads and ends the threads.
  void Stop() { threads_.Stop(); }

 private:
  struct Entry {
    ReadTurn turn;
    std::function<void()> read;
  };

  std::function<void()> Take();
  void RenewWaiting();

  const Clock& clock_;
  mutable Mutex mutex_;
  // By rank.
  std::array<std::deque<Entry>, 3> ranks_ ABSL_GUARDED_BY(mutex_);
  bool small_is_next_ ABSL_GUARDED_BY(mutex_) = true;
  MonoTime renew_at_ ABSL_GUARDED_BY(mutex_);
  // Has one task for each entry. Declared last, because its destructor runs them.
  TaskQueue threads_;
};

}  // namespace quorum::storage
