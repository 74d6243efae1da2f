#include "service/frontend/routing/forwarded_attempt.h"

#include <chrono>

#include "service/frontend/routing/call_options.h"
#include "service/frontend/routing/leader_watermark.h"

namespace quorum::transport {
namespace {

constexpr Duration kLookPause = std::chrono::milliseconds(100);
constexpr int kLooksPerQuestion = 10;

}  // namespace

std::function<void()> ForwardedAttempt::Take() {
  MutexLock lock(&mutex_);
  return std::exchange(on_replaced_, nullptr);
}

void ForwardedAttempt::LookLater() {
  parts_.scheduler.RunAfter(kLookPause, [weak = weak_from_this()] {
    if (const std::shared_ptr<ForwardedAttempt> self = weak.lock()) self->Look();
  });
}

void ForwardedAttempt::Look() {
  std::shared_ptr<void> hold;
  {
    MutexLock lock(&mutex_);
    if (on_replaced_ != nullptr) hold = parts_.peers.Hold();
  }
  if (hold == nullptr) return;
  const shard::LeaderHint hint = parts_.hints.Find(partition_);
  // The target need not have been the leader.
  const bool is_replaced = hint.leader.has_value() && hint.leader->id != target_ &&
                           (hint.epoch > epoch_ || looks_ >= kLooksPerQuestion);
  // A leader that has handed over gets one more pause for its answer, which is certain.
  if (std::exchange(was_replaced_, is_replaced) && is_replaced) {
    if (const std::function<void()> on_replaced = Take()) on_replaced();
    return;
  }
  if (++looks_ % kLooksPerQuestion == 0 && !asking_.exchange(true)) AskReplicas(hold);
  LookLater();
}

// A node without a replica sees no election. The question leaves its result in the hints.
void ForwardedAttempt::AskReplicas(const std::shared_ptr<void>& hold) {
  const auto topic = parts_.catalog.FindTopic(partition_.topic);
  if (topic == nullptr) return;
  const std::shared_ptr<ForwardedAttempt> self = shared_from_this();
  CallOptions options;
  options.deadline = LongestWait(parts_, options);
  options.cancelled = [hold, self] {
    MutexLock lock(&self->mutex_);
    return self->on_replaced_ == nullptr;
  };
  AskLeaderWatermark(
      parts_, options, topic->name, partition_,
      [self](const grpc::Status& /*status*/, Offset /*watermark*/) { self->asking_ = false; });
}

}  // namespace quorum::transport
