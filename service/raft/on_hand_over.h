// Leadership transfer (HandOver): a leader takes no further appends, waits until those in its log
// are committed, and then resigns. A graceful shutdown, a full disk, ElectLeader and the leader's
// own removal all use it.
//
// Thread: the shard thread of the partition.

#pragma once

#include "service/raft/event.h"
#include "service/raft/state.h"

namespace quorum::raft {

// Whether a leadership transfer to this voter can succeed: it has fetched within the fetch timeout
// (or the leader is newer than that), and is neither being rebuilt nor loading a snapshot. `state`
// must be that of a leader, with fetch times refreshed from the fetch sessions (Renew).
bool CanTransferTo(const State& state, const ReplicaKey& voter, MonoTime now);

void OnHandOver(State& state, const HandOverRequested& event, StepContext& context);
// Resigns once the transfer is ready, or ends it at its deadline. Call this after each event.
void ContinueHandOver(State& state, StepContext& context);

}  // namespace quorum::raft
