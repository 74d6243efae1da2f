// Finds corrupt SST files by reading each one separately. A scan of the database only fails at the
// damage. This check tells which keys are affected, so that the replicas with other keys can start.
//
// Thread: any.

#pragma once

#include <rocksdb/db.h>

#include <optional>
#include <vector>

#include "absl/status/statusor.h"
#include "storage/layout/image.h"
#include "storage/layout/store_error.h"

namespace quorum::storage {

// CORRUPT if a table that the manifest lists is missing or has another size. The manifest may then
// be truncated. RocksDB looks at only a few tables when it opens a database.
std::optional<FatalError> FindLostTable(rocksdb::DB* db);

// Checks each block of each table in the manifest. No compaction may run meanwhile.
absl::StatusOr<std::vector<DamagedKeys>> CheckTables(rocksdb::DB* db);

}  // namespace quorum::storage
