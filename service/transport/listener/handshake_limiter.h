// HandshakeLimiter rate-limits TLS handshakes. A handshake runs on a poller (a gRPC
// completion-queue thread), which also carries replication, and costs as much as dozens of calls.
//
// Thread: a plain value.

#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "base/time.h"

namespace quorum::transport {

class HandshakeLimiter {
 public:
  // The handshakes that may begin at once after an idle period.
  static constexpr int kBurst = 50;
  // Handshakes get at most 1/kTimeParts of a poller's time.
  static constexpr int kTimeParts = 5;

  explicit HandshakeLimiter(uint32_t per_second)
      : interval_min_(Duration(std::chrono::seconds(1)) / per_second) {}

  // `cost` is the time that one handshake takes on a poller.
  MonoTime NextAt(Duration cost) const {
    return paid_until_ == MonoTime::min() ? paid_until_
                                          : paid_until_ - (kBurst - 1) * Interval(cost);
  }

  void Begin(MonoTime now, Duration cost) {
    paid_until_ = std::max(paid_until_, now) + Interval(cost);
  }

 private:
  Duration Interval(Duration cost) const { return std::max(interval_min_, kTimeParts * cost); }

  Duration interval_min_;
  MonoTime paid_until_ = MonoTime::min();
};

}  // namespace quorum::transport
