// The function `on_silence` may hold the last reference to the owner of the watch. So it is always
// destroyed after the lock is released.

#include "service/frontend/read/answer_watch.h"

#include <algorithm>
#include <chrono>

namespace quorum::transport {
namespace {

// A timer cannot be cancelled, so this is how long one outlives its stream.
constexpr Duration kWatchTimerMax = std::chrono::minutes(1);

}  // namespace

uint64_t AnswerWatch::Expect(MonoTime due, std::function<void()> on_silence) {
  MutexLock lock(&mutex_);
  if (!stopped_) {
    on_silence_.swap(on_silence);
    due_ = due;
    if (due < timer_at_) SetTimer();
  }
  return ++ticket_;
}

bool AnswerWatch::Claim(uint64_t ticket) {
  std::function<void()> unused;
  MutexLock lock(&mutex_);
  if (ticket == ticket_) unused.swap(on_silence_);
  return unused != nullptr;
}

void AnswerWatch::Stop() {
  std::function<void()> unused;
  MutexLock lock(&mutex_);
  stopped_ = true;
  unused.swap(on_silence_);
}

void AnswerWatch::SetTimer() {
  const MonoTime now = clock_.Now();
  timer_at_ = std::clamp(due_, now, now + kWatchTimerMax);
  scheduler_.RunAfter(timer_at_ - now, [weak = weak_from_this(), at = timer_at_] {
    if (const std::shared_ptr<AnswerWatch> self = weak.lock()) self->OnTimer(at);
  });
}

void AnswerWatch::OnTimer(MonoTime at) {
  std::function<void()> on_silence;
  {
    MutexLock lock(&mutex_);
    if (at != timer_at_) return;
    timer_at_ = kNever;
    if (on_silence_ == nullptr || due_ == kNever) return;
    if (clock_.Now() < due_) return SetTimer();
    on_silence.swap(on_silence_);
  }
  on_silence();
}

}  // namespace quorum::transport
