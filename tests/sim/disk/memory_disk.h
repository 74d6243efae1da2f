// MemoryDisk: the disk of one simulated node. It stores the same keys and values as
// storage/rocksdb, encodes them with the same code, and recovers with the same code. Only
// durability is simulated: the simulator decides when a sync or a read completes, and what a crash
// leaves.
//
//   Submit -> queue (only in memory) -> CompleteWrites: one group is written and synced, the floor
//   is raised, and the completions are called in order.
//
// A real disk has more states than "written" and "lost", and the simulator needs them to find
// errors. After a crash, each queued write set is in one of three states: lost, only in the page
// cache of the operating system, or on the disk while the floor does not cover it yet. The page
// cache survives the end of the process but not a power cut. So a restarted node can read data that
// is not durable, until Recover makes it durable.
//
// Guarantees:
//   1. after any Crash the disk holds a prefix of the submitted write sets, which contains all
//      completed ones (except after the faults below);
//   2. completions run in the order of Submit, and none runs for a write set that a crash took;
//   3. the acked floor is never above the number of the newest synced group, and covers each
//      exact_floor set before its completion runs. For other groups it is one group behind.
//
// Thread: one, the simulator's. Completions run inside CompleteWrites and CompleteReads.

#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/cluster/known_starts.h"
#include "base/ids.h"
#include "base/prng.h"
#include "base/time.h"
#include "storage/api/image_store.h"
#include "storage/api/log_reader.h"
#include "storage/api/log_writer.h"
#include "storage/api/recovery.h"
#include "storage/api/sync_watchdog.h"
#include "storage/api/write_set.h"
#include "storage/layout/recover.h"
#include "storage/layout/store_error.h"
#include "storage/layout/write_encoder.h"
#include "tests/sim/disk/memory_image.h"

namespace quorum::storage {

// The state of the queued write sets after a crash, oldest first. The first `synced` are on the
// disk, the next ones up to `written` are only in the page cache, and the rest is lost. A power cut
// has written == synced. A value above the queue's length means all of it.
struct CrashOutcome {
  size_t synced = 0;
  size_t written = 0;
};

class SimulatedImages;

class MemoryDisk : public LogWriter, public LogReader {
 public:
  // `clock` must outlive the disk; it is read for the watchdog only.
  explicit MemoryDisk(const Clock* clock);
  ~MemoryDisk() override;
  MemoryDisk(const MemoryDisk&) = delete;
  MemoryDisk& operator=(const MemoryDisk&) = delete;

  // Submit calls `writes_pending` if the queue was empty before, and Read calls `reads_pending`
  // likewise. They are the place to schedule CompleteWrites or CompleteReads after a latency. If
  // such a call leaves a part of the queue, its caller schedules the next one.
  void SetObservers(std::function<void()> writes_pending, std::function<void()> reads_pending);

  // Formats a blank disk. A disk that is already formatted for the same cluster, node and directory
  // is not changed. CLUSTER_MISMATCH, NODE_MISMATCH or DIRECTORY_MISMATCH if it is formatted for
  // others.
  std::optional<FatalError> Format(const FormatPlan& plan);
  bool formatted() const { return !image_.empty(); }

  // Opens the disk at the start of a process: checks identity, fence and floor, rebuilds the
  // replicas, writes the new start, and makes all surviving writes durable. A refusal changes
  // nothing.
  std::optional<FatalError> Recover(const ExpectedIdentity& expected, RecoveredStore* result);

  void Submit(WriteSet set, std::function<void()> on_durable) override;
  void Read(const ReadRequest& request, std::function<void(ReadResult)> done) override;
  void ReadPoint(PartitionId partition, Offset point,
                 std::function<void(PointResult)> done) override;

  // The image store, which lives as long as the disk. Each step of its work waits as a read, and
  // each manifest as a write set. So one call may need CompleteReads and CompleteWrites several
  // times.
  ImageStore& images();
  // Its sizes and faults (simulated_images.h).
  SimulatedImages& simulated_images() { return *images_; }
  const SimulatedImages& simulated_images() const { return *images_; }

  bool HasPending() const { return !queue_.empty(); }
  size_t PendingWriteSets() const { return queue_.size(); }
  // Syncs the first `count` queued write sets as one group. False if it did nothing, because the
  // disk is stuck or nothing is queued.
  bool CompleteWrites(size_t count);

