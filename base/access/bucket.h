// TokenBucket: enforces one byte-rate quota of one principal on one node. Its capacity is one
// second's bytes, and it starts full. A call is admitted while the balance is not negative and is
// charged afterwards, so no call is too large for a quota.
//
//   const Duration wait = bucket.Wait(rate, now);
//   if (wait > Duration::zero()) return Throttled(wait);
//   bucket.Charge(CostOfCall(size), rate, now);
//
// Each method takes the rate, in bytes per second and at least 1, so that a changed quota applies
// at once.
//
// Thread: a plain value.

#pragma once

#include <algorithm>
#include <cstdint>

#include "base/time.h"

namespace quorum::access {

// A small call costs the node more than its bytes.
inline constexpr uint64_t CostOfCall(uint64_t bytes) { return std::max<uint64_t>(bytes, 1024); }

class TokenBucket {
 public:
  // The time until the balance is no longer negative, at most a day. Zero: the call is admitted.
  Duration Wait(uint64_t rate, MonoTime now) const;
  void Charge(uint64_t bytes, uint64_t rate, MonoTime now);
  // A full bucket equals a new one, so its owner may forget it.
  bool IsFull(uint64_t rate, MonoTime now) const { return MissingAt(rate, now) == 0; }

 private:
  double MissingAt(uint64_t rate, MonoTime now) const;

  // The bytes that were missing from a full bucket at the last charge.
  double missing_ = 0;
  MonoTime charged_at_;
};

}  // namespace quorum::access
