#include "tests/sim/world/sim_scheduler.h"

#include <algorithm>
#include <chrono>

namespace quorum::sim {

class SimScheduler::Threads final : public Workers {
 public:
  Threads(SimScheduler* scheduler, Duration jitter) : scheduler_(*scheduler), jitter_(jitter) {}

  void Post(Work work) override {
    scheduler_.Add(scheduler_.prng_.Between(Duration::zero(), jitter_), {std::move(work), true});
  }

 private:
  SimScheduler& scheduler_;
  const Duration jitter_;
};

void SimScheduler::RunAfter(Duration wait, std::function<void()> run) {
  Add(wait, {std::move(run), false});
}

std::unique_ptr<Workers> SimScheduler::StartWorkers(size_t threads) {
  return std::make_unique<Threads>(this, threads > 1 ? jitter_ : Duration::zero());
}

void SimScheduler::Add(Duration wait, Task task) {
  if (stopped_) return;
  constexpr Duration kYear = std::chrono::hours(365 * 24);
  const MonoTime due = clock_.Now() + std::clamp(wait, Duration::zero(), kYear);
  tasks_.emplace(std::make_pair(due, ++last_task_), std::move(task));
  WakeAt(due);
}

void SimScheduler::WakeAt(MonoTime due) {
  // SimClock::WorldTimeOf overflows after some hours.
  const MonoTime next = std::min(due, clock_.Now() + Duration(std::chrono::hours(1)));
  queue_.At(std::max(clock_.WorldTimeOf(next), paused_until_), [weak = weak_from_this(), due] {
    if (const std::shared_ptr<SimScheduler> self = weak.lock()) self->RunDue(due);
  });
}

// Tasks that these tasks add wait for their own event, so that a shard can run in between.
void SimScheduler::RunDue(MonoTime due) {
  if (stopped_) return;
  const MonoTime now = clock_.Now();
  if (now < due || queue_.now() < paused_until_) return WakeAt(due);
  const std::pair<MonoTime, uint64_t> last(now, last_task_);
  while (!tasks_.empty() && tasks_.begin()->first <= last) {
    tasks_.extract(tasks_.begin()).mapped().run();
  }
}

void SimScheduler::Drain() {
  for (;;) {
    const auto next = std::find_if(tasks_.begin(), tasks_.end(), [this](const auto& entry) {
      return entry.second.is_work || entry.first.first <= clock_.Now();
    });
    if (next == tasks_.end()) return;
    tasks_.extract(next).mapped().run();
  }
}

void SimScheduler::Stop() {
  stopped_ = true;
  tasks_.clear();
}

}  // namespace quorum::sim
