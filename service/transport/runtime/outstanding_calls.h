// OutstandingCalls: the calls to other nodes that are not answered yet. Their completions use
// objects of this node. So before it destroys these objects, the node cancels the calls and waits
// until the last completion has run.
//
// Thread: any. No lock is held while gRPC or a completion is called.

#pragma once

#include <grpcpp/client_context.h>

#include <memory>
#include <set>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "service/base/mutex.h"

namespace quorum::transport {

class OutstandingCalls {
 public:
  OutstandingCalls() = default;
  OutstandingCalls(const OutstandingCalls&) = delete;
  OutstandingCalls& operator=(const OutstandingCalls&) = delete;
  ~OutstandingCalls() { CancelAndWait(); }

  // Returns false after CancelAndWait has begun. Then the call must not be made.
  [[nodiscard]] bool Add(const std::shared_ptr<grpc::ClientContext>& context) {
    MutexLock lock(&mutex_);
    if (closed_) return false;
    contexts_.insert(context);
    return true;
  }

  // Must be called after the completion of the call has run.
  void Remove(const std::shared_ptr<grpc::ClientContext>& context) {
    MutexLock lock(&mutex_);
    contexts_.erase(context);
    if (contexts_.empty()) empty_.NotifyAll();
  }

  // Prevents further calls, and returns when none is left. Must not be called by a completion.
  void CancelAndWait() {
    std::vector<std::shared_ptr<grpc::ClientContext>> contexts;
    {
      MutexLock lock(&mutex_);
      closed_ = true;
      contexts.assign(contexts_.begin(), contexts_.end());
    }
    for (const auto& context : contexts) context->TryCancel();
    MutexLock lock(&mutex_);
    while (!contexts_.empty()) empty_.Wait(&mutex_);
  }

 private:
  Mutex mutex_;
  CondVar empty_;
  bool closed_ ABSL_GUARDED_BY(mutex_) = false;
  std::set<std::shared_ptr<grpc::ClientContext>> contexts_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::transport
