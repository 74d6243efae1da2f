// Finds damaged tables by reading each file alone.
//
// A scan of the database cannot do that. RocksDB before 8.7 drops the error if a scan steps into a
// damaged table of level 1 or above, and goes on without the rest of that level. A reader then sees
// an older state and no error. A compaction writes that older state, and deletes its inputs with
// the damage, so that nothing shows the loss afterwards.
//
// Thread: any.

#pragma once

#include <rocksdb/db.h>
#include <rocksdb/env.h>

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "storage/layout/image.h"

namespace quorum::storage {

// Checks the checksum of each block of one table.
rocksdb::Status CheckTable(rocksdb::Env* env, const std::string& path);

// Whether an error of CheckTable may pass, for example a lack of file descriptors.
inline bool MayPass(const rocksdb::Status& status) {
  return status.IsIOError() && !status.IsPathNotFound();
}

// Checks each table that the manifest lists. No compaction may run meanwhile.
absl::StatusOr<std::vector<DamagedKeys>> CheckTables(rocksdb::DB* db);

}  // namespace quorum::storage
