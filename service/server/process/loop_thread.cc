#include "service/server/process/loop_thread.h"

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "base/turns/borrower.h"

namespace quorum::server {
namespace {

// After a long round, no round is lent for so many times its length. So long rounds take at most
// this part of a borrower's time.
constexpr int kLongRoundPause = 20;

}  // namespace

void Waker::Wake() {
  MutexLock lock(&mutex_);
  woken_ = true;
  changed_.NotifyOne();
}

bool Waker::WaitUntil(MonoTime deadline, const Clock& clock) {
  MutexLock lock(&mutex_);
  while (!woken_) {
    const MonoTime now = clock.Now();
    if (deadline <= now) return false;
    changed_.WaitFor(&mutex_, deadline - now);
  }
  woken_ = false;
  return true;
}

class LoopThread::Turn final : public Borrower::Loop {
 public:
  Turn(const Clock* clock, std::function<MonoTime()> round)
      : clock_(*clock),
        round_(std::move(round)),
        last_round_(clock->Now().time_since_epoch().count()) {}

  void RunOwned() {
    while (AwaitTurn()) {
      RunRound();
      MutexLock lock(&mutex_);
      taken_ = false;
    }
  }

  void RunBorrowed() override {
    if (!TakeTurn()) return WakeOwner();
    RunRound();
    bool owner_is_needed = false;
    {
      MutexLock lock(&mutex_);
      taken_ = false;
      owner_is_needed = woken_ || stopping_ || due_ < sleeps_until_;
    }
    if (owner_is_needed) changed_.NotifyOne();
  }

  void WakeOwner() override {
    {
      MutexLock lock(&mutex_);
      // The holder of the turn looks at `woken_` after its round.
      if (std::exchange(woken_, true) || taken_) return;
    }
    changed_.NotifyOne();
  }

  void Stop() {
    MutexLock lock(&mutex_);
    stopping_ = true;
    changed_.NotifyOne();
  }

  MonoTime last_round() const { return MonoTime(Duration(last_round_.load())); }

 private:
  // Returns false if the loop stops. No borrower has the turn then.
  bool AwaitTurn() {
    MutexLock lock(&mutex_);
    for (;;) {
      const MonoTime now = clock_.Now();
      const bool is_due = woken_ || stopping_ || due_ <= now;
      if (is_due && !taken_) break;
      sleeps_until_ = is_due ? kNever : due_;
      is_due ? changed_.Wait(&mutex_) : static_cast<void>(changed_.WaitFor(&mutex_, due_ - now));
    }
    woken_ = false;
    taken_ = true;
    return !stopping_;
  }

  bool TakeTurn() {
    MutexLock lock(&mutex_);
    if (taken_ || stopping_) return false;
    const MonoTime now = clock_.Now();
    if (now < lends_from_ || due_ <= now) return false;
    woken_ = false;
    taken_ = true;
    return true;
  }

  void RunRound() {
    const MonoTime began = clock_.Now();
    last_round_ = began.time_since_epoch().count();
    const MonoTime due = std::min(round_(), began + kRoundPeriodMax);
    const Duration took = clock_.Now() - began;
    MutexLock lock(&mutex_);
    due_ = due;
    if (lends_from_ == kNever) lends_from_ = began;
    if (took > kShortRoundMax) lends_from_ = began + kLongRoundPause * took;
  }

  const Clock& clock_;
  const std::function<MonoTime()> round_;
  std::atomic<int64_t> last_round_;
  Mutex mutex_;
  CondVar changed_;
  bool taken_ ABSL_GUARDED_BY(mutex_) = false;
  bool woken_ ABSL_GUARDED_BY(mutex_) = true;
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  // kNever before the first round.
  MonoTime lends_from_ ABSL_GUARDED_BY(mutex_) = kNever;
  MonoTime due_ ABSL_GUARDED_BY(mutex_) = kNever;
  MonoTime sleeps_until_ ABSL_GUARDED_BY(mutex_) = kNever;
};

LoopThread::LoopThread(const Clock* clock, std::function<MonoTime()> round)
    : turn_(std::make_shared<Turn>(clock, std::move(round))) {}

LoopThread::~LoopThread() { Stop(); }

void LoopThread::Start(const std::string& name) {
  thread_ = std::make_unique<storage::WorkerThread>(name, [this] { turn_->RunOwned(); });
}

void LoopThread::Stop() {
  turn_->Stop();
  thread_.reset();
}

void LoopThread::Wake() { turn_->WakeOwner(); }

void LoopThread::WakeInline() {
  if (!Borrower::Offer(turn_)) turn_->WakeOwner();
}

MonoTime LoopThread::last_round() const { return turn_->last_round(); }

}  // namespace quorum::server
