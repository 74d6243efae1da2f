// A clock that stands still until a test moves it.
//
// Thread: the test's.

#pragma once

#include "base/time.h"

namespace quorum::server {

class FakeClock : public Clock {
 public:
  MonoTime Now() const override { return now_; }
  int64_t WallTimeMs() const override { return 1'700'000'000'000; }

  void Advance(Duration duration) { now_ += duration; }

 private:
  // Long after zero, because times that were never set are zero and must lie in the past.
  MonoTime now_ = MonoTime(std::chrono::hours(1));
};

}  // namespace quorum::server
