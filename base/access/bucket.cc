#include "base/access/bucket.h"

#include <chrono>

namespace quorum::access {
namespace {

using Seconds = std::chrono::duration<double>;

}  // namespace

double TokenBucket::MissingAt(uint64_t rate, MonoTime now) const {
  // Two threads may bring their times in the wrong order.
  const Seconds passed = std::max(now, charged_at_) - charged_at_;
  return std::max(0.0, missing_ - passed.count() * static_cast<double>(rate));
}

Duration TokenBucket::Wait(uint64_t rate, MonoTime now) const {
  const Seconds debt(MissingAt(rate, now) / static_cast<double>(rate) - 1);
  return std::chrono::ceil<Duration>(
      std::clamp<Seconds>(debt, Seconds::zero(), std::chrono::hours(24)));
}

void TokenBucket::Charge(uint64_t bytes, uint64_t rate, MonoTime now) {
  missing_ = MissingAt(rate, now) + static_cast<double>(bytes);
  charged_at_ = std::max(now, charged_at_);
}

}  // namespace quorum::access
