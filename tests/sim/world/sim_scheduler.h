// SimScheduler: the pollers and workers of one simulated process. Its timers follow the clock of
// the node, and nothing runs while the process is paused.
//
// Lifecycle: owned by shared_ptr, because events may outlive it. Thread: the simulator's only one.

#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <utility>

#include "base/prng.h"
#include "base/time.h"
#include "service/rpc/scheduler.h"
#include "tests/sim/world/event_queue.h"
#include "tests/sim/world/sim_clock.h"

namespace quorum::sim {

class SimScheduler final : public Scheduler, public std::enable_shared_from_this<SimScheduler> {
 public:
  // Work for several threads waits up to `jitter`, so that it overtakes other work.
  SimScheduler(EventQueue* queue, const SimClock* clock, const WorldTime* paused_until,
               Duration jitter, Prng prng)
      : queue_(*queue),
        clock_(*clock),
        paused_until_(*paused_until),
        jitter_(jitter),
        prng_(prng) {}

  void RunAfter(Duration wait, std::function<void()> run) override;
  std::unique_ptr<Workers> StartWorkers(size_t threads) override;

  // Must be called if the pause or the rate of the clock has changed.
  void Wake() { WakeAt(clock_.Now()); }
  // Runs the queued work and the due timers, and all that they add, although no time passes.
  void Drain();
  // Drops all work and all timers, now and later.
  void Stop();

 private:
  class Threads;
  struct Task {
    Work run;
    // It is the work of a worker, and not a timer.
    bool is_work = false;
  };

  void Add(Duration wait, Task task);
  void WakeAt(MonoTime due);
  void RunDue(MonoTime due);

  EventQueue& queue_;
  const SimClock& clock_;
  const WorldTime& paused_until_;
  const Duration jitter_;
  Prng prng_;
  bool stopped_ = false;
  uint64_t last_task_ = 0;
  // By time, and then in the order in which they were added.
  std::map<std::pair<MonoTime, uint64_t>, Task> tasks_;
};

}  // namespace quorum::sim
