// LeadThread is the event loop that owns all state of LeadService (partition assignment): client
// streams, proxied streams (relays) and group coordinators. gRPC threads and Raft event loops
// (shards) only post to it, so that state needs no lock, and a slow rebalance delays no append.
//
// Thread: any, except for LeadTimer.

#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "base/time.h"
#include "service/rpc/scheduler.h"

namespace quorum::frontend {

class LeadThread : public std::enable_shared_from_this<LeadThread> {
 public:
  explicit LeadThread(Scheduler& scheduler)
      : scheduler_(scheduler), thread_(scheduler.StartWorkers(1)) {}

  // Work runs in the order of the calls. Each stream, relay and call has at most a few tasks
  // queued.
  void Post(std::function<void()> work);
  void PostAfter(Duration wait, std::function<void()> work);
  // Runs the queued work, and ends the thread. Later work is dropped, because timers and shards may
  // outlive the objects that it would use.
  void Stop();

 private:
  Scheduler& scheduler_;
  Mutex mutex_;
  std::unique_ptr<Workers> thread_ ABSL_GUARDED_BY(mutex_);
};

// Calls a function on the lead thread, at a given time or earlier. Thread: the lead thread.
class LeadTimer {
 public:
  LeadTimer(std::shared_ptr<LeadThread> thread, const Clock& clock, std::function<void()> ring)
      : thread_(std::move(thread)), clock_(clock), ring_(std::move(ring)) {}

  // Fires once, no later than the earliest `due` that was set. The timer is a member of `owner`,
  // and does not fire after that is destroyed.
  void SetBy(MonoTime due, std::weak_ptr<void> owner);

 private:
  const std::shared_ptr<LeadThread> thread_;
  const Clock& clock_;
  const std::function<void()> ring_;
  MonoTime due_ = kNever;
};

}  // namespace quorum::frontend
