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
// Thread: pure functions, except CutTornTails, which changes files.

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

// The last byte of each write in a WAL. No flipped bit makes it zero, so a write that breaks off
// just before its end does not look like a damaged one.
inline constexpr absl::string_view kEndMark = "\xff";

enum class LogKind {
  // One record is written and synced at a time, so at most one can be unfinished.
  kWal,
  // Several records may share a sync, so several can be unfinished. If this cuts off a record that
  // was synced, then tables are missing, or writes between the tables and the WAL, and opening the
  // database notices that.
  kManifest,
};

// The state of a log file behind its whole records. kWhole: it ends there, or only zeros follow.
enum class LogEnd { kWhole, kUnfinished, kDamaged };
LogEnd JudgeLogEnd(LogKind kind, absl::string_view bytes);

// The size to which a log file with the content `bytes` must be cut, which is the end of its last
// whole record. Absent if no record is broken, or if the broken record is no unfinished write.
std::optional<uint64_t> FindTornTail(LogKind kind, absl::string_view bytes);

// File names of a database, with the sizes to which these files must be cut.
using TornTails = std::map<std::string, uint64_t>;

// Examines the newest WAL and the current manifest of the database at `path`.
TornTails FindTornTails(rocksdb::Env* env, const std::string& path);

// CORRUPT if a WAL has a damaged record, or if the manifest has a fragment of a type that our
// databases never write. Call it before RocksDB reads them. RocksDB takes some damage for the end
// of the file, and 9.10 reads a fragment of an unknown type again without end.
std::optional<FatalError> CheckLogFiles(rocksdb::Env* env, const std::string& path);

// An Env that shows the files of `env` as if the torn ones were cut already. Nothing on disk
// changes. `env` must outlive the result.
std::unique_ptr<rocksdb::Env> WithoutTornTails(rocksdb::Env* env, TornTails tails);

// Cuts the files of the database at `path` on disk, and syncs them.
std::optional<FatalError> CutTornTails(const std::string& path, const TornTails& tails);

}  // namespace quorum::storage
