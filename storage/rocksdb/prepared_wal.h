// Extends each WAL file ahead of the writes. An fsync of a file that has grown must also write the
// inode, which is a second write to the disk.
//
// RocksDB allocates the blocks of a WAL in advance anyway, but without changing the file size. Here
// the same fallocate sets the size too, so zeros follow the last record (torn_tail.h). RocksDB
// truncates them when it closes the file. It ignores a failure of that call, so the file simply
// grows with each write if the disk is nearly full or the file system has no fallocate.
//
// Thread: any.

#pragma once

#include <rocksdb/env.h>

#include <cstddef>
#include <memory>
#include <string>

#include "absl/base/thread_annotations.h"
#include "service/base/mutex.h"

namespace quorum::storage {

// Names the newest WAL that has a record. A WAL's size cannot tell, because zeros are allocated
// ahead. Nor can the memtables, because RocksDB switches them only after the WAL.
class WrittenWal {
 public:
  void Set(const std::string& path);
  bool Is(const std::string& path) const;

 private:
  mutable Mutex mutex_;
  std::string name_ ABSL_GUARDED_BY(mutex_);
};

// An Env that wraps `env`, and whose WALs grow in steps of `step_bytes`. It sets `written` after
// the first write to each. `env` and `written` outlive it.
std::unique_ptr<rocksdb::Env> PrepareWals(rocksdb::Env* env, size_t step_bytes,
                                          WrittenWal* written);

}  // namespace quorum::storage
