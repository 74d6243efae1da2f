// KeyLease keeps the key of an acquired lock alive, by the holder's rules of docs/guarantees.md.
//
// The lease counts from the sending of the last call that was answered. Each method compares its
// end with the clock, so no slow call can delay the loss, and no late response can undo it.
//
// Lifecycle: its renewals hold it. Thread: any; the renewals run on the event loop's.

#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <string>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "client/cpp/calls/event_loop.h"
#include "client/cpp/keys/key_calls.h"
#include "client/cpp/keys/lock_call.h"
#include "client/error.h"
#include "client/kv.h"

namespace quorum::client {

// The longest time for one node. A waiter needs more than 4 s, because a node waits for half of it.
inline constexpr Duration kLockAttemptMax = std::chrono::seconds(5);

// One attempt to hold a lock.
struct LockClaim {
  // The next call, with the ticket of the last answer.
  v1::LockRequest request;
  Duration ttl = Duration(0);
  // Of the last answer with `held`.
  v1::LockResponse::Held held = {};

  // The Txn, on the condition that the key still has this holder's value.
  v1::TxnRequest Fenced(KeyTxn txn) const;
  // A renewal is due so long before the end of the lease, which lasts for 0.9 of the TTL.
  Duration renewal_margin() const { return ttl / 10 * 9 - ttl / 3; }
  // Short enough that a lease outlasts attempts at several nodes.
  Duration attempt_time() const;
};

class KeyLease : public std::enable_shared_from_this<KeyLease> {
 public:
  KeyLease(std::shared_ptr<KeyCalls> calls, LockClaim claim, MonoTime end);

  void Start();
  bool AwaitLoss(Duration time_max);
  MonoTime end();
  // Ends the lease if this error of a fenced write proves that the key is gone.
  void NoteFailure(const Error& error);
  // Ends the renewals, and deletes the key. Returns the cause if the lock was lost.
  std::optional<Error> Release(bool stamps);

  const LockClaim& claim() const { return claim_; }

 private:
  std::optional<Error> Delete(bool stamps);
  v1::LockRequest NextRequest();
  MonoTime Now() const;
  bool IsLost() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool IsRenewing();
  void ScheduleRenewal(Duration delay_min);
  void Renew();
  void OnRenewed(const LockAnswer& answer);

  const std::shared_ptr<KeyCalls> calls_;
  const LockClaim claim_;
  // Belongs to the event loop's thread.
  EventLoop::TimerId timer_;

  Mutex mutex_;
  CondVar ended_;
  std::string ticket_ ABSL_GUARDED_BY(mutex_);
  MonoTime end_ ABSL_GUARDED_BY(mutex_);
  // The last failure since the last renewal.
  std::string failure_ ABSL_GUARDED_BY(mutex_);
  std::optional<Error> loss_ ABSL_GUARDED_BY(mutex_);
  bool released_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace quorum::client
