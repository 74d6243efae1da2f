#include "base/access/current_table.h"

namespace quorum::access {

std::shared_ptr<const Table> CurrentTable::Get() const {
  // The pointer is weak, so that an idle thread keeps no old table alive.
  thread_local std::weak_ptr<const Table> seen;
  thread_local uint64_t seen_version = 0;
  if (version_.load() == seen_version) {
    if (std::shared_ptr<const Table> table = seen.lock()) return table;
  }
  MutexLock lock(&mutex_);
  seen = table_;
  seen_version = version_.load();
  return table_;
}

void CurrentTable::Set(std::shared_ptr<const Table> table) {
  static std::atomic<uint64_t> versions{0};
  MutexLock lock(&mutex_);
  // The old table is freed with the parameter, outside the lock.
  table_.swap(table);
  version_.store(++versions);
}

}  // namespace quorum::access
