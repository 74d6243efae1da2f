// The function `on_silence` may hold the last reference to the owner of the watch. So it is always
// destroyed after the lock is released.

#include "service/frontend/read/answer_watch.h"

#include <utility>

#include "service/transport/runtime/run_after.h"

namespace quorum::transport {

uint64_t AnswerWatch::Expect(MonoTime due, std::function<void()> on_silence) {
  uint64_t ticket = 0;
  Duration wait = Duration::zero();
  {
    MutexLock lock(&mutex_);
    ticket = ++ticket_;
    if (stopped_) return ticket;
    on_silence_.swap(on_silence);
    due_ = due;
    if (due >= timer_at_) return ticket;
    timer_at_ = due;
    wait = due - clock_.Now();
  }
  SetTimer(due, wait);
  return ticket;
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

void AnswerWatch::SetTimer(MonoTime at, Duration wait) {
  RunAfter(wait, [weak = weak_from_this(), at] {
    if (const std::shared_ptr<AnswerWatch> self = weak.lock()) self->OnTimer(at);
  });
}

void AnswerWatch::OnTimer(MonoTime at) {
  std::function<void()> on_silence;
  MonoTime due = kNever;
  Duration wait = Duration::zero();
  {
    MutexLock lock(&mutex_);
    if (at != timer_at_) return;
    timer_at_ = kNever;
    if (on_silence_ == nullptr || due_ == kNever) return;
    due = due_;
    wait = due - clock_.Now();
    if (wait > Duration::zero()) {
      timer_at_ = due;
    } else {
      on_silence.swap(on_silence_);
    }
  }
  if (on_silence == nullptr) return SetTimer(due, wait);
  on_silence();
}

}  // namespace quorum::transport
