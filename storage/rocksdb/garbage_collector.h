// GarbageCollector: returns the space of deleted records to the file system.
//
// A trim or a deletion only writes a tombstone. RocksDB removes the records when a compaction reads
// both, and without traffic there is no compaction. In addition, batches are stored in blob files.
// A blob file holds batches of many partitions, and RocksDB removes it only when all of them are
// dead. So a deletion by itself may free no space at all.
//
// The collector has a thread of its own, which does three things:
//   1. It compacts the deleted key ranges. This rewrites only keys. It drops the WAL, and the blob
//      files that held no other batches.
//   2. It compacts each column family that is full of tombstones, because they slow down a start.
//   3. It moves the live batches out of the oldest blob files, if that frees enough (FilesToEmpty).
//
// A deletion in a partition with an ErasureRule also leads to an *erasure*, which ignores the cost.
// It drops the WAL and all deleted keys, and step 3 then empties every blob file up to the newest
// one with a dead batch. One erasure serves all partitions.
//
// The collector stores nothing for a restart, because the tables show which of them still have
// tombstones. Automatic compactions never move batches (rocks_options.cc). Moving needs free space,
// and this class can wait for that while an automatic compaction cannot.
//
// Thread: OnDeleted, SetErasure and SetHeadroom from any; construction and destruction by the
// owner.

#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/ids.h"
#include "base/mutex.h"
#include "base/time.h"
#include "storage/api/log_writer.h"
#include "storage/directory/log_writer_thread.h"
#include "storage/directory/worker_thread.h"
#include "storage/layout/image.h"
#include "storage/rocksdb/rocks_database.h"

namespace quorum::storage {

// The bytes of one blob file.
struct BlobFileUse {
  uint64_t live = 0;
  uint64_t garbage = 0;
};

// How many of `files`, which begin with the oldest, are worth emptying. RocksDB can empty only the
// oldest ones, and it rewrites `key_bytes` of tables for that. While deletions go on (`settled` is
// false), a move must free more, because the next trim may free the same files at no cost. A move
// may free much less if the garbage exceeds `headroom` (GarbageCollector::SetHeadroom).
size_t FilesToEmpty(const std::vector<BlobFileUse>& files, uint64_t key_bytes, bool settled,
                    uint64_t headroom = UINT64_MAX);

// How many of `files` the next move empties, to move about `wanted` live bytes on a disk with
// `free` bytes. `headroom` and `low` are those of GarbageCollector::SetHeadroom.
size_t FilesInOneMove(const std::vector<BlobFileUse>& files, uint64_t wanted, uint64_t free,
                      uint64_t headroom, bool low);

class GarbageCollector {
 public:
  // Dead batches in blob files stay below this share of the live ones and their keys, unless the
  // disk has no room to move the live ones. Each byte that was deleted costs about 1 /
  // kGarbageShare written bytes at most.
  static constexpr double kGarbageShare = 0.5;
  // The shares while the garbage exceeds the headroom, and while there is no headroom.
  static constexpr double kGarbageShareIfScarce = 1.0 / 16;
  static constexpr double kGarbageShareIfFull = 1.0 / 256;
  // While deletions go on, so many dead bytes may stay in addition.
  static constexpr uint64_t kGarbageAllowance = uint64_t{128} << 20;

  struct Options {
    // After a deletion the collector waits this long for further ones, and handles them together.
    // It waits up to six times as long while whole logs are deleted one after the other.
    // Deletions have settled after twice this time without any.
    Duration delay = std::chrono::seconds(5);
    // Without deletions the collector runs at this interval. It then also repeats what has failed.
    Duration period = std::chrono::seconds(60);
    // The size of the live batches that are moved at a time. It is more if the tables with the keys
    // of the log are large, because each move rewrites these tables.
    uint64_t move_bytes = uint64_t{256} << 20;
    // Trims of so many bytes end the delay, so that a fast writer cannot fill the disk meanwhile.
    uint64_t urgent_bytes = uint64_t{48} << 20;
  };

  // `database`, open for writing at `path`, and `clock` outlive the collector.
  GarbageCollector(const Options& options, std::string path, RocksDatabase* database,
                   const Clock* clock);
  // Ends all flushes and compactions of the database, so the owner must close it next.
  ~GarbageCollector();

  void OnDeleted(const Deletion& deletion);
  void SetErasure(const ErasureRule& rule);
  // The share of the headroom that garbage may take, and whether the disk is below its low-water
  // mark.
  void SetHeadroom(uint64_t bytes, bool low);
  // A paused collector begins no flush and no compaction. Any thread may call this.
  void SetPaused(bool paused) { paused_ = paused; }

 private:
  // Deletions that the collector has not handled yet.
  struct Backlog {
    void Add(const KeyRange& range);

    // From the first key of a range to its end. At most one entry for each partition or table.
    std::map<std::string, std::string> ranges;
    // The bytes of tables that may be rewritten for them.
    uint64_t credit = 0;
    // A deletion of unknown size is among them, so the credit is no limit.
    bool forced = false;
  };

  void Run();
  // Waits for deletions for at most `time`, and adds them to `backlog`. False if there were none.
  bool Wait(Duration time, Backlog* backlog) ABSL_LOCKS_EXCLUDED(mutex_);
  // The key ranges of the log's tables that have tombstones.
  Backlog FindBacklog() const;
  // Drops the deleted records if the credit suffices. Ranges that have failed stay in `backlog`.
  void Drop(Backlog* backlog);
  // Writes all memtables to tables, which frees the WAL. False if that has failed.
  bool Flush();
  void PlanErasure(Duration wait) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void EraseIfDue() ABSL_LOCKS_EXCLUDED(mutex_);
  void DropTombstones(ColumnFamily family);
  void MoveLiveBatches(bool settled);
  // The share of the blob files, counted from the oldest, that must be emptied next. Absent if
  // there is too little garbage, or no room to move the live batches.
  std::optional<double> NextCutoff(bool settled) ABSL_LOCKS_EXCLUDED(mutex_);
  // Compacts `range`, or everything if it is null. Batches move only with a `cutoff`. False if the
  // compaction has failed.
  bool Compact(ColumnFamily family, const KeyRange* range, std::optional<double> cutoff);

  const Options options_;
  const std::string path_;
  RocksDatabase& database_;
  const Clock& clock_;
  std::atomic<bool> cancelled_{false};
  std::atomic<bool> paused_{false};
  // The blob files up to this number must go. Only the collector's thread uses it.
  uint64_t erase_through_ = 0;

  Mutex mutex_;
  CondVar changed_;
  Backlog deleted_ ABSL_GUARDED_BY(mutex_);
  // Counts the deletions of whole logs.
  uint64_t logs_deleted_ ABSL_GUARDED_BY(mutex_) = 0;
  // ErasureRule::wait of the partitions that have a rule.
  std::map<PartitionId, Duration> erasure_waits_ ABSL_GUARDED_BY(mutex_);
  MonoTime erase_at_ ABSL_GUARDED_BY(mutex_) = kNever;
  uint64_t headroom_ ABSL_GUARDED_BY(mutex_) = UINT64_MAX;
  bool low_ ABSL_GUARDED_BY(mutex_) = false;
  // The garbage that the last run has left, and whether the headroom has fallen too far since.
  uint64_t garbage_left_ ABSL_GUARDED_BY(mutex_) = 0;
  bool needs_space_ ABSL_GUARDED_BY(mutex_) = false;

  // Declared last, so that the thread ends before anything that it uses is destroyed.
  std::unique_ptr<WorkerThread> thread_;
};

}  // namespace quorum::storage
