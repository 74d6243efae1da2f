// OutstandingCalls: the calls to other nodes that are not answered yet. Their completions use
// objects of this node. So before it destroys these objects, the node cancels the calls and waits
// until the last completion has run.
//
// Thread: any. No lock is held while a call is cancelled.

#pragma once

#include <functional>
#include <list>
#include <memory>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"

namespace quorum::transport {

class OutstandingCalls {
 public:
  OutstandingCalls() = default;
  OutstandingCalls(const OutstandingCalls&) = delete;
  OutstandingCalls& operator=(const OutstandingCalls&) = delete;
  ~OutstandingCalls() { CancelAndWait(); }

  // The call is outstanding until the result is destroyed, and `cancel` may run a little later.
  // Returns null after CancelAndWait has begun. Then the call must not be made.
  [[nodiscard]] std::shared_ptr<void> Add(std::function<void()> cancel) {
    MutexLock lock(&mutex_);
    if (closed_) return nullptr;
    const auto entry = cancels_.insert(cancels_.end(), std::move(cancel));
    return {this, [entry](OutstandingCalls* calls) { calls->Remove(entry); }};
  }

  // Prevents further calls, and returns when none is left. Must not be called by a completion.
  void CancelAndWait() {
    Cancels cancels;
    {
      MutexLock lock(&mutex_);
      closed_ = true;
      cancels = cancels_;
    }
    for (const std::function<void()>& cancel : cancels) cancel();
    MutexLock lock(&mutex_);
    while (!cancels_.empty()) empty_.Wait(&mutex_);
  }

 private:
  using Cancels = std::list<std::function<void()>>;

  void Remove(Cancels::iterator entry) {
    MutexLock lock(&mutex_);
    cancels_.erase(entry);
    if (cancels_.empty()) empty_.NotifyAll();
  }

  Mutex mutex_;
  CondVar empty_;
  bool closed_ ABSL_GUARDED_BY(mutex_) = false;
  Cancels cancels_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::transport
