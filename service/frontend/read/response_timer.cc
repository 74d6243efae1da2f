// The function `on_timeout` may hold the last reference to the owner of the watch. So it is always
// destroyed after the lock is released.

#include "service/frontend/read/response_timer.h"

#include <algorithm>
#include <chrono>

namespace quorum::frontend {
namespace {

// A timer cannot be cancelled, so this is how long one outlives its stream.
constexpr Duration kWatchTimerMax = std::chrono::minutes(1);

}  // namespace

uint64_t ResponseTimer::Expect(MonoTime due, std::function<void()> on_timeout) {
  MutexLock lock(&mutex_);
  if (!stopped_) {
    on_timeout_.swap(on_timeout);
    due_ = due;
    if (due < timer_at_) SetTimer();
  }
  return ++ticket_;
}

bool ResponseTimer::Claim(uint64_t ticket) {
  std::function<void()> unused;
  MutexLock lock(&mutex_);
  if (ticket == ticket_) unused.swap(on_timeout_);
  return unused != nullptr;
}

bool ResponseTimer::Postpone(uint64_t ticket, Duration wait, MonoTime latest) {
  MutexLock lock(&mutex_);
  if (ticket != ticket_ || on_timeout_ == nullptr) return false;
  due_ = std::max(due_, std::min(clock_.Now() + wait, latest));
  return true;
}

void ResponseTimer::Stop() {
  std::function<void()> unused;
  MutexLock lock(&mutex_);
  stopped_ = true;
  unused.swap(on_timeout_);
}

void ResponseTimer::SetTimer() {
  const MonoTime now = clock_.Now();
  timer_at_ = std::clamp(due_, now, now + kWatchTimerMax);
  scheduler_.RunAfter(timer_at_ - now, [weak = weak_from_this(), at = timer_at_] {
    if (const std::shared_ptr<ResponseTimer> self = weak.lock()) self->OnTimer(at);
  });
}

void ResponseTimer::OnTimer(MonoTime at) {
  std::function<void()> on_timeout;
  {
    MutexLock lock(&mutex_);
    if (at != timer_at_) return;
    timer_at_ = kNever;
    if (on_timeout_ == nullptr || due_ == kNever) return;
    if (clock_.Now() < due_) return SetTimer();
    on_timeout.swap(on_timeout_);
  }
  on_timeout();
}

}  // namespace quorum::frontend
