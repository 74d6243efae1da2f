// BeginQuorumEpoch: a leader announces itself to the voters that do not fetch from it
// (docs/internals/protocol.md, "BeginQuorumEpoch", "Announcing the leader"). In a pull protocol, a
// voter that does not know the leader sends it nothing.
//
// Thread: the shard thread of the partition.

#pragma once

#include "service/raft/state.h"

namespace quorum::raft {

void OnBeginRequest(State& state, const BeginQuorumEpochRequested& event, StepContext& context);
void OnBeginResponse(State& state, const BeginQuorumEpochResponded& event, StepContext& context);

// If the period of a leader has passed: sends to every voter that has not fetched within that
// period.
void SendDueBegins(State& state, StepContext& context);

}  // namespace quorum::raft
