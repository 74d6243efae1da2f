// QuotaLedger holds what each principal uses of its quota on this node: its open calls, and its
// token buckets for written and read bytes. The limits are arguments, so that a changed quota
// applies at once.
//
// Thread: any.

#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <unordered_map>

#include "absl/base/thread_annotations.h"
#include "base/access/bucket.h"
#include "base/mutex.h"
#include "base/time.h"

namespace quorum::transport {

enum class Meter : size_t { kWrites, kReads };

class QuotaLedger {
 public:
  // Returns false if the principal has `calls_max` open calls. Otherwise Close must follow.
  bool Open(const std::string& principal, std::optional<uint32_t> calls_max, MonoTime now);
  void Close(const std::string& principal);

  // As access::TokenBucket. `rate` is in bytes per second.
  Duration Wait(const std::string& principal, Meter meter, uint64_t rate, MonoTime now) const;
  void Charge(const std::string& principal, Meter meter, uint64_t bytes, uint64_t rate,
              MonoTime now);

  size_t size() const;

 private:
  struct Usage {
    bool IsIdle(MonoTime now) const;

    uint32_t calls = 0;
    std::array<access::TokenBucket, 2> buckets;
    // The rates of the last charges.
    std::array<uint64_t, 2> rates = {1, 1};
  };

  static constexpr size_t kSizeMin = 1'000;

  mutable Mutex mutex_;
  // Idle principals are forgotten whenever the size has doubled.
  std::unordered_map<std::string, Usage> usages_ ABSL_GUARDED_BY(mutex_);
  size_t size_max_ ABSL_GUARDED_BY(mutex_) = kSizeMin;
};

}  // namespace quorum::transport
