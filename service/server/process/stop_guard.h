// StopGuard: makes a stop end even if a step of it hangs. Each second it logs what the stop waits
// for. At the deadline it ends the process. That is as safe as a crash: acknowledged records are
// synced, and the other nodes elect new leaders by themselves.
//
//   StopGuard guard(clock, deadline, &EndOfStop);
//   guard.WaitFor([] { return "successors of 3 partitions"; });
//   ...
//
// Thread: the owner's. The function given to WaitFor runs on the guard's thread.

#pragma once

#include <functional>
#include <string>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "base/time.h"
#include "service/server/process/loop_thread.h"

namespace quorum::server {

class StopGuard {
 public:
  // Returns a text for people: what the stop waits for.
  using Describe = std::function<std::string()>;

  // `end` is called once, at `deadline`. It should not return.
  StopGuard(const Clock& clock, MonoTime deadline, std::function<void()> end);

  // Begins the next step of the stop.
  void WaitFor(Describe what);

 private:
  MonoTime Round();

  const Clock& clock_;
  const MonoTime deadline_;
  const std::function<void()> end_;
  Mutex mutex_;
  Describe what_ ABSL_GUARDED_BY(mutex_);
  MonoTime tell_at_ ABSL_GUARDED_BY(mutex_) = kNever;
  bool ended_ ABSL_GUARDED_BY(mutex_) = false;
  LoopThread thread_;
};

}  // namespace quorum::server
