// DiskWatchdog: detects a disk that does not answer, without using the disk
// (docs/internals/architecture.md, "Strict storage").
//
// If a sync takes longer than the fetch timeout, the node hands over everything that another voter
// can lead, because no record can become durable here. It repeats this each time the same time has
// passed again, because it may have been elected in between. If a sync takes much longer, it will
// probably never end. The process then ends, so that its supervisor learns of the fault.
//
// Thread: Round from one thread of its own, which never waits. Tell from another thread, because it
// writes to the log, which may be on the same disk. stalls from any.

#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <optional>

#include "base/time.h"
#include "storage/api/sync_watchdog.h"

namespace quorum::server {

class DiskWatchdog {
 public:
  struct Limits {
    // After this time, everything is handed over.
    Duration resign;
    // After this time, the process ends.
    Duration give_up;
  };
  struct Actions {
    // Hands over everything. Returns false if the shards could not be asked; the next round then
    // tries again.
    std::function<bool()> resign;
    // Ends the process. The argument is the time that the sync has taken so far.
    std::function<void(Duration)> give_up;
  };

  // All pointers must outlive the watchdog.
  DiskWatchdog(const Clock* clock, const storage::SyncWatchdog* syncs, const Limits& limits,
               Actions actions);

  // Checks once. Returns the time of the next check.
  MonoTime Round();

  // Writes to the log what has changed since the last call.
  void Tell();

  // The number of syncs that took longer than the first limit.
  uint64_t stalls() const { return stalls_; }
  // Whether such a sync was running at the last Round.
  bool stalled() const { return stalled_; }

 private:
  const Clock& clock_;
  const storage::SyncWatchdog& syncs_;
  const Limits limits_;
  const Actions actions_;
  std::atomic<uint64_t> stalls_{0};
  std::atomic<bool> stalled_{false};
  // The state that the last Tell has logged.
  uint64_t told_stalls_ = 0;
  bool told_stalled_ = false;
  // Set while the running sync is over the limit: the time of the next hand-over.
  std::optional<MonoTime> resign_at_;
  // When the next Round is due, and when the process has last resumed from a long pause.
  MonoTime next_ = kNever;
  MonoTime resumed_at_ = MonoTime::min();
};

}  // namespace quorum::server
