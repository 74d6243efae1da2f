// KeyLease keeps the key of an acquired lock alive, by the holder's rules of docs/guarantees.md.
//
// The lease ends 0.9 TTL after the last acknowledged write was sent. Each method compares that time
// with the clock, so no slow call can delay the loss, and no late response can undo it.
//
// Lifecycle: its renewals hold it. Thread: any; the renewals run on the event loop's.

#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "client/cpp/calls/event_loop.h"
#include "client/cpp/keys/key_calls.h"
#include "client/error.h"
#include "client/kv.h"

namespace quorum::client {

// An attempt delays a cancellation, so it is short with any TTL.
inline constexpr Duration kLockAttemptMax = std::chrono::seconds(5);

// One attempt to hold a lock.
struct LockClaim {
  std::string key;
  std::string value;
  Duration ttl = Duration(0);
  // Of the first acknowledged write.
  std::optional<KeyEntry> granted = {};
  std::optional<uint64_t> topic_id = {};

  // The Txn, on the condition that the key still has this value.
  v1::TxnRequest Fenced(KeyTxn txn) const;
  // The write that renews the key, or else creates it.
  v1::TxnRequest Put(bool renews) const;
  Duration lease_time() const { return ttl / 10 * 9; }
  // Short enough that a lease outlasts attempts at several nodes.
  Duration attempt_time() const;
};

class KeyLease : public std::enable_shared_from_this<KeyLease> {
 public:
  // `sent_at` belongs to the last acknowledged write.
  KeyLease(std::shared_ptr<KeyCalls> calls, LockClaim claim, MonoTime sent_at);

  void Start();
  bool AwaitLoss(Duration time_max);
  MonoTime end();
  // Ends the lease if this error of a fenced write proves that the key is gone.
  void NoteFailure(const Error& error);
  // Ends the renewals, and deletes the key. Returns the cause if the lock was lost.
  std::optional<Error> Release(bool stamps);

  const LockClaim& claim() const { return claim_; }

 private:
  Result<v1::TxnResponse> Delete(bool stamps);
  MonoTime Now() const;
  bool IsLost() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool IsRenewing();
  void ScheduleRenewal(Duration delay_min);
  void Renew();
  void OnRenewed(const Result<v1::TxnResponse>& result, MonoTime sent_at);

  const std::shared_ptr<KeyCalls> calls_;
  const LockClaim claim_;
  // Belongs to the event loop's thread.
  EventLoop::TimerId timer_;

  Mutex mutex_;
  CondVar ended_;
  MonoTime end_ ABSL_GUARDED_BY(mutex_);
  // The last failure since the last renewal.
  std::string failure_ ABSL_GUARDED_BY(mutex_);
  std::optional<Error> loss_ ABSL_GUARDED_BY(mutex_);
  bool released_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace quorum::client
