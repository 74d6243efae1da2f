#include "tests/bench/open_loop.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace quorum::bench {

OpenLoop::OpenLoop(const Clock& clock, std::function<void(Duration)> pause,
                   std::vector<std::unique_ptr<Caller>> callers, uint32_t rate, LoopOptions options)
    : clock_(clock),
      pause_(std::move(pause)),
      callers_(std::move(callers)),
      rate_(rate),
      options_(options) {
  for (const auto& caller : callers_) idle_.push_back(caller.get());
}

LoopResult OpenLoop::Run(const std::function<void()>& at_begin,
                         const std::function<void()>& at_end) {
  const MonoTime began = clock_.Now() + options_.warmup;
  MakeCalls(began - options_.warmup, options_.warmup, false);
  at_begin();
  MakeCalls(began, options_.time_max, true);
  MutexLock lock(&mutex_);
  // Every call has a deadline, so this ends.
  while (idle_.size() < callers_.size()) changed_.Wait(&mutex_);
  result_.elapsed = std::max<Duration>(options_.time_max, clock_.Now() - began);
  at_end();
  return result_;
}

void OpenLoop::MakeCalls(MonoTime first_due, Duration length, bool is_measured) {
  for (int64_t number = 0;; ++number) {
    const Duration offset = Duration(std::chrono::seconds(number)) / rate_;
    if (offset >= length) return;
    const MonoTime due = first_due + offset;
    const Duration left = due - clock_.Now();
    if (left > Duration::zero()) pause_(left);
    Caller* caller = TakeCaller();
    if (caller == nullptr) return;
    caller->Call([this, caller, due, is_measured](const grpc::Status& status) {
      OnDone(caller, due, is_measured, status);
    });
  }
}

Caller* OpenLoop::TakeCaller() {
  MutexLock lock(&mutex_);
  while (idle_.empty()) changed_.Wait(&mutex_);
  if (result_.errors >= options_.errors_max) return nullptr;
  Caller* caller = idle_.back();
  idle_.pop_back();
  return caller;
}

void OpenLoop::OnDone(Caller* caller, MonoTime due, bool is_measured, const grpc::Status& status) {
  const Duration latency = clock_.Now() - due;
  MutexLock lock(&mutex_);
  if (!status.ok()) {
    if (result_.errors++ == 0) result_.first_error = status.error_message();
  } else if (is_measured) {
    result_.latency.Record(static_cast<uint64_t>(latency.count()));
    ++result_.calls;
    result_.records += caller->records();
  }
  idle_.push_back(caller);
  changed_.NotifyAll();
}

}  // namespace quorum::bench
