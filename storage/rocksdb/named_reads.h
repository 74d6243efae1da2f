// Remembers which file each thread has read last. If a batch in a blob file is damaged, RocksDB
// does not report the name of the file, but an operator needs it.
//
// Thread: any.

#pragma once

#include <rocksdb/env.h>

#include <memory>
#include <string>

namespace quorum::storage {

// An Env that works as `env` and remembers the files that are read through it. `env` outlives the
// result.
std::unique_ptr<rocksdb::Env> NameReads(rocksdb::Env* env);

// The path of the file that this thread has read last; empty if it has read none.
std::string LastFileRead();

// While an object exists, the reads of its thread through such an Env see the disk as it was at
// most ten minutes ago. Otherwise the page cache could hide damage from a scrub permanently. A fold
// reads new files, so it still profits from the cache.
class ColdReads {
 public:
  ColdReads();
  ~ColdReads();
  ColdReads(const ColdReads&) = delete;
  ColdReads& operator=(const ColdReads&) = delete;
};

}  // namespace quorum::storage
