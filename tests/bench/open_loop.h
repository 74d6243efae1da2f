// OpenLoop: makes calls at a fixed rate, whether or not earlier ones have ended. A latency counts
// from the time at which the call was due. So a stall shows in every call that it delays, where a
// closed loop shows it once for each caller.
//
// A call counts if it is due in the measured part, however late it ends. If all callers are busy,
// it waits for one, and that time is a part of its latency.
//
// Thread: Run blocks the thread of its caller, and starts all calls there. They end on any thread.

#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "base/time.h"
#include "tests/bench/caller.h"
#include "tests/bench/closed_loop.h"

namespace quorum::bench {

class OpenLoop {
 public:
  // `clock` outlives the loop. `pause` blocks for a time of that clock. `rate` is the number of
  // calls a second, at least 1. `options.calls_max` has no effect.
  OpenLoop(const Clock& clock, std::function<void(Duration)> pause,
           std::vector<std::unique_ptr<Caller>> callers, uint32_t rate, LoopOptions options);

  // Call this once. `at_begin` runs before the first call that counts, and `at_end` after the last
  // one has ended.
  LoopResult Run(const std::function<void()>& at_begin, const std::function<void()>& at_end);

 private:
  // Makes the calls that are due within `length` from `first_due` on. Returns early after too many
  // errors.
  void MakeCalls(MonoTime first_due, Duration length, bool is_measured);
  // Blocks until a caller is idle. Null after too many errors.
  Caller* TakeCaller();
  void OnDone(Caller* caller, MonoTime due, bool is_measured, const grpc::Status& status);

  const Clock& clock_;
  const std::function<void(Duration)> pause_;
  const std::vector<std::unique_ptr<Caller>> callers_;
  const uint32_t rate_;
  const LoopOptions options_;
  Mutex mutex_;
  CondVar changed_;
  std::vector<Caller*> idle_ ABSL_GUARDED_BY(mutex_);
  LoopResult result_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::bench
