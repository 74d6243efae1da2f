// SyncWatchdog: tells how long the current sync has been running. A thread that touches a hanging
// disk hangs too. So the start time of the sync is kept in memory, and a thread that checks it
// never waits for the disk.
//
// Thread: Begin and End are called by the log writer alone; Outstanding by any thread.

#pragma once

#include <atomic>

#include "base/time.h"

namespace quorum::storage {

class SyncWatchdog {
 public:
  // A sync starts, which ends the one before.
  void Begin(MonoTime now) { began_.store(now, std::memory_order_release); }
  void End() { began_.store(kNever, std::memory_order_release); }

  // How long the current sync has been running at `now`; zero if there is none.
  Duration Outstanding(MonoTime now) const {
    const MonoTime began = began_.load(std::memory_order_acquire);
    return began < now ? now - began : Duration::zero();
  }

 private:
  std::atomic<MonoTime> began_{kNever};
};

}  // namespace quorum::storage
