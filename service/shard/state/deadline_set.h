// DeadlineSet: keys in the order of their deadlines. The owner of a key also keeps the deadline
// under which the key is filed, so that a key can be moved without a search.
//
// Thread: a plain value.

#pragma once

#include <utility>

#include "absl/container/btree_set.h"
#include "base/time.h"

namespace quorum::shard {

template <typename Key>
class DeadlineSet {
 public:
  // Files `key` under `due` instead of `*filed`, and changes `*filed` to `due`. kNever means that
  // the key is not filed.
  void Move(const Key& key, MonoTime* filed, MonoTime due) {
    if (due == *filed) return;
    if (*filed != kNever) keys_.erase({*filed, key});
    *filed = due;
    if (due != kNever) keys_.emplace(due, key);
  }

  // The earliest deadline; kNever if there is none.
  MonoTime next() const { return keys_.empty() ? kNever : keys_.begin()->first; }
  // The key with the earliest deadline. Only if next() is not kNever.
  Key first() const { return keys_.begin()->second; }
  bool IsDue(MonoTime now) const { return next() <= now && !keys_.empty(); }

 private:
  absl::btree_set<std::pair<MonoTime, Key>> keys_;
};

}  // namespace quorum::shard
