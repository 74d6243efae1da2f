// RecentRefusals keeps the reasons for which a node has refused credentials, so that `quorumctl
// doctor` can name the certificate or key at fault. Remote callers control the texts, so it keeps
// only a few.
//
// Thread: any.

#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "base/time.h"

namespace quorum::transport {

class RecentRefusals {
 public:
  static constexpr size_t kReasonsMax = 5;
  static constexpr Duration kAgeMax = std::chrono::minutes(10);

  // `reason` must hold no secret.
  void Note(const std::string& reason, MonoTime now) {
    MutexLock lock(&mutex_);
    last_at_[reason] = now;
    if (last_at_.size() <= kReasonsMax) return;
    const auto is_older = [](const auto& a, const auto& b) { return a.second < b.second; };
    last_at_.erase(std::min_element(last_at_.begin(), last_at_.end(), is_older));
  }

  void Clear() {
    MutexLock lock(&mutex_);
    last_at_.clear();
  }

  std::vector<std::string> Reasons(MonoTime now) const {
    MutexLock lock(&mutex_);
    std::vector<std::string> reasons;
    for (const auto& [reason, time] : last_at_) {
      if (now < time + kAgeMax) reasons.push_back(reason);
    }
    return reasons;
  }

 private:
  mutable Mutex mutex_;
  std::map<std::string, MonoTime> last_at_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::transport
