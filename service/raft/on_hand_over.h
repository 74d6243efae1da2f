// Leadership transfer (HandOver): a leader takes no further appends, waits until those in its log
// are committed, and then resigns. A stop, a full disk, ElectLeader and the leader's own removal
// all use it.
//
// Thread: the shard thread of the partition.

#pragma once

#include "service/raft/event.h"
#include "service/raft/state.h"

namespace quorum::raft {

// Whether a leadership transfer to this voter can succeed: it follows this leader, or the leader is
// too new to know. `state` must be that of a leader, with the times of the sessions (Renew).
bool MaySucceed(const State& state, const ReplicaKey& voter, MonoTime now);

void OnHandOver(State& state, const HandOverRequested& event, StepContext& context);
// Resigns once the transfer is ready, or ends it when its time is over. Call this after each event.
void ContinueHandOver(State& state, StepContext& context);

}  // namespace quorum::raft