  bool HasPendingReads() const { return !reads_.empty(); }
  // Answers the first `count` reads from the durable state. False if it did nothing, as above.
  bool CompleteReads(size_t count);

  // Raises the floor to the newest synced group, as the real writer does if it is idle.
  void RaiseIdleFloor();

  // Ends the process that uses the disk. Queued completions and reads are dropped.
  void Crash(const CrashOutcome& outcome);
  // The machine loses power while no process runs: the page cache is gone too.
  void PowerCut();

  // A stuck disk completes nothing, while the watchdog keeps measuring.
  void SetStuck(bool stuck) { stuck_ = stuck; }
  bool stuck() const { return stuck_; }

  // Faults that a correct disk does not have. Only Wipe and RestoreDirectory change the acked
  // floor.
  //
  // Empties the directory, as if the disk was replaced.
  void Wipe();
  // Copies the database, and puts the copy back later, like a restored backup.
  MemoryImage SaveDatabase() const { return image_; }
  void RestoreDatabase(MemoryImage image) { image_ = std::move(image); }
  // The same for the whole directory, like a restored volume. No process may use it meanwhile. The
  // acked floor is then as old as the database, so nothing in the directory shows what it has
  // forgotten.
  struct Directory {
    MemoryImage database;
    std::optional<uint64_t> floor;
    std::map<std::string, std::string> image_files = {};
  };
  Directory SaveDirectory() const;
  void RestoreDirectory(Directory directory);
  // Removes everything about replicas and keeps the node's own records, so that neither the node
  // nor its peers notice the loss. No real disk does that. The simulator does it to see whether its
  // own checks find the consequences.
  void ForgetReplicas();
  // Marks the directory as one that must never be started again, as AckedFloor::Fence does.
  void Fence(std::string why) { fence_ = std::move(why); }
  bool fenced() const { return fence_.has_value(); }
  // Inverts a random bit of a random value of the family. False when the family is empty.
  bool FlipBit(ColumnFamily family, Prng* prng);
  // Inverts a random bit of a random batch of the partition. False when its log is empty.
  bool FlipBitOfLog(PartitionId partition, Prng* prng);

  // The durable state, for checks.
  const MemoryImage& image() const { return image_; }
  uint64_t acked_floor() const { return floor_.value_or(0); }
  uint64_t synced_number() const { return synced_number_; }
  // Syncs of the database since construction. Raises of the floor are counted separately.
  uint64_t syncs() const { return syncs_; }
  uint64_t floor_syncs() const { return floor_syncs_; }
  const SyncWatchdog& watchdog() const { return watchdog_; }

 private:
  struct Pending {
    WriteSet set;
    std::function<void()> on_durable;
  };

  void QueueRead(std::function<void()> read);
  // Applies `sets` as the next synced group.
  void ApplyGroup(const std::vector<WriteSet>& sets);
  void RaiseFloor(uint64_t number);
  // Everything that was written is durable from now on.
  void CountSync();
  std::optional<FatalError> CheckFloor(uint64_t recovered_number) const;

  const Clock& clock_;
  std::function<void()> writes_pending_;
  std::function<void()> reads_pending_;
  std::deque<Pending> queue_;
  std::deque<std::function<void()>> reads_;
  // Write sets that an earlier process has written but not synced, and that were not recovered yet.
  std::vector<WriteSet> page_cache_;
  // The content of the database. All of it is durable, unless platter_ is present.
  MemoryImage image_;
  // The durable content while the recovered write sets are not durable (only with the planted bug
  // RecoveredTailCountsAsSynced).
  std::optional<MemoryImage> platter_;
  // The starts that are known to the process that uses the disk.
  std::shared_ptr<KnownStarts> starts_;
  // Rises with each start and never falls, even if the disk is restored to an older state.
  uint64_t last_nonce_ = 0;
  // Why the directory must not be started again.
  std::optional<std::string> fence_;
  // Absent if there is no floor file.
  std::optional<uint64_t> floor_;
  uint64_t synced_number_ = 0;
  uint64_t syncs_ = 0;
  uint64_t floor_syncs_ = 0;
  bool stuck_ = false;
  SyncWatchdog watchdog_;
  const std::unique_ptr<SimulatedImages> images_;
};

}  // namespace quorum::storage
