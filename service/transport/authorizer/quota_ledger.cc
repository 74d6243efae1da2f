#include "service/transport/authorizer/quota_ledger.h"

#include <algorithm>
#include <iterator>

#include "base/check.h"

namespace quorum::transport {

bool QuotaLedger::Usage::IsIdle(MonoTime now) const {
  return calls == 0 && buckets[0].IsFull(rates[0], now) && buckets[1].IsFull(rates[1], now);
}

bool QuotaLedger::Open(const std::string& principal, std::optional<uint32_t> calls_max,
                       MonoTime now) {
  MutexLock lock(&mutex_);
  if (usages_.size() >= size_max_) {
    for (auto next = usages_.begin(); next != usages_.end();) {
      next = next->second.IsIdle(now) ? usages_.erase(next) : std::next(next);
    }
    size_max_ = std::max(kSizeMin, 2 * usages_.size());
  }
  Usage& usage = usages_[principal];
  if (calls_max.has_value() && usage.calls >= *calls_max) return false;
  ++usage.calls;
  return true;
}

void QuotaLedger::Close(const std::string& principal) {
  MutexLock lock(&mutex_);
  Usage& usage = usages_[principal];
  CHECK_GT(usage.calls, 0U);
  --usage.calls;
}

Duration QuotaLedger::Wait(const std::string& principal, Meter meter, uint64_t rate,
                           MonoTime now) const {
  MutexLock lock(&mutex_);
  const auto found = usages_.find(principal);
  if (found == usages_.end()) return Duration::zero();
  return found->second.buckets.at(static_cast<size_t>(meter)).Wait(rate, now);
}

void QuotaLedger::Charge(const std::string& principal, Meter meter, uint64_t bytes, uint64_t rate,
                         MonoTime now) {
  MutexLock lock(&mutex_);
  Usage& usage = usages_[principal];
  usage.buckets.at(static_cast<size_t>(meter)).Charge(bytes, rate, now);
  usage.rates.at(static_cast<size_t>(meter)) = rate;
}

size_t QuotaLedger::size() const {
  MutexLock lock(&mutex_);
  return usages_.size();
}

}  // namespace quorum::transport
