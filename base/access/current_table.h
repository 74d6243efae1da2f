// CurrentTable: publishes a node's newest ACL table. The reader of the metadata log sets it, and
// the gRPC layer reads it (CatalogView::Access). Tables are immutable, so comparing the pointers
// detects a change.
//
//   const std::shared_ptr<const Table> table = current.Get();
//   if (table == nullptr) return LeaderNotAvailable();
//
// Thread: any.

#pragma once

#include <atomic>
#include <cstdint>
#include <memory>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"

namespace quorum::access {

class Table;

class CurrentTable {
 public:
  // Null while the node has not caught up with the metadata log, because a replay passes through
  // grants that were revoked long ago. A thread takes a lock only for its first call after a
  // change.
  std::shared_ptr<const Table> Get() const;

  void Set(std::shared_ptr<const Table> table);

 private:
  // 0 before the first Set. No other CurrentTable of the process ever has the same number.
  std::atomic<uint64_t> version_{0};
  mutable Mutex mutex_;
  std::shared_ptr<const Table> table_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::access
