// ForwardedAttempt decides the race between the answer of a leader and the election of its
// successor. A frozen leader never answers. A timeout would also end attempts that are merely slow,
// and start their work over.
//
//   const auto attempt = std::make_shared<ForwardedAttempt>(parts, id, target, try_elsewhere);
//   attempt->Start();
//   Send([attempt](Answer answer) { if (attempt->Claim()) Use(answer); });
//
// Lifecycle: `parts` must live until Claim. Thread: any.

#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "service/base/ids.h"
#include "service/base/mutex.h"
#include "service/frontend/routing/client_parts.h"

namespace quorum::transport {

class ForwardedAttempt : public std::enable_shared_from_this<ForwardedAttempt> {
 public:
  // `on_replaced` runs once another node than `target` leads, unless Claim comes first.
  ForwardedAttempt(ClientParts& parts, PartitionId partition, NodeId target,
                   std::function<void()> on_replaced)
      : parts_(parts),
        partition_(partition),
        target_(target),
        epoch_(parts.hints.Find(partition).epoch),
        on_replaced_(std::move(on_replaced)) {}

  void Start() { LookLater(); }
  // Returns false if the answer is too late.
  bool Claim() { return Take() != nullptr; }

 private:
  std::function<void()> Take();
  void LookLater();
  void Look();
  void AskReplicas(const std::shared_ptr<void>& hold);

  ClientParts& parts_;
  const PartitionId partition_;
  const NodeId target_;
  const Epoch epoch_;
  // Only the timer uses these two.
  int looks_ = 0;
  bool was_replaced_ = false;
  std::atomic<bool> asking_ = false;
  Mutex mutex_;
  // Empty once the race is decided.
  std::function<void()> on_replaced_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::transport
