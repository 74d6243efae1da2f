// LockPlace: the place of one call in its client's line of waiters for a lock
// (docs/client-contract.md, "Taking turns"). It also tells the call who holds the lock. No rule
// here affects exclusion.
//
// Lifecycle: from before the first attempt until after the last. Thread: the caller's; it blocks.

#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "base/time.h"
#include "client/cpp/calls/lock_lines.h"
#include "client/kv.h"

namespace quorum::client {

// How often a wait looks at LockOptions::cancelled.
inline constexpr Duration kCancelLook = std::chrono::milliseconds(50);

class LockPlace {
 public:
  // The references must outlive the place.
  LockPlace(const KV& kv, const KeyCalls& calls, const std::string& key,
            const LockOptions& options);
  ~LockPlace();
  LockPlace(const LockPlace&) = delete;
  LockPlace& operator=(const LockPlace&) = delete;

  // Whether other calls of the client wait for the lock.
  bool HasLine() const;
  // Joins the line. Returns at its front, at `until`, or after a cancellation.
  void ReachFront(MonoTime until);
  // Serves LockOptions::on_wait of all calls in the line, because a node does not say who holds the
  // lock. Call it often while a node has not answered.
  void LookAtHolder();

  // Stays true, even if LockOptions::cancelled does not.
  bool IsCancelled() {
    is_cancelled_ = is_cancelled_ || (options_.cancelled && options_.cancelled());
    return is_cancelled_;
  }

 private:
  bool HasListener() const;
  void TellHolder(const std::string& value);

  const KV& kv_;
  const std::string& key_;
  const LockOptions& options_;
  const Clock& clock_;
  LockLines& lines_;
  const LockLines::Name name_;
  LockLine& line_;
  bool is_front_ = false;
  bool is_cancelled_ = false;
  std::optional<KeyWatch> watch_;
  // The key's value at the last look, and the last one that `on_wait` has got.
  std::string seen_holder_;
  std::string told_holder_;
};

}  // namespace quorum::client
