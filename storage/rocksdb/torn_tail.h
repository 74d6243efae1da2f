// TornTail: the unfinished last write in a log file of RocksDB.
//
// A power cut during a write can leave any part of that write on the disk. The file may have its
// size already, and the sectors that were not written read as zeros. RocksDB treats such a record
// as damage and refuses to open, although the write was never acknowledged. It would be wrong as
// well to drop each broken record at the end of a file, because it may be an acknowledged write
// that was damaged later. The functions here tell the two apart (torn_tail.cc says how), so that
// the store drops an unfinished write and still refuses damage.
//
// An acknowledged write can look unfinished if its sectors are blanked later. The acked floor and
// the numbers of the writes notice that loss, because both are checked after the cut.
//
// Thread: pure functions, except SettleLogFiles, which changes files.

#pragma once

#include <rocksdb/env.h>

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "storage/layout/store_error.h"

namespace quorum::storage {

enum class LogKind {
  // One record is written and synced at a time, so at most one can be unfinished.
  kWal,
  // Several records may share a sync, so several can be unfinished. If this cuts off a record that
  // was synced, then tables are missing, or writes between the tables and the WAL, and opening the
  // database notices that.
  kManifest,
};

// Whether this is the name of a WAL, such as 000012.log.
bool IsWal(absl::string_view name);

// The state of a log file behind its whole records. kWhole: it ends there, or only zeros follow.
enum class LogEnd { kWhole, kUnfinished, kDamaged };
// Stores the end of the last whole record in `whole_size`, unless that is null.
LogEnd JudgeLogEnd(LogKind kind, absl::string_view bytes, uint64_t* whole_size = nullptr);

// The names of the WALs and of the current manifest, each with the end of its whole records.
using WholeSizes = std::map<std::string, uint64_t>;

struct LogScan {
  // Complete also if there is an error.
  WholeSizes sizes;
  // CORRUPT if a file is damaged, IO_ERROR if one cannot be read.
  std::optional<FatalError> error;
};

// Reads these files of the database at `path`. RocksDB must see only the whole records, because it
// takes some damage for the end of a file, and some unfinished writes for damage.
LogScan ScanLogFiles(rocksdb::Env* env, const std::string& path);

// An Env that shows the files of `env` as if they were cut to `sizes`. Nothing on disk changes.
// `env` must outlive the result.
std::unique_ptr<rocksdb::Env> WithoutTornTails(rocksdb::Env* env, WholeSizes sizes);

// Cuts the files on disk, and syncs each, also a whole one. A killed process may have left its last
// write in the page cache, and a power cut must not tear that write after a newer WAL exists.
std::optional<FatalError> SettleLogFiles(rocksdb::Env* env, const std::string& path,
                                         const WholeSizes& sizes);

}  // namespace quorum::storage
