// RocksStore: the data directory of a node, open for its server.
//
// Open first only reads: lock, acked floor, identity, a WAL without holes, all node and replica
// records, and the tails of all logs. So a refusal changes nothing, and a second start finds the
// same state. Only then does it open the database for writing, which moves the content of the WAL
// into synced tables. Then it writes and syncs the new start of the directory, and raises the floor
// to that write. From here on everything that was recovered is durable, including what an earlier
// process had written but never synced (docs/internals/lessons.md, "Traps for implementers", trap
// 9). (The planted bug RecoveredTailCountsAsSynced leaves that sync out; it is in the simulated
// disk, tests/sim/disk.)
//
// The disk reserve is released before the database is opened for writing, so that a store can open
// on a full disk.
//
// Thread: Open, WatchDisk and destruction by the owner; writer and reader as their headers say.

#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/time.h"
#include "storage/api/image_store.h"
#include "storage/api/log_reader.h"
#include "storage/api/recovery.h"
#include "storage/directory/data_directory.h"
#include "storage/directory/disk_reserve.h"
#include "storage/directory/log_reader_threads.h"
#include "storage/directory/log_writer_thread.h"
#include "storage/directory/read_only_store.h"
#include "storage/images/image_options.h"
#include "storage/layout/recover.h"
#include "storage/layout/store_error.h"
#include "storage/rocksdb/garbage_collector.h"
#include "storage/rocksdb/rocks_database.h"
#include "storage/rocksdb/rocks_options.h"
#include "storage/rocksdb/vital_files.h"

namespace quorum::storage {

class ImageThreads;

struct StoreOptions {
  std::string directory;
  ExpectedIdentity expected;
  RocksTuning tuning;
  RecoveryBudget recovery = kBudgetOfAStart;
  // A random number, not 0, that distinguishes this start of the directory from all others.
  uint64_t start_nonce = 0;
  // writer.clock must be set.
  LogWriterThread::Options writer;
  GarbageCollector::Options collector;
  int reader_threads = 2;
  ImageOptions images;
  // Called only for a directory that was formatted without a node id, while it is locked and before
  // anything is written. It may block. If it is null, such a directory is
  // refused with NODE_MISMATCH.
  std::function<FatalOr<NodeId>(const NodeIdentity& node)> obtain_node_id;
};

class RocksStore {
 public:
  // NOT_FORMATTED, HALF_FORMATTED, LOCKED, CLUSTER_MISMATCH, NODE_MISMATCH, FENCED,
  // BEHIND_ACKED_FLOOR, ACKED_FLOOR_MISSING, CORRUPT, or another reason in store_error.h.
  static FatalOr<std::unique_ptr<RocksStore>> Open(const StoreOptions& options);
  // Completes all submitted writes, answers all queued reads, and unlocks the directory. Nobody may
  // submit or read any more.
  ~RocksStore();
  RocksStore(const RocksStore&) = delete;
  RocksStore& operator=(const RocksStore&) = delete;

  // The state of the store when it opened, with the new incarnation.
  const RecoveredStore& recovered() const { return recovered_; }

  // Both live as long as the store.
  LogWriterThread* writer() { return writer_.get(); }
  LogReader* reader() { return reader_.get(); }

  // Lives as long as the store. Any thread may call these three functions.
  ImageStore* images();
  // The bytes of all images, held or partial. Small images lie in the database, and count there
  // too.
  uint64_t ImageBytes() const;
  // From now on folds and downloads leave so many bytes of the disk free.
  void KeepFreeOfImages(uint64_t bytes);
  // Measures the free space, and adapts the reserve and the compactions to it. The owner calls it
  // from time to time. Absent if the space cannot be measured.
  std::optional<DiskSpace> WatchDisk();
  // `bytes` is the free space above the low-water mark, less a margin. So it is 0 before the disk
  // is `low`, which lasts from crossing the mark until the margin is free again. Any thread may
  // call it.
  void SetHeadroom(uint64_t bytes, bool low);

  // Lists folders on the disk, so it may block. Any thread may call it.
  DiskUse MeasureUse() const;
  // Takes the lock of the database, so it may block too.
  EngineBacklog MeasureBacklog() const;
  uint64_t CountBlobFiles() const {
    return database_->LogProperty(rocksdb::DB::Properties::kNumBlobFiles);
  }
  // As Database::LostFiles. Reads the sizes of files on the disk.
  std::vector<std::string> LostFiles() const { return database_->LostFiles(); }
  // Repairs a lost WAL, and returns the vital files (vital_files.h) that are still lost. While
  // there are any, writes survive no restart. Background work then pauses, because its failure
  // would end a process that may hold the last copy. One thread at a time; it blocks.
  std::vector<std::string> GuardVitalFiles();
  // The last repair, for a store that is about to be destroyed.
  void SaveBeforeClose();
  // As ImageKeeper::FindLost.
  void FindLostImages(std::function<void(const std::vector<LostImage>&)> done);

 private:
  RocksStore();
  std::optional<FatalError> OpenImages(const StoreOptions& options);
  bool ReplaceWal();

  std::string directory_;
  RecoveredStore recovered_;
  // The order matters, because members are destroyed from the last to the first.
  std::unique_ptr<DirectoryLock> lock_;
  std::unique_ptr<DiskReserve> reserve_;
  std::unique_ptr<RocksDatabase> database_;
  std::optional<VitalFiles> vital_files_;
  std::atomic<bool> lacks_vital_files_{false};
  std::unique_ptr<GarbageCollector> collector_;
  std::unique_ptr<ImageThreads> images_;
  std::unique_ptr<LogWriterThread> writer_;
  std::unique_ptr<LogReaderThreads> reader_;
};

}  // namespace quorum::storage
