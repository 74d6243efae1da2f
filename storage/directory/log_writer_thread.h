// LogWriterThread: the thread that writes to the database.
//
// A sync is slow, and a shard may answer only after its writes are synced. If each shard synced its
// own writes, the disk would do one small sync after the other, and each shard would wait for all
// of them. So a shard only queues its write set and goes on. This thread merges all queued sets
// into one write with one sync; meanwhile the next group collects. Then it calls the completions in
// the order of Submit.
//
//   write and sync  ->  raise the acked floor, if a set asked for it  ->  completions
//
// No other order is correct. If the floor were raised before the sync, a power cut could leave the
// floor above the database, and the node would refuse to start. If a completion ran before the
// floor was raised, the node could send a vote, lose it in a crash, and not notice the loss. A
// raise costs a second sync, so only the sets with exact_floor wait for it.
//
// Guarantees:
//   1. completions run in the order of Submit, after the sync of their group;
//   2. the completion of an exact_floor set runs after the floor covers it;
//   3. for other sets the floor follows within floor_lag, and earlier if nothing is queued;
//   4. after a failed write or sync no completion runs and no write starts, because the process
//      ends.
//
// Thread: Submit, SetErasure, counts: any. Everything else happens on the writer's own thread.

#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/cluster/known_starts.h"
#include "base/ids.h"
#include "base/meters/histogram.h"
#include "base/mutex.h"
#include "base/time.h"
#include "storage/api/log_writer.h"
#include "storage/api/sync_watchdog.h"
#include "storage/directory/acked_floor.h"
#include "storage/directory/engine.h"
#include "storage/directory/worker_thread.h"
#include "storage/layout/store_error.h"

namespace quorum::storage {

// DieOf ends the process after its store has failed while it was in use. A failed sync cannot be
// repeated, because the kernel drops the pages that it could not write and reports success for the
// next sync. So the process must not go on, not even to clean up.
//
// Prints `FATAL reason=<reason> <message>` to standard error and ends the process at once with the
// error's exit code. Does not return.
[[noreturn]] void DieOf(const FatalError& error);

// Called when the store must no longer be used. It must not return. The default is DieOf.
using FatalHandler = std::function<void(const FatalError&)>;

// A synced write has deleted the records of a partition below `end`, its tombstone, or an image.
struct Deletion {
  PartitionId partition;
  Offset end = kOffsetLimit;
  // About how many bytes of batches. Only a trim knows it.
  std::optional<uint64_t> bytes = std::nullopt;
  enum class Kind { kRecords, kTombstone, kImage };
  Kind kind = Kind::kRecords;
};

class LogWriterThread : public LogWriter {
 public:
  struct Options {
    const Clock* clock = nullptr;
    // Is told when a sync begins and ends. Outlives the writer. If it is null, the writer uses one
    // of its own.
    SyncWatchdog* watchdog = nullptr;
    // A floor that is behind the database is raised after this time at the latest. It must be
    // durable within 50 ms (docs/internals/architecture.md, "The acked floor"); the difference is
    // for the sync of the raise.
    Duration floor_lag = std::chrono::milliseconds(40);
    // The floor is raised earlier if no set was queued for this time.
    Duration floor_idle = std::chrono::milliseconds(10);
    // A group takes no further sets once its batches have this size. The rest of the queue is the
    // next group.
    size_t group_bytes_max = size_t{4} << 20;
    FatalHandler fatal = DieOf;
    // Called for each partition of which a synced write has deleted something. May be empty.
    std::function<void(const Deletion&)> on_deleted;
    // Gets the rules of SetErasure, on the thread of its caller. May be empty.
    std::function<void(const ErasureRule&)> on_erasure_rule;
  };

  struct Counts {
    uint64_t write_sets = 0;
    // Writes to the database, each with one sync.
    uint64_t syncs = 0;
    uint64_t bytes = 0;
    // Syncs of the floor's file.
    uint64_t floor_syncs = 0;
    // The times of these writes and syncs.
    Histogram::Counts sync_times;
    Histogram::Counts floor_sync_times;
  };

  // `database` outlives the writer. `synced_number` is the number of the newest write in it. Each
  // write also stores the changes of `starts`, and `starts` learns the number of each synced write.
  LogWriterThread(Options options, Database* database, std::unique_ptr<AckedFloor> floor,
                  uint64_t synced_number, std::shared_ptr<KnownStarts> starts);
  // Writes and completes all queued sets, and raises the floor.
  ~LogWriterThread() override;

  void Submit(WriteSet set, std::function<void()> on_durable) override;
  void SetErasure(const ErasureRule& rule) override;

  // The engine calls this before and after each fsync. If the calling thread is a writer inside a
  // write, the watchdog's timer restarts. Fsyncs of other threads do not count, because they
  // would hide a hung WAL.
  static void NoteFsync();

  Counts counts() const;
  const SyncWatchdog& watchdog() const { return *watchdog_; }

 private:
  struct Queued {
    WriteSet set;
    std::function<void()> on_durable;
  };

  void Run();
  // Waits for work. False if the thread must end and nothing is queued. An empty group means that
  // the floor must be raised.
  bool WaitForGroup(std::vector<Queued>* group) ABSL_LOCKS_EXCLUDED(mutex_);
  void TakeGroup(std::vector<Queued>* group) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Commit(const std::vector<Queued>& group, AtomicWrite* write);
  void Complete(const std::vector<Queued>& group);
  void TellDeleted(const WriteSet& set) const;
  void RaiseFloor();
  bool FloorIsBehind() const { return floor_->number() < synced_number_; }
  // How long until the floor must be raised, when it is behind.
  Duration FloorDueIn(MonoTime now) const;

  const Options options_;
  Database& database_;
  const std::unique_ptr<AckedFloor> floor_;
  uint64_t synced_number_;
  // The highest level of any PutFormatLevel so far.
  uint32_t format_level_ = 0;
  const std::shared_ptr<KnownStarts> starts_;
  // When the oldest write that the floor does not cover was synced.
  MonoTime behind_since_;
  SyncWatchdog own_watchdog_;
  SyncWatchdog* const watchdog_;

  std::atomic<uint64_t> write_sets_{0};
  std::atomic<uint64_t> bytes_{0};
  Histogram sync_times_;
  Histogram floor_sync_times_;

  Mutex mutex_;
  CondVar changed_;
  // Bounded, because each shard limits the sets that it has in flight.
  std::deque<Queued> queue_ ABSL_GUARDED_BY(mutex_);
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;

  // Declared last, so that the thread ends before anything that it uses is destroyed.
  std::unique_ptr<WorkerThread> thread_;
};

}  // namespace quorum::storage
