// QueuedWarnings carries warnings to the main thread. A write to standard error may block. On the
// client's thread that would stop the heartbeats, and the member would lose its partitions.
//
// Thread: Add on any; Tell on the thread that may use the session.

#pragma once

#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "client/quorumctl/cli/session.h"

namespace quorum::client::quorumctl {

class QueuedWarnings {
 public:
  void Add(std::string warning) {
    MutexLock lock(&mutex_);
    if (untold_.size() < kUntoldMax) untold_.push_back(std::move(warning));
  }

  void Tell(const Session& session) {
    std::vector<std::string> taken;
    {
      MutexLock lock(&mutex_);
      taken.swap(untold_);
    }
    for (const std::string& warning : taken) session.Warn(warning);
  }

 private:
  // One for each partition of the largest topic. Further ones are dropped while nobody reads.
  static constexpr size_t kUntoldMax = 10'000;

  Mutex mutex_;
  std::vector<std::string> untold_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::client::quorumctl
