// DeadlineAfter: the moment that lies a given time after `now`.
//
// Thread: any.

#pragma once

#include <algorithm>

#include "base/time.h"

namespace quorum::client {

// Longer times are cut to this one, because the sum could overflow.
inline constexpr Duration kTimeMax = std::chrono::hours(24 * 365);

inline MonoTime DeadlineAfter(MonoTime now, Duration time) {
  return now + std::min(time, kTimeMax);
}

}  // namespace quorum::client
