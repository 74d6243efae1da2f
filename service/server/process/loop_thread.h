// LoopThread: a thread that runs the rounds of an event loop. Between two rounds it sleeps until
// the next one is due, or until somebody wakes it because there is work.
//
//   Waker waker;
//   Shard shard(config, seams, [&waker] { waker.Wake(); });
//   LoopThread thread("shard-0", &clock, &waker, [&shard] { return shard.RunOnce(); });
//   ...
//   thread.Stop();
//
// Thread: Waker::Wake and LoopThread::last_round from any; the rest from the owner's.

#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "absl/base/thread_annotations.h"
#include "service/base/mutex.h"
#include "service/base/time.h"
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

  // `round` does one round, and returns the latest time for the next one. The thread starts at
  // once. `clock` and `waker` outlive it.
  LoopThread(const std::string& name, const Clock* clock, Waker* waker,
             std::function<MonoTime()> round);
  // Like Stop.
  ~LoopThread();
  LoopThread(const LoopThread&) = delete;
  LoopThread& operator=(const LoopThread&) = delete;

  // Waits for the current round to end, and ends the thread. No round runs afterwards.
  void Stop();

  // The time at which the newest round began.
  MonoTime last_round() const { return MonoTime(Duration(last_round_.load())); }

 private:
  void Run();

  const Clock& clock_;
  Waker& waker_;
  const std::function<MonoTime()> round_;
  std::atomic<int64_t> last_round_;
  std::atomic<bool> stopping_{false};
  std::unique_ptr<storage::WorkerThread> thread_;
};

}  // namespace quorum::server
