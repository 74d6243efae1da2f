// A Poller is a completion queue of gRPC with the one thread that reads it. All calls of a node, in
// and out, and all their timers, complete on pollers. So gRPC starts no threads for callbacks
// (docs/adr/0014-own-completion-queues.md).
//
// Guarantees:
//   1. The events of one poller run one after the other, and never inside the function that has
//      started their operation. So a caller may hold a lock while it starts one.
//   2. When no further event is ready, the thread runs one iteration of a shard (an event loop of
//      the node) that the events gave work, which saves a wakeup (base/turns/borrower.h).
//
// The pollers start with their first use, and live until the process ends. They still run while
// static objects are destroyed, so the process must end by std::_Exit or have no calls left.
//
// Thread: any. An event must return quickly, and must not wait for another one.

#pragma once

#include <grpcpp/completion_queue.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <vector>

#include "base/time.h"

namespace quorum::transport {

// The end of one operation. Its tag fits gRPC's C++ API and grpc_call_start_batch alike.
class Event : public grpc::internal::CompletionQueueTag {
 public:
  void* tag() { return static_cast<grpc::internal::CompletionQueueTag*>(this); }
  // May destroy this object.
  virtual void OnEvent(bool ok) = 0;

 private:
  bool FinalizeResult(void** found, bool* /*ok*/) final {
    *found = static_cast<grpc::internal::CompletionQueueTag*>(this);
    return true;
  }
};

// An event that calls a member function of its owner.
template <typename Owner, void (Owner::*kHandle)(bool)>
class MemberEvent final : public Event {
 public:
  explicit MemberEvent(Owner* owner) : owner_(owner) {}
  void OnEvent(bool ok) override { (owner_->*kHandle)(ok); }

 private:
  Owner* const owner_;
};

class Poller {
 public:
  // Sets the number of pollers, which is 1 otherwise. Has no effect after their first use.
  static void SetCount(size_t count);
  static const std::vector<Poller*>& All();
  // Returns the poller of the calling thread. Other threads get each poller in turn.
  static Poller& Near();

  Poller(const Poller&) = delete;
  Poller& operator=(const Poller&) = delete;

  grpc::CompletionQueue* queue() { return &queue_; }
  bool IsCurrent() const;
  // Runs `run` once, on this poller, when `wait` has passed. Without a wait, the poller itself
  // needs no timer, and first runs the events that are ready. So their work can join that of `run`.
  void RunAfter(Duration wait, std::function<void()> run);
  // Runs `run` once, when no event is ready, or after a bounded wait if events keep coming. Only
  // on this poller.
  void RunWhenIdle(std::function<void()> run);

 private:
  Poller() = default;
  [[noreturn]] void Run();
  // Runs the next event. Returns false if there is none by `deadline`.
  bool RunEvent(gpr_timespec deadline);
  // The same, but it runs `soon_` instead of waiting.
  bool RunNext(gpr_timespec deadline);
  // Runs the next event, or else the functions of RunWhenIdle.
  void Step();

  grpc::CompletionQueue queue_;
  // The functions that this poller has given to its own RunAfter without a wait.
  std::vector<std::function<void()>> soon_;
  int events_before_soon_ = 0;
  std::vector<std::function<void()>> when_idle_;
  MonoTime idle_due_;
  int64_t events_until_due_ = 0;
};

}  // namespace quorum::transport
