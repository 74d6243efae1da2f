// Chooses the next step from the voters of a partition towards its plan (docs/internals/voters.md).
//
// Thread: pure functions.

#pragma once

#include <optional>
#include <vector>

#include "base/cluster/voter_set.h"
#include "base/ids.h"
#include "base/time.h"
#include "service/raft/event.h"
#include "service/raft/state.h"
#include "service/raft/voter_plan.h"

namespace quorum::raft {

// The facts that a leader's own state does not hold.
struct PlanFacts {
  MonoTime now;
  // When the fetch sessions have last heard the followers.
  std::vector<PeerSeen> seen = {};
  // How long this leader has followed the plan.
  Duration waited = Duration::zero();
  // The log rests on a restored image. Only replicas that hold it count as live.
  bool needs_restored = false;
};

// At most one of `voters` and `successor` is present. Everything is absent if the plan is reached.
struct PlanStep {
  // The set to append (VoterChangeRequested). It has the version of the plan.
  std::optional<VoterSet> voters = std::nullopt;
  // The voter to hand over to (HandOverRequested).
  std::optional<ReplicaKey> successor = std::nullopt;
  // Why no voter is added or removed now.
  std::optional<PlanWait> wait = std::nullopt;
};

// Whether `voters` has exactly the keys of the plan, and its version.
bool Fulfils(const VoterSet& voters, const VoterPlan& plan);

// `state` must be that of a leader which is not quarantined.
PlanStep NextPlanStep(const State& state, const VoterPlan& plan, const PlanFacts& facts);

}  // namespace quorum::raft
