// Resignation: when a leader resigns, how it tells the voters (EndQuorumEpoch), and in which order
// they campaign (docs/internals/protocol.md, "EndQuorumEpoch", "Check-quorum", "Elections").
//
// Thread: the shard thread of the partition.

#pragma once

#include <optional>
#include <vector>

#include "base/ids.h"
#include "base/prng.h"
#include "service/raft/state.h"

namespace quorum::raft {

void OnEndRequest(State& state, const EndQuorumEpochRequested& event, StepContext& context);
void OnEndResponse(State& state, const EndQuorumEpochResponded& event, StepContext& context);
// An EndQuorumEpoch of this replica got no answer. Asks that voter again after a back-off.
void OnEndFailed(State& state, const Correlation& correlation, StepContext& context);
void OnResign(State& state, const ResignRequested& event, StepContext& context);
void OnShutdown(State& state, StepContext& context);

// In Resigned: sends EndQuorumEpoch to the voters that have not answered it. A replica that shuts
// down also asks the others again, to learn which of them shut down too.
void SendDueNotices(State& state, StepContext& context);

// Whether another voter may still lead after a replica that shuts down. This needs a voter that is
// reachable and stays, and a majority that can vote. Without one there is nothing to wait for.
bool HasPossibleSuccessor(const State& state, const Resigned& resigned);

// The successors of a leader: `preferred` first, then the other voters by the offset that each
// holds, the highest first and unknown ones last. Equal ones are ordered by replica key.
std::vector<ReplicaKey> SortSuccessors(const State& state, const Leader& leader,
                                       const std::optional<ReplicaKey>& preferred);

// How long a successor waits before it campaigns. `position` is its place in the list of `count`
// successors; empty if it is not in the list. The first successor does not wait. The delay rises
// strictly with the position and stays below `cap` for lists of any length. A voter that is not in
// the list waits for a random time, so that not all of them start at once.
Duration SuccessorBackoff(std::optional<size_t> position, size_t count, Duration cap, Prng& prng);

// The place of a voter among the possible successors of the leader, from 0. All voters compute the
// same order from their voter set.
uint64_t PlaceAfterLeader(const State& state, const ReplicaKey& successor);

// How long this voter waits before it campaigns when the process of its leader has ended without an
// EndQuorumEpoch. The voters take turns in the order of their places. `sync_time` is the time that
// a sync takes here. A turn is long enough for two syncs, because otherwise the second voter would
// campaign while the votes for the first one are being written.
Duration TurnAfterLeader(const State& state, Duration sync_time);

}  // namespace quorum::raft
