#include "tests/explorer/liveness.h"

#include <tuple>

#include "base/time.h"
#include "service/raft/config.h"
#include "tests/explorer/history.h"
#include "tests/explorer/machine.h"

namespace quorum::explorer {
namespace {

constexpr int kElectionTimeouts = 10;
constexpr int kRoundsPerTimeout = 4;
// Ends a round in which the machines never stop changing.
constexpr int kSweepsMax = 20;
// No majority is larger, and most combinations of machines are those of all four.
constexpr int kLiveMax = 3;

// The live machines after the last fault.
class QuietRun {
 public:
  QuietRun(const LocalSteps& steps, const Locals& locals, Nodes live) {
    for (size_t node = 0; node < kNodesMax; ++node) {
      if (Has(live, node)) machines_[node].emplace(steps.machine(locals[node])).Sync();
    }
  }

  bool GetsLeader() {
    const Duration round = raft::Config().election_timeout / kRoundsPerTimeout;
    for (int rounds = 0; rounds <= kElectionTimeouts * kRoundsPerTimeout; ++rounds) {
      for (size_t node = 0; node < kNodesMax; ++node) {
        if (!machines_[node].has_value()) continue;
        if (rounds > 0) machines_[node]->Wait(round);
        if (Deliver(node) || rounds == 0) {
          for (int sweeps = 0; sweeps < kSweepsMax && !HasLeader() && Sweep();) ++sweeps;
        }
        if (HasLeader()) return true;
      }
    }
    return false;
  }

 private:
  static auto ProgressOf(const Machine& machine) {
    const raft::Replica& replica = machine.replica();
    return std::make_tuple(replica.incarnation(), replica.log().end(), replica.committed());
  }

  // Delivers the new requests of one machine. Returns whether some machine has changed.
  bool Deliver(size_t from) {
    Machine& sender = *machines_[from];
    bool changed = false;
    for (size_t to = 0; to < kNodesMax; ++to) {
      const raft::Send* call = sender.CallTo(to);
      if (call == nullptr || NodeOf(call->to) != to || call->number == sent_[from][to]) continue;
      sent_[from][to] = call->number;
      if (!machines_[to].has_value()) {
        sender.Fail(to);
        continue;
      }
      Machine& receiver = *machines_[to];
      const auto before = std::make_pair(ProgressOf(sender), ProgressOf(receiver));
      sender.Take(to, receiver.Serve(call->message).back());
      changed = changed || before != std::make_pair(ProgressOf(sender), ProgressOf(receiver));
    }
    return changed;
  }

  bool Sweep() {
    bool changed = false;
    for (size_t node = 0; node < kNodesMax; ++node) {
      if (machines_[node].has_value() && Deliver(node)) changed = true;
    }
    return changed;
  }

  // A leader that only thinks so does not count. It must have committed its whole log, and a live
  // majority must follow it.
  bool HasLeader() const {
    for (const std::optional<Machine>& machine : machines_) {
      if (!machine.has_value() || !machine->replica().is_ready_leader()) continue;
      const raft::Replica& leader = machine->replica();
      Nodes in_step = 0;
      for (const std::optional<Machine>& other : machines_) {
        if (other.has_value() && other->log() == machine->log() &&
            other->replica().election().epoch == leader.election().epoch) {
          in_step |= Only(other->node());
        }
      }
      const bool committed = leader.committed() == leader.log().end();
      if (committed && IsMajority(in_step, NodesOf(leader.voters().Latest()))) return true;
    }
    return false;
  }

  std::array<std::optional<Machine>, kNodesMax> machines_;
  // The number of the last request that was delivered, by sender and receiver.
  std::array<std::array<uint64_t, kNodesMax>, kNodesMax> sent_ = {};
};

}  // namespace

Liveness::Standings Liveness::StandingsOf(const Locals& locals, Nodes live) const {
  Standings standings = {};
  for (size_t node = 0; node < world_.nodes(); ++node) {
    if (Has(live, node)) standings[node] = steps_.facts(locals[node]).standing + 1;
  }
  return standings;
}

bool Liveness::HoldsMajorities(const Locals& locals, Nodes live, const Log& committed) const {
  Nodes counted = 0;
  for (size_t node = 0; node < world_.nodes(); ++node) {
    if (Has(live, node) && !steps_.facts(locals[node]).promised) counted |= Only(node);
  }
  const Nodes voters = VotersAt(committed, committed.size(), FirstNodes(world_.voters));
  if (!IsMajority(counted, voters)) return false;
  for (size_t node = 0; node < world_.nodes(); ++node) {
    const Facts& facts = steps_.facts(locals[node]);
    const bool newer = Has(live, node) && AgreeUpTo(committed.size(), committed, facts.log);
    if (newer && facts.voters != 0 && !IsMajority(counted, facts.voters)) return false;
  }
  return true;
}

std::optional<Nodes> Liveness::FindLeaderless(const Locals& locals, const Log& committed) {
  const Nodes all = FirstNodes(world_.nodes());
  if (!seen_.emplace(StandingsOf(locals, all), committed.size()).second) return std::nullopt;
  for (Nodes live = 1; live <= all; ++live) {
    if (CountOf(live) > kLiveMax || !HoldsMajorities(locals, live, committed)) continue;
    if (!tried_.insert(StandingsOf(locals, live)).second) continue;
    if (!QuietRun(steps_, locals, live).GetsLeader()) return live;
  }
  return std::nullopt;
}

}  // namespace quorum::explorer
