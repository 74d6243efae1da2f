// LoopThread is an event loop with a thread of its own. Between two rounds it sleeps until the next
// one is due, or until somebody wakes it.
//
// WakeInline lends a short round to the thread that brings the work
// (base/turns/borrower.h). Only the holder of the *turn* runs a round, so the rounds need
// no lock of their own.
//
// The loop's thread runs every round in which a timer is due, and all rounds for a while after a
// long one. Thousands of elections therefore hold up the thread that reads from the network for one
// round at most.
//
// Thread: Wake, WakeInline and last_round from any; the rest from the owner's.

#pragma once

#include <functional>
#include <memory>
#include <string>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "base/time.h"
#include "storage/directory/worker_thread.h"

namespace quorum::server {

// Remembers a call of Wake until somebody waits, so that no call is missed.
class Waker {
 public:
  Waker() = default;
  Waker(const Waker&) = delete;
  Waker& operator=(const Waker&) = delete;

  void Wake();
  // Returns as soon as Wake has been called since the last return, or at `deadline`. True in the
  // first case.
  bool WaitUntil(MonoTime deadline, const Clock& clock);

 private:
  Mutex mutex_;
  CondVar changed_;
  bool woken_ ABSL_GUARDED_BY(mutex_) = false;
};

class LoopThread {
 public:
  // The longest time between two rounds. It lets others notice a loop that stands still.
  static constexpr Duration kRoundPeriodMax = std::chrono::milliseconds(1000);
  // A round that takes longer is not short.
  static constexpr Duration kShortRoundMax = std::chrono::milliseconds(2);

  // `round` does one round, and returns the latest time for the next one. `clock` outlives the
  // loop.
  LoopThread(const Clock* clock, std::function<MonoTime()> round);
  // Like Stop.
  ~LoopThread();
  LoopThread(const LoopThread&) = delete;
  LoopThread& operator=(const LoopThread&) = delete;

  // No round runs before this.
  void Start(const std::string& name);
  // Waits for the current round to end. No round runs afterwards.
  void Stop();
  bool started() const { return thread_ != nullptr; }

  // Makes a round begin soon, on the loop's thread.
  void Wake();
  // The same, but on any thread. Only for rounds that never wait for a disk or for another thread.
  void WakeInline();
  // The time at which the newest round began.
  MonoTime last_round() const;

 private:
  class Turn;

  const std::shared_ptr<Turn> turn_;
  std::unique_ptr<storage::WorkerThread> thread_;
};

}  // namespace quorum::server
