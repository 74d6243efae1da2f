// ProducerBudget: limits the memory that a producer's appends hold, and counts the appends that
// have no outcome yet.
//
// Thread: any.

#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "base/time.h"

namespace quorum::client {

class ProducerBudget {
 public:
  explicit ProducerBudget(size_t bytes_max) : bytes_max_(bytes_max) {}

  // Takes `bytes`, and waits for them at most for `time_max`. Returns false if they did not become
  // free. If nothing else is taken, a request for more than the whole budget succeeds too.
  bool Take(size_t bytes, Duration time_max, const Clock& clock);
  void GiveBack(size_t bytes);

  // Begin starts an append and returns its ticket. End tells that this append has its outcome.
  int64_t Begin();
  void End(int64_t ticket);

  // Waits until every append that began before this call has its outcome, at most for `time_max`.
  bool AwaitDecided(Duration time_max, const Clock& clock);

 private:
  // The first ticket of `undecided_`.
  int64_t Oldest() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    return tickets_ - static_cast<int64_t>(undecided_.size()) + 1;
  }

  const size_t bytes_max_;
  Mutex mutex_;
  CondVar changed_;
  size_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  int64_t tickets_ ABSL_GUARDED_BY(mutex_) = 0;
  // For each ticket from the oldest undecided one on: whether it is undecided.
  std::deque<bool> undecided_ ABSL_GUARDED_BY(mutex_);
};

// A share of a budget, given back on destruction.
class BudgetShare {
 public:
  BudgetShare(std::shared_ptr<ProducerBudget> budget, size_t bytes)
      : budget_(std::move(budget)), bytes_(bytes) {}
  ~BudgetShare() { budget_->GiveBack(bytes_); }
  BudgetShare(const BudgetShare&) = delete;
  BudgetShare& operator=(const BudgetShare&) = delete;

 private:
  const std::shared_ptr<ProducerBudget> budget_;
  const size_t bytes_;
};

}  // namespace quorum::client
