// ClosedLoop: keeps a fixed number of calls open, and measures how long they take. Each caller
// makes its next call as soon as the last one has ended.
//
// After a warm-up, the measured part begins. It ends after a given time or a given number of calls.
// Only calls that end in the measured part count.
//
// Thread: Run blocks the thread of its caller. The calls run on threads of gRPC.

#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "base/time.h"
#include "tests/bench/caller.h"
#include "tests/bench/histogram.h"

namespace quorum::bench {

struct LoopOptions {
  Duration warmup{0};
  Duration time_max{0};
  // The measured part ends after so many calls; 0 for no limit.
  uint64_t calls_max = 0;
  // The run ends after so many failed calls.
  uint64_t errors_max = 100;
};

struct LoopResult {
  Duration elapsed{0};
  // The successful calls that ended in the measured part, and their records.
  uint64_t calls = 0;
  uint64_t records = 0;
  // The failed calls of the whole run.
  uint64_t errors = 0;
  std::string first_error;
  // The times of the successful calls in nanoseconds.
  Histogram latency;
};

class ClosedLoop {
 public:
  // `clock` outlives the loop.
  ClosedLoop(const Clock& clock, std::vector<std::unique_ptr<Caller>> callers, LoopOptions options);

  // Call this once. `at_begin` and `at_end` run on this thread at the beginning and the end of the
  // measured part, while calls go on.
  LoopResult Run(const std::function<void()>& at_begin, const std::function<void()>& at_end);

 private:
  enum class Phase { kWarmup, kMeasured, kOver };
  struct Slot {
    std::unique_ptr<Caller> caller;
    MonoTime began;
    Histogram latency;
    uint64_t records = 0;
  };

  void Next(Slot* slot);
  void OnDone(Slot* slot, const grpc::Status& status);
  void OnError(const grpc::Status& status);
  void Count(Slot* slot, Duration latency);
  // Blocks until `instant`, or until the run is over.
  void WaitUntil(MonoTime instant);
  void End();
  void WaitForCalls();

  const Clock& clock_;
  const LoopOptions options_;
  std::vector<Slot> slots_;
  std::atomic<Phase> phase_{Phase::kWarmup};
  std::atomic<uint64_t> calls_{0};
  Mutex mutex_;
  CondVar changed_;
  size_t out_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t errors_ ABSL_GUARDED_BY(mutex_) = 0;
  std::string first_error_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::bench
