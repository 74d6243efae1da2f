// LockLines holds what a client's calls for locks share (lock_place.h).
//
// Thread: any.

#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <tuple>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"

namespace quorum::client {

class LockPlace;

struct LockLine {
  Mutex mutex;
  CondVar moved;
  // Only the first waiter asks the cluster.
  std::list<const LockPlace*> queue ABSL_GUARDED_BY(mutex);
  // The value of the key that the first waiter has seen last.
  std::string holder ABSL_GUARDED_BY(mutex);
};

class LockLines {
 public:
  // The topic, the named partition and the key.
  using Name = std::tuple<std::string, std::optional<uint32_t>, std::string>;

  // The line lives until each Enter has had its Leave.
  LockLine& Enter(const Name& name) {
    MutexLock lock(&mutex_);
    Shared& shared = lines_[name];
    ++shared.calls;
    return shared.line;
  }

  void Leave(const Name& name) {
    MutexLock lock(&mutex_);
    if (--lines_.at(name).calls == 0) lines_.erase(name);
  }

 private:
  struct Shared {
    LockLine line;
    size_t calls = 0;
  };

  Mutex mutex_;
  std::map<Name, Shared> lines_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::client
