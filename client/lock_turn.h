// LockTurn decides when one call tries to acquire a lock (docs/client-contract.md, "Taking turns").
//
// A lock is one key, so its waiters cannot see each other, and the last holder would win each race.
// So clients take turns in rounds. Once a client's round is over, its next call rests until the key
// has stayed absent for a while. That happens only when all other waiters have had their turn, and
// rest or yield. Those that rest see this gap, and begin the next round. No rule here affects
// exclusion.
//
// Lifecycle: from before the first attempt until after the release. Thread: the caller's; it
// blocks.

#pragma once

#include <memory>
#include <optional>
#include <string>

#include "client/kv.h"
#include "client/lock_lines.h"
#include "service/base/prng.h"

namespace quorum::client {

// How often a wait looks at LockOptions::cancelled.
inline constexpr Duration kCancelLook = std::chrono::milliseconds(50);

class LockTurn {
 public:
  // `kv`, `key` and `options` must live until the lock is acquired.
  LockTurn(const KV& kv, const KeyCalls& calls, const std::string& key, const LockOptions& options,
           Prng prng);
  ~LockTurn();
  LockTurn(const LockTurn&) = delete;
  LockTurn& operator=(const LockTurn&) = delete;

  // Precedes the first attempt. Returns whether the call has waited for others.
  bool StandBack();
  // Follows a conflict. Returns false if the wait is over or cancelled.
  bool AwaitChance();
  void NoteAcquired();

  // Ends early if the call is cancelled.
  void Pause(Duration time) const;
  bool IsCancelled() const { return options_.cancelled && options_.cancelled(); }
  MonoTime give_up_at() const { return give_up_at_; }

 private:
  bool MayWait() const { return clock_.Now() < give_up_at_ && !IsCancelled(); }
  bool HasRival() const { return holders_ + conflicts_ > 0; }
  bool ReachFront();
  void LeaveQueue();
  // Returns true once the key has stayed absent for the pause.
  bool Watch(std::optional<MonoTime> absent_at);
  // The time for which the key must be absent before the next attempt.
  Duration DrawPause();
  // The client's last use of the lock, if the pause since then is not over.
  std::optional<MonoTime> FindRecentUse();
  void NoteAbsence(std::optional<MonoTime> since);
  void TellHolder(const std::string& value);

  const KV& kv_;
  const std::string& key_;
  const LockOptions& options_;
  const Clock& clock_;
  const MonoTime began_ = clock_.Now();
  const MonoTime give_up_at_;
  const std::shared_ptr<LockLine> line_;
  Prng prng_;
  // When the last wait has ended.
  MonoTime woke_at_ = began_;
  std::optional<MonoTime> acquired_at_;
  bool is_front_ = false;
  bool resting_ = false;
  bool rested_ = false;
  // The holders that the call has seen, and its attempts that have met one.
  int holders_ = 0;
  int conflicts_ = 0;
  std::string last_holder_;
  std::string told_holder_;
};

}  // namespace quorum::client
