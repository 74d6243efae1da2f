#include "client/quorumctl/consume/command_turns.h"

#include <algorithm>
#include <chrono>

#include "base/time.h"

namespace quorum::client::quorumctl {
namespace {

// Thousands of threads may wait, so they wake rarely.
constexpr Duration kTurnLook = std::chrono::milliseconds(250);

}  // namespace

bool CommandTurns::Run(const std::function<bool()>& gives_up,
                       const std::function<bool()>& attempt) {
  Ticket ticket;
  {
    MutexLock lock(&mutex_);
    line_.push_back(&ticket);
    CallNext();
  }
  while (AwaitTurn(ticket, gives_up)) {
    const bool has_run = attempt();
    MutexLock lock(&mutex_);
    const bool was_alone = running_ == 1 && ended_ == ticket.ended_before;
    if (has_run || was_alone) {
      limit_ = std::min(limit_ + 1, limit_max_);
      EndTurn();
      return true;
    }
    limit_ = std::max<size_t>(running_ - 1, 1);
    ticket.has_turn = false;
    line_.push_front(&ticket);
    EndTurn();
  }
  return false;
}

bool CommandTurns::AwaitTurn(Ticket& ticket, const std::function<bool()>& gives_up) {
  while (!gives_up()) {
    MutexLock lock(&mutex_);
    if (ticket.has_turn) return true;
    ticket.called.WaitFor(&mutex_, kTurnLook);
  }
  MutexLock lock(&mutex_);
  if (ticket.has_turn) {
    EndTurn();
  } else {
    line_.erase(std::find(line_.begin(), line_.end(), &ticket));
  }
  return false;
}

void CommandTurns::EndTurn() {
  --running_;
  ++ended_;
  CallNext();
}

void CommandTurns::CallNext() {
  while (running_ < limit_ && !line_.empty()) {
    Ticket& ticket = *line_.front();
    line_.pop_front();
    ++running_;
    ticket.has_turn = true;
    ticket.ended_before = ended_;
    ticket.called.NotifyOne();
  }
}

}  // namespace quorum::client::quorumctl
