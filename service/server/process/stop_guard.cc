#include "service/server/process/stop_guard.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/check.h"

namespace quorum::server {
namespace {

constexpr Duration kTellPeriod = std::chrono::seconds(1);

}  // namespace

StopGuard::StopGuard(const Clock& clock, MonoTime deadline, std::function<void()> end)
    : clock_(clock),
      deadline_(deadline),
      end_(std::move(end)),
      thread_(&clock, [this] { return Round(); }) {
  thread_.Start("stop-guard");
}

void StopGuard::WaitFor(Describe what) {
  {
    MutexLock lock(&mutex_);
    what_ = std::move(what);
    tell_at_ = clock_.Now() + kTellPeriod;
  }
  thread_.Wake();
}

MonoTime StopGuard::Round() {
  const MonoTime now = clock_.Now();
  const bool over = now >= deadline_;
  {
    MutexLock lock(&mutex_);
    if (ended_) return kNever;
    if (over || now >= tell_at_) {
      const std::string what = what_ == nullptr ? "its first step" : what_();
      LOG_IF(INFO, !over) << "the stop waits for " << what;
      LOG_IF(WARNING, over) << "the stop has waited too long for " << what
                            << "; the process ends now, which loses no acknowledged record";
      tell_at_ = now + kTellPeriod;
    }
    if (!over) return std::min(tell_at_, deadline_);
    ended_ = true;
  }
  end_();
  return kNever;
}

}  // namespace quorum::server
