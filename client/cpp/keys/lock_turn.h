// LockTurn decides when one call tries to acquire a lock (docs/client-contract.md, "Taking turns").
//
// The leader keeps the order: after a conflict, the call waits in AwaitTurn until it is called. It
// watches the key instead if the cluster has no queue for it, and in its last half second, in which
// it takes a free lock out of turn. No rule here affects exclusion.
//
// Lifecycle: from before the first attempt until after the last. Thread: the caller's; it blocks.

#pragma once

#include <optional>
#include <string>

#include "base/prng.h"
#include "client/cpp/calls/lock_lines.h"
#include "client/kv.h"
#include "quorum/v1/key.pb.h"

namespace quorum::client {

// How often a wait looks at LockOptions::cancelled.
inline constexpr Duration kCancelLook = std::chrono::milliseconds(50);

class LockTurn {
 public:
  // The references must outlive the turn.
  LockTurn(const KV& kv, const KeyCalls& calls, const std::string& key, const LockOptions& options,
           Prng prng);
  ~LockTurn();
  LockTurn(const LockTurn&) = delete;
  LockTurn& operator=(const LockTurn&) = delete;

  // Precedes the first attempt. Returns whether the call has waited behind others of its
  // client.
  bool StandBack();
  // The `turn` of an acquire that is sent now.
  v1::Turn BeginAttempt();
  // Follows a conflict. Returns false if the wait is over or cancelled.
  bool AwaitChance(const Error& conflict);

  // Ends early if the call is cancelled.
  void PauseUntil(MonoTime end) const;
  bool IsCancelled() const { return options_.cancelled && options_.cancelled(); }
  MonoTime give_up_at() const { return give_up_at_; }

 private:
  bool MayWait(MonoTime until) const { return clock_.Now() < until && !IsCancelled(); }
  bool IsUnqueued() const { return clock_.Now() < lines_.unqueued_until.load(); }
  // These two return false if `until` comes first, or a cancellation.
  bool ReachFront(MonoTime until);
  bool AwaitAbsence(MonoTime until);
  // Returns when the leader calls, when it has no queue, or when the call must hurry.
  void AwaitCall();
  // One AwaitTurn. Empty if the call must hurry or is cancelled first. `watch` serves on_wait.
  std::optional<Result<bool>> AskLeader(std::optional<KeyWatch>* watch);
  bool HasListener() const;
  void NoteHolder(const std::string& value);
  void TellHolder(const std::string& value);

  const KV& kv_;
  const KeyCalls& calls_;
  const std::string& key_;
  const LockOptions& options_;
  const Clock& clock_;
  LockLines& lines_;
  const MonoTime began_ = clock_.Now();
  const MonoTime give_up_at_;
  const MonoTime hurry_at_;
  const LockLines::Name name_;
  LockLine& line_;
  Prng prng_;
  // These two describe the last attempt.
  v1::Turn turn_ = v1::TURN_UNSPECIFIED;
  bool hurried_ = false;
  bool is_front_ = false;
  bool is_called_ = false;
  std::string told_holder_;
};

}  // namespace quorum::client
