// Deletes the blob files that a crash or a failed compaction has left. They have no footer, and
// RocksDB keeps such files permanently, so they would take space and hold erased values.
//
// Thread: any.

#pragma once

#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/listener.h>

#include <memory>
#include <set>
#include <string>

namespace quorum::storage {

// Deletes the file of a job that fails while the database stays open. `env` must outlive it.
std::shared_ptr<rocksdb::EventListener> NewAbandonedBlobDeleter(rocksdb::Env* env);

// The names of the blob files in the folder `path`.
std::set<std::string> BlobFilesIn(rocksdb::Env* env, const std::string& path);

// Deletes those of `names` that `family` does not list. Take the names before the database opens,
// because the file of a running job is not listed either. No iterator may exist yet.
void DeleteUnlistedBlobFiles(rocksdb::DB* db, rocksdb::ColumnFamilyHandle* family,
                             std::set<std::string> names);

}  // namespace quorum::storage
