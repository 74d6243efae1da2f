#include "storage/rocksdb/rocks_options.h"

#include <rocksdb/cache.h>
#include <rocksdb/listener.h>
#include <rocksdb/table.h>
#include <sys/resource.h>

#include <algorithm>
#include <cstdarg>
#include <cstdio>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "storage/layout/image.h"
#include "storage/layout/store_error.h"
#include "storage/rocksdb/background_pace.h"
#include "storage/rocksdb/unfinished_blobs.h"

namespace quorum::storage {
namespace {

// The number of memtables of one column family that may wait for a flush, in addition to the one
// that is being written. If there are more, writes wait. All families are flushed together, so they
// share the number.
constexpr int kMemtablesMax = 4;

// Sends warnings and errors of the database to our own log, so that no LOG files appear in the
// directory.
class GlogLogger : public rocksdb::Logger {
 public:
  GlogLogger() : rocksdb::Logger(rocksdb::InfoLogLevel::WARN_LEVEL) {}

  using rocksdb::Logger::Logv;
  void Logv(const char* format, va_list arguments) override {
    char line[1024];
    const int size = vsnprintf(line, sizeof(line), format, arguments);
    if (size > 0) LOG(WARNING) << "rocksdb: " << line;
  }
};

// RocksDB reports the error of a compaction on the thread that began it, without the family.
thread_local bool compacts_log = false;

// A background error is fatal. Written data may be lost, and an automatic resume would hide that.
// The exception is old damage that a compaction finds in the log. That compaction has changed
// nothing, and the damage concerns only the replicas that read it.
class FatalListener : public rocksdb::EventListener {
 public:
  explicit FatalListener(FatalHandler fatal) : fatal_(std::move(fatal)) {}

  void OnCompactionBegin(rocksdb::DB*, const rocksdb::CompactionJobInfo& job) override {
    compacts_log = job.cf_name == NameOf(ColumnFamily::kLog);
  }

  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* error) override {
    // Closing the database has interrupted this job. The next opening repeats it.
    if (error->IsShutdownInProgress()) return;
    const bool old_damage = reason == rocksdb::BackgroundErrorReason::kCompaction &&
                            (error->IsCorruption() || error->IsPathNotFound());
    if (old_damage && compacts_log) {
      // Otherwise RocksDB would refuse all writes from now on.
      *error = rocksdb::Status::OK();
      return;
    }
    fatal_(DamageError(old_damage ? kCorrupt : kIoError,
                       absl::StrCat("The database failed in the background (reason ",
                                    static_cast<int>(reason), "): ", error->ToString())));
  }

 private:
  const FatalHandler fatal_;
};

// A quarter of the files that the process may open, so that connections always find descriptors.
int OpenTablesAndBlobsMax() {
  constexpr rlim_t kEnough = 16'384;
  rlimit limit{};
  CHECK_EQ(getrlimit(RLIMIT_NOFILE, &limit), 0);
  return static_cast<int>(std::min(limit.rlim_cur / 4, kEnough));
}

rocksdb::ColumnFamilyOptions MetadataFamily(const RocksTuning& tuning,
                                            const std::shared_ptr<rocksdb::TableFactory>& table) {
  rocksdb::ColumnFamilyOptions options;
  options.table_factory = table;
  options.write_buffer_size = tuning.metadata_memtable_bytes;
  options.max_write_buffer_number = kMemtablesMax;
  options.compression = rocksdb::kNoCompression;
  return options;
}

// The log is written once and in order, read in order, and removed by ranges. So it needs few
// compactions, and its batches are stored in blob files. Automatic compactions do not move
// batches to other blob files, because that needs free space and a compaction does not wait for it.
// GarbageCollector moves them.
rocksdb::ColumnFamilyOptions LogFamily(const RocksTuning& tuning,
                                       const std::shared_ptr<rocksdb::TableFactory>& table) {
  rocksdb::ColumnFamilyOptions options = MetadataFamily(tuning, table);
  options.write_buffer_size = tuning.log_memtable_bytes;
  options.level0_file_num_compaction_trigger = 8;
  // The tables hold only keys, so compactions keep up unless a damaged table blocks them. Writes
  // then go on for long enough to replace the disk.
  options.level0_slowdown_writes_trigger = 4096;
  options.level0_stop_writes_trigger = 4096;
  // A trim rewrites whole tables, so they are small.
  options.target_file_size_base = uint64_t{16} << 20;
  // A compaction starts only if its inputs fit into half of the free space, even if all their keys
  // are deleted (RocksStore::WatchDisk). The default of 25 tables would not fit on a full disk.
  options.max_compaction_bytes = 4 * options.target_file_size_base;
  options.max_bytes_for_level_base = uint64_t{8} * tuning.log_memtable_bytes;
  options.bottommost_compression = rocksdb::kLZ4Compression;
  options.enable_blob_files = true;
  options.min_blob_size = tuning.blob_bytes_min;
  options.blob_file_size = uint64_t{64} << 20;
  options.blob_compression_type = rocksdb::kNoCompression;
  return options;
}

}  // namespace

