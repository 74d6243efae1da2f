#include "service/frontend/lead/lead_thread.h"

#include <algorithm>
#include <chrono>

namespace quorum::frontend {
namespace {

// A timer cannot be cancelled, so this bounds the life of the needless ones.
constexpr Duration kAlarmWaitMax = std::chrono::seconds(10);

}  // namespace

void LeadThread::Post(std::function<void()> work) {
  MutexLock lock(&mutex_);
  if (thread_ != nullptr) thread_->Post(std::move(work));
}

void LeadThread::PostAfter(Duration wait, std::function<void()> work) {
  scheduler_.RunAfter(wait,
                      [self = shared_from_this(), work = std::move(work)] { self->Post(work); });
}

void LeadThread::Stop() {
  std::unique_ptr<Workers> ending;
  MutexLock lock(&mutex_);
  ending.swap(thread_);
}

void LeadTimer::SetBy(MonoTime due, std::weak_ptr<void> owner) {
  if (due >= due_) return;
  const MonoTime now = clock_.Now();
  due_ = std::clamp(due, now, now + kAlarmWaitMax);
  thread_->PostAfter(due_ - now, [this, owner = std::move(owner), set = due_] {
    const std::shared_ptr<void> alive = owner.lock();
    if (alive == nullptr || due_ != set) return;
    due_ = kNever;
    ring_();
  });
}

}  // namespace quorum::frontend
