// DurableGate: holds back messages and answers until the write that they rest on is synced
// (docs/internals/architecture.md, "The core"). If a vote left earlier, for example, a crash could
// make this node forget it, and the node could vote twice.
//
// While a message to a peer waits, its replica may change its role or epoch. The message is dropped
// then, because it speaks for the earlier role. An answer to a client reports a fact, so it is
// never dropped.
//
// Guarantee: the items that wait for write n are released in the order in which they came, by the
// first Release(m) with m >= n.
//
// Thread: the shard thread.

#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <utility>

#include "service/base/ids.h"

namespace quorum::shard {

class DurableGate {
 public:
  struct Item {
    PartitionId partition;
    // The role incarnation of the replica for which the item speaks. 0 if the item must never be
    // dropped.
    uint64_t incarnation = 0;
    // Called with true if the item may leave, and with false if it is dropped.
    std::function<void(bool)> action;
  };

  // Keeps `item` until write `number` is synced.
  void Wait(uint64_t number, Item item) {
    waiting_[number].push_back(std::move(item));
    ++size_;
  }

  // Releases the items that wait for writes up to `number`, because these are synced. `is_current`
  // tells whether a partition is still in the given role incarnation.
  void Release(uint64_t number, const std::function<bool(PartitionId, uint64_t)>& is_current) {
    while (!waiting_.empty() && waiting_.begin()->first <= number) {
      std::deque<Item> items = std::move(waiting_.begin()->second);
      waiting_.erase(waiting_.begin());
      size_ -= items.size();
      for (Item& item : items) {
        item.action(item.incarnation == 0 || is_current(item.partition, item.incarnation));
      }
    }
  }

  size_t size() const { return size_; }

 private:
  std::map<uint64_t, std::deque<Item>> waiting_;
  size_t size_ = 0;
};

}  // namespace quorum::shard