rocksdb::DBOptions MakeDatabaseOptions(const RocksTuning& tuning, const FatalHandler& fatal) {
  rocksdb::DBOptions options;
  options.env = tuning.env;
  // Both are off by default today. Either could mislead WrittenFiles about the files that must
  // exist.
  options.async_wal_precreate = false;
  options.reuse_manifest_on_open = false;
  options.info_log = std::make_shared<GlogLogger>();
  options.listeners.push_back(std::make_shared<FatalListener>(fatal));
  options.listeners.push_back(NewAbandonedBlobDeleter(tuning.env));

  // Only an incomplete last record may be dropped; with damage before it the database does not
  // open. WAL files are not recycled, because old records would follow the new ones.
  options.wal_recovery_mode = rocksdb::WALRecoveryMode::kTolerateCorruptedTailRecords;
  options.recycle_log_file_num = 0;
  options.track_and_verify_wals_in_manifest = true;
  options.paranoid_checks = true;
  // The hint also reaches blob files, where it switches off the kernel's readahead. Each batch is a
  // blob, so a replay of small ones would wait for the disk once for each page.
  options.advise_random_on_open = false;
  // A compaction that has read fewer keys than its inputs hold must not replace them.
  options.compaction_verify_record_count = true;
  // The content of the WAL is flushed to synced tables before the database is used.
  options.avoid_flush_during_recovery = false;
  // All column families are flushed together. So the tables never contain the number of a synced
  // write without everything that was written with it (wal_check.h).
  options.atomic_flush = true;
  options.max_bgerror_resume_count = 0;

  options.max_total_wal_size = tuning.wal_bytes_max;
  options.max_background_jobs = 2;
  options.max_open_files = OpenTablesAndBlobsMax();
  // Each shard of that cache keeps at least one file open, so 64 shards would exceed a low limit.
  options.table_cache_numshardbits = 2;
  options.max_manifest_file_size = uint64_t{16} << 20;
  // Each piece goes to the disk at once. Otherwise the pauses between the pieces would not help.
  options.bytes_per_sync = BackgroundPace::kPieceBytes;
  options.writable_file_max_buffer_size = BackgroundPace::kPieceBytes;
  options.skip_stats_update_on_db_open = true;
  options.stats_dump_period_sec = 0;
  options.stats_persist_period_sec = 0;
  return options;
}

std::vector<rocksdb::ColumnFamilyDescriptor> MakeColumnFamilies(const RocksTuning& tuning) {
  rocksdb::BlockBasedTableOptions table_options;
  table_options.block_cache = rocksdb::NewLRUCache(tuning.block_cache_bytes);
  const std::shared_ptr<rocksdb::TableFactory> table(
      rocksdb::NewBlockBasedTableFactory(table_options));
  std::vector<rocksdb::ColumnFamilyDescriptor> families;
  for (const ColumnFamily family : kColumnFamilies) {
    const bool is_log = family == ColumnFamily::kLog;
    families.emplace_back(NameOf(family),
                          is_log ? LogFamily(tuning, table) : MetadataFamily(tuning, table));
  }
  return families;
}

rocksdb::WriteOptions SyncedWrite() {
  rocksdb::WriteOptions options;
  options.sync = true;
  options.disableWAL = false;
  return options;
}

}  // namespace quorum::storage
