// Mailbox: the queue through which other threads send work to the one thread that owns some data,
// such as a shard. New work is limited, so that an overloaded owner refuses it early. Completions
// of work that the owner itself has started are always taken, because the owner already limits
// their number.
//
// Thread: Post, PostOwn and size: any. Drain: the owner.

#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "base/time.h"

namespace quorum {

template <typename Item>
class Mailbox {
 public:
  // `wake` runs after an item was put into an empty box. It runs on the posting thread, without a
  // lock.
  Mailbox(size_t size_max, std::function<void()> wake)
      : size_max_(size_max), wake_(std::move(wake)) {}

  // Returns false if the box is full. The item was not taken then.
  bool Post(Item item) { return Add(std::move(item), size_max_); }

  // Takes a completion of the owner's own work, even if the box is full.
  void PostOwn(Item item) { (void)Add(std::move(item), SIZE_MAX); }

  // Moves up to `count` items, oldest first, to the end of `items`.
  void Drain(size_t count, std::vector<Item>* items) {
    Drain(count, items, [](const Item& /*next*/) { return true; });
  }
  // Stops before the first item for which `fits` returns false. It runs under the lock.
  template <typename Fits>
  void Drain(size_t count, std::vector<Item>* items, Fits fits) {
    MutexLock lock(&mutex_);
    while (count-- > 0 && !items_.empty() && fits(items_.front())) {
      items->push_back(std::move(items_.front()));
      items_.pop_front();
    }
  }

  size_t size() const {
    MutexLock lock(&mutex_);
    return items_.size();
  }

 private:
  bool Add(Item item, size_t limit) {
    {
      MutexLock lock(&mutex_);
      if (items_.size() >= limit) return false;
      items_.push_back(std::move(item));
      if (items_.size() > 1) return true;
    }
    wake_();
    return true;
  }

  const size_t size_max_;
  const std::function<void()> wake_;
  mutable Mutex mutex_;
  std::deque<Item> items_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum
