// The start of a log in the core: when a follower needs a snapshot, how it installs one, and how a
// replica trims its log (docs/internals/snapshots.md). The shard moves the bytes.
//
// Thread: the shard thread of the partition.

#pragma once

#include "service/raft/event.h"
#include "service/raft/messages.h"
#include "service/raft/state.h"

namespace quorum::raft {

// On the leader: whether the fetcher's log ends, or differs, below the start of this log.
bool NeedsSnapshot(const State& state, const FetchRequest& request);

// On a follower: the leader offers its snapshot. Returns false if the offer cannot be right.
bool TakeSnapshotOffer(State& state, const OffsetAndEpoch& start, StepContext& context);

void OnSnapshotLoaded(State& state, const SnapshotLoaded& event, StepContext& context);
void OnStartMoved(State& state, const StartMoved& event);

}  // namespace quorum::raft
