// How the database is opened. The defaults of RocksDB are wrong for a voter
// (docs/internals/architecture.md, "Strict storage"): they drop synced records after damage, do not
// sync writes, do not notice a missing WAL, and resume by themselves after an error.
//
// Thread: pure functions.

#pragma once

#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/options.h>

#include <cstddef>
#include <vector>

#include "storage/directory/log_writer_thread.h"

namespace quorum::storage {

struct RocksTuning {
  // The file system of the database; tests use their own. Must outlive the database.
  rocksdb::Env* env = rocksdb::Env::Default();
  // Memtable of the log, and of each other column family. All are flushed together.
  size_t log_memtable_bytes = size_t{16} << 20;
  size_t metadata_memtable_bytes = size_t{8} << 20;
  // If all WALs together are larger than this, memtables are flushed so that old WALs can go.
  // A limit below the memtable of the log causes write stops on a slow disk, and more blob files.
  size_t wal_bytes_max = size_t{128} << 20;
  // A WAL grows in steps of this size (prepared_wal.h).
  size_t wal_step_bytes = size_t{1} << 20;
  // Batches of at least this size are written to blob files, once. Smaller ones are written again
  // by each compaction.
  // By default all batches go there, because a compaction can drop a damaged blob without reading
  // it, but it cannot pass a damaged block of a table.
  size_t blob_bytes_min = 0;
  size_t block_cache_bytes = size_t{16} << 20;
};

// `fatal` is called on any background error, except for damage that a compaction finds in the log.
rocksdb::DBOptions MakeDatabaseOptions(const RocksTuning& tuning, const FatalHandler& fatal);

// In the order of kColumnFamilies.
std::vector<rocksdb::ColumnFamilyDescriptor> MakeColumnFamilies(const RocksTuning& tuning);

// For writes that are synced before they return.
rocksdb::WriteOptions SyncedWrite();

}  // namespace quorum::storage
