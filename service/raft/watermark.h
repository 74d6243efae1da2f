// The high watermark of one replica: how it rises on a leader, how a follower learns it, and which
// records readers may see.
//
// Thread: the shard thread of the partition.

#pragma once

#include <optional>
#include <vector>

#include "base/ids.h"
#include "service/raft/state.h"

namespace quorum::raft {

// On a leader: the offset up to which a majority of the voters has synced the log becomes the new
// watermark, but only if it is past the first record of the epoch (docs/internals/protocol.md,
// "High watermark"). Acknowledges the appends below it and answers the Fetches that wait for it.
// Does nothing in other roles.
void UpdateWatermark(State& state, StepContext& context);

// On a follower: the leader has named its watermark. If it is below one that this replica knows
// already, the answer is refused.
void LearnWatermark(State& state, Offset high_watermark, StepContext& context);

// On a follower: the leader has no watermark in its epoch yet, but it names an offset that was
// committed earlier. That offset may be lower than the one that this replica knows.
void LearnCommitted(State& state, Offset committed, StepContext& context);

// Shows readers the records that are both committed and synced here.
void UpdateExposed(State& state, StepContext& context);

// Returns the largest offset that a majority of the voters has synced. `durable_ends` has one entry
// for each voter of the latest set, empty if the end is unknown. The result is empty if fewer than
// a majority are known.
std::optional<Offset> MajorityOffset(std::vector<std::optional<Offset>> durable_ends);

}  // namespace quorum::raft
