// LockLines holds what a client's calls for locks share (lock_turn.h).
//
// Thread: any.

#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <tuple>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "base/time.h"

namespace quorum::client {

class LockTurn;

struct LockLine {
  Mutex mutex;
  CondVar moved;
  // Only the first waiter asks the cluster.
  std::list<const LockTurn*> queue ABSL_GUARDED_BY(mutex);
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

  // Until then the client acquires without `turn`, because AwaitTurn has failed.
  std::atomic<MonoTime> unqueued_until{MonoTime::min()};

 private:
  struct Shared {
    LockLine line;
    size_t calls = 0;
  };

  Mutex mutex_;
  std::map<Name, Shared> lines_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::client
