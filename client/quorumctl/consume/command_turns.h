// CommandTurns limits how many commands run at a time. The others wait in the order of their
// arrival.
//
// The machine may allow fewer processes than that limit. A start that fails for this reason returns
// to the head of the line, and the limit drops to the number of running commands. Each command that
// ends then raises the limit by one, so that a passing shortage has no lasting effect.
//
// Thread: any.

#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"

namespace quorum::client::quorumctl {

class CommandTurns {
 public:
  // `limit` is at least 1.
  explicit CommandTurns(size_t limit) : limit_max_(limit), limit_(limit) {}

  // Calls `attempt` in its turn. If that returns false, it has lacked resources, and is called
  // again, unless no other attempt ran beside it. Returns false if `gives_up`, which is called
  // often, has ended a wait. Both run on the caller's thread, without a lock.
  bool Run(const std::function<bool()>& gives_up, const std::function<bool()>& attempt);

 private:
  struct Ticket {
    CondVar called;
    bool has_turn = false;
    // The value of `ended_` when the turn began.
    uint64_t ended_before = 0;
  };

  // Returns true if the ticket has its turn. Otherwise the ticket has left the line.
  bool AwaitTurn(Ticket& ticket, const std::function<bool()>& gives_up);
  void EndTurn() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void CallNext() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const size_t limit_max_;
  // Also guards the tickets.
  Mutex mutex_;
  size_t limit_ ABSL_GUARDED_BY(mutex_);
  size_t running_ ABSL_GUARDED_BY(mutex_) = 0;
  // The number of turns that have ended.
  uint64_t ended_ ABSL_GUARDED_BY(mutex_) = 0;
  std::deque<Ticket*> line_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::client::quorumctl
