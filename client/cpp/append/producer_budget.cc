#include "client/cpp/append/producer_budget.h"

#include "base/check.h"
#include "client/cpp/calls/deadline.h"

namespace quorum::client {

bool ProducerBudget::Take(size_t bytes, Duration time_max, const Clock& clock) {
  const MonoTime until = DeadlineAfter(clock.Now(), time_max);
  MutexLock lock(&mutex_);
  while (bytes_ > 0 && bytes_ + bytes > bytes_max_) {
    const Duration left = until - clock.Now();
    if (left <= Duration(0)) return false;
    changed_.WaitFor(&mutex_, left);
  }
  bytes_ += bytes;
  return true;
}

void ProducerBudget::GiveBack(size_t bytes) {
  MutexLock lock(&mutex_);
  CHECK_GE(bytes_, bytes);
  bytes_ -= bytes;
  changed_.NotifyAll();
}

int64_t ProducerBudget::Begin() {
  MutexLock lock(&mutex_);
  undecided_.push_back(true);
  return ++tickets_;
}

void ProducerBudget::End(int64_t ticket) {
  MutexLock lock(&mutex_);
  const auto index = static_cast<size_t>(ticket - Oldest());
  CHECK(index < undecided_.size() && undecided_[index]) << "an append had two outcomes";
  undecided_[index] = false;
  while (!undecided_.empty() && !undecided_.front()) undecided_.pop_front();
  if (index == 0) changed_.NotifyAll();
}

bool ProducerBudget::AwaitDecided(Duration time_max, const Clock& clock) {
  const MonoTime until = DeadlineAfter(clock.Now(), time_max);
  MutexLock lock(&mutex_);
  const int64_t last = tickets_;
  while (Oldest() <= last) {
    const Duration left = until - clock.Now();
    if (left <= Duration(0)) return false;
    changed_.WaitFor(&mutex_, left);
  }
  return true;
}

}  // namespace quorum::client
