// RocksDatabase: one open database with its column families; and RocksSink, the batch that is
// written to it.
//
// Thread: reads by any; writes by one thread at a time.

#pragma once

#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "storage/directory/engine.h"
#include "storage/directory/log_writer_thread.h"
#include "storage/layout/image.h"
#include "storage/layout/store_error.h"
#include "storage/rocksdb/background_pace.h"
#include "storage/rocksdb/rocks_options.h"
#include "storage/rocksdb/torn_tail.h"
#include "storage/rocksdb/write_mark.h"
#include "storage/rocksdb/written_files.h"

namespace quorum::storage {

class RocksDatabase;

// Collects the operations of one atomic write.
class RocksSink : public AtomicWrite {
 public:
  // `database` must outlive the sink.
  explicit RocksSink(RocksDatabase* database) : database_(*database) {}

  void Put(ColumnFamily family, absl::string_view key, absl::string_view value) override;
  void Delete(ColumnFamily family, absl::string_view key) override;
  void DeleteRange(ColumnFamily family, absl::string_view begin, absl::string_view end) override;

  size_t size() const override { return batch_.GetDataSize(); }
  [[nodiscard]] absl::Status Commit() override;

 private:
  RocksDatabase& database_;
  rocksdb::WriteBatch batch_;
};

class RocksDatabase : public Database {
 public:
  // Creates a database with its column families. There must be none yet.
  static FatalOr<std::unique_ptr<RocksDatabase>> Create(const std::string& path,
                                                        const RocksTuning& tuning,
                                                        const FatalHandler& fatal);
  // Opens an existing one for reading and writing. On return, the content of the WAL is in synced
  // tables, and the blob files that an earlier process has left unfinished are deleted.
  static FatalOr<std::unique_ptr<RocksDatabase>> Open(const std::string& path,
                                                      const RocksTuning& tuning,
                                                      const FatalHandler& fatal);
  // Opens an existing one for reading, after checking that its WAL has no hole (wal_check.h). If a
  // power cut has interrupted the last write, that write is left out, see whole_sizes(). Nothing on
  // disk changes.
  static FatalOr<std::unique_ptr<RocksDatabase>> OpenReadOnly(const std::string& path,
                                                              const RocksTuning& tuning);
  // As Engine::Salvage. The manifest and the WALs are read up to their first damage.
  static FatalOr<std::unique_ptr<RocksDatabase>> Salvage(const std::string& path,
                                                         const RocksTuning& tuning);
  ~RocksDatabase() override;
  RocksDatabase(const RocksDatabase&) = delete;
  RocksDatabase& operator=(const RocksDatabase&) = delete;

  std::unique_ptr<Cursor> NewCursor(ColumnFamily family) const override;
  std::unique_ptr<Cursor> NewRangeCursor(ColumnFamily family, const KeyRange& range,
                                         bool cold) const override;
  absl::Status Get(ColumnFamily family, absl::string_view key, std::string* value) const override;
  absl::StatusOr<std::vector<DamagedKeys>> FindDamage() const override;

  std::unique_ptr<AtomicWrite> NewWrite() override;
  std::vector<std::string> LostFiles() const override;

  // From now on a compaction waits if the tables that it reads hold more than `bytes`, because it
  // writes the same amount again before it removes them.
  void LimitCompactions(uint64_t bytes);
  // A numeric property of the column family `log`, from rocksdb::DB::Properties.
  uint64_t LogProperty(const std::string& name) const;

  rocksdb::ColumnFamilyHandle* handle(ColumnFamily family) const {
    return handles_[IndexOf(family)];
  }
  rocksdb::DB* db() const { return db_.get(); }
  BackgroundPace& pace() const { return *pace_; }
  const WrittenFiles& written_files() const { return written_files_; }
  WrittenFiles& written_files() { return written_files_; }
  // The parts of the log files that were read. The files must be cut to them before the database at
  // this path is opened for writing. Empty if the database is open for writing.
  const WholeSizes& whole_sizes() const { return whole_sizes_; }

 private:
  friend class RocksSink;
  enum class Mode { kCreate, kReadWrite, kReadOnly, kSalvage };

  RocksDatabase() = default;

  // RocksDB sees the log files cut to `sizes`. `wal_filter` may be null.
  static FatalOr<std::unique_ptr<RocksDatabase>> OpenAs(Mode mode, const std::string& path,
                                                        const RocksTuning& tuning,
                                                        const FatalHandler& fatal,
                                                        const WholeSizes& sizes,
                                                        rocksdb::WalFilter* wal_filter);
  // For kReadOnly and kSalvage.
  static FatalOr<std::unique_ptr<RocksDatabase>> OpenToRead(Mode mode, const std::string& path,
                                                            const RocksTuning& tuning);

  WholeSizes whole_sizes_;
  WriteMark last_mark_;
  WrittenFiles written_files_;
  // Each of the three wraps the one before it, and all outlive the database.
  std::unique_ptr<rocksdb::Env> cutting_env_;
  std::unique_ptr<rocksdb::Env> preparing_env_;
  std::unique_ptr<rocksdb::Env> reporting_env_;
  std::unique_ptr<rocksdb::Env> env_;
  std::shared_ptr<BackgroundPace> pace_;
  std::unique_ptr<rocksdb::DB> db_;
  std::vector<rocksdb::ColumnFamilyHandle*> handles_;
};

// DATA_LOSS for corruption, NOT_FOUND, else UNAVAILABLE.
absl::Status StatusOfRocks(const rocksdb::Status& status);

}  // namespace quorum::storage
