// Engine: what a data directory needs of the storage engine that keeps its database. Everything
// else in this folder is the same for each engine. RocksEngine (storage/rocksdb) is the one that
// the server uses.
//
// Thread: an Engine and a Database may be used by any number of threads, except that only one of
// them writes at a time.

#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "storage/layout/image.h"
#include "storage/layout/store_error.h"

namespace quorum::storage {

// Collects the operations of one write.
class AtomicWrite : public OperationSink {
 public:
  // The size of what was collected, in bytes.
  virtual size_t size() const = 0;

  // Applies and syncs all operations, or none. Must not be repeated after an error, because the
  // operating system may report the same sync as successful the second time.
  [[nodiscard]] virtual absl::Status Commit() = 0;
};

// An open database.
class Database : public Image {
 public:
  // The database outlives the result, and must be open for writing.
  virtual std::unique_ptr<AtomicWrite> NewWrite() = 0;

  // Files that hold batches of the log, and that are gone or shorter than they were. An engine that
  // opens such a file only when it reads from it does not notice this when the database is opened.
  virtual std::vector<std::string> LostFiles() const = 0;
};

class Engine {
 public:
  virtual ~Engine() = default;

  // Whether the folder `path` holds a database, as far as its files show without opening it.
  virtual bool Exists(const std::string& path) const = 0;
  // IO_ERROR if this user may not read a file of that database. Opening it could report such a file
  // as missing or corrupt.
  virtual std::optional<FatalError> CheckAccess(const std::string& /*path*/) const { return {}; }

  // Makes an empty database in the folder `path`, which holds none, and opens it for writing.
  virtual FatalOr<std::unique_ptr<Database>> Create(const std::string& path) const = 0;

  // Opens an existing database for reading. Nothing on disk changes.
  virtual FatalOr<std::unique_ptr<Database>> OpenReadOnly(const std::string& path) const = 0;

  // As OpenReadOnly, for a database that it refuses. The result may lack acknowledged writes, and
  // some of its reads may fail, so no node may start from it.
  virtual FatalOr<std::unique_ptr<Database>> Salvage(const std::string& path) const = 0;
};

}  // namespace quorum::storage
