// ResponseTimer decides the race between a response and its timeout. Either the response or the
// timer continues the work, never both.
//
//   const uint64_t ticket = timer->Expect(due, [] { TryElsewhere(); });
//   Ask([timer, ticket](Answer answer) { if (timer->Claim(ticket)) Use(answer); });
//
// A busy stream expects thousands of responses a second, so Expect reuses a pending timer that
// fires no later than `due`. A timer that fires too early is rearmed.
//
// Lifecycle: owned by shared_ptr. The clock must live until Stop. Thread: any.

#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "base/time.h"
#include "service/rpc/scheduler.h"

namespace quorum::frontend {

class ResponseTimer : public std::enable_shared_from_this<ResponseTimer> {
 public:
  ResponseTimer(const Clock& clock, Scheduler& scheduler) : clock_(clock), scheduler_(scheduler) {}

  // Runs `on_timeout` at `due`, unless the returned ticket is claimed before. One answer at a time
  // can be expected. kNever costs no timer.
  uint64_t Expect(MonoTime due, std::function<void()> on_timeout);
  // Returns false if the answer is too late, or if the timer was stopped.
  bool Claim(uint64_t ticket);
  // Moves the timeout to `wait` from now, but not beyond `latest`. Returns false if the answer is
  // no longer expected.
  bool Postpone(uint64_t ticket, Duration wait, MonoTime latest);
  void Stop();

 private:
  void SetTimer() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void OnTimer(MonoTime at);

  const Clock& clock_;
  Scheduler& scheduler_;
  Mutex mutex_;
  uint64_t ticket_ ABSL_GUARDED_BY(mutex_) = 0;
  MonoTime due_ ABSL_GUARDED_BY(mutex_) = kNever;
  // Empty while no answer is expected.
  std::function<void()> on_timeout_ ABSL_GUARDED_BY(mutex_);
  // When the active timer fires. A superseded one may still be pending, and does nothing.
  MonoTime timer_at_ ABSL_GUARDED_BY(mutex_) = kNever;
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace quorum::frontend
