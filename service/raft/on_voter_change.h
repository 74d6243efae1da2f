// The leader's side of a change of the voters (docs/internals/voters.md). These functions check
// only what safety needs. plan_steps.h decides whether a change is wise.
//
// Thread: the shard thread of the partition.

#pragma once

#include <optional>

#include "service/raft/state.h"
#include "service/raft/voter_plan.h"

namespace quorum::raft {

// Why this leader must not append any voter set now; absent if it may.
std::optional<PlanWait> FindObstacle(const State& state, const Leader& leader);

void OnVoterChange(State& state, const VoterChangeRequested& event, StepContext& context);

}  // namespace quorum::raft
