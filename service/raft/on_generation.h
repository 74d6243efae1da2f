// Stops a replica whose partition was recovered without it (base/generation.h).
//
// The problem: such a replica may belong to an old majority, which would go on acknowledging
// records that are lost. It must not follow the new leader either, because it may hold the last
// copy of acknowledged records. But any request may be forged, and none may stop a replica
// permanently.
//
// The idea: a request of a later generation only raises a *doubt*. The replica asks the sender
// itself. If it knows the sender, it also stops leading, campaigning and acknowledging. An answer
// of a later generation, or the catalog, *supersedes* it: it stores that, and is quarantined with
// its log untouched. Any other answer, or none in time, ends the doubt. A replica without a log has
// nothing to lose, so it enters the later generation.
//
// Thread: the shard thread of the partition.

#pragma once

#include <optional>

#include "base/time.h"
#include "service/raft/event.h"
#include "service/raft/state.h"

namespace quorum::raft {

// The reason of the quarantine.
inline constexpr char kSupersededReason[] =
    "SUPERSEDED: the partition was recovered without this replica; `quorumd dump backup` saves its "
    "records, and `quorumctl replica refill` discards them";

// Call this before the handler of each event, also in quarantine. Returns the event to handle
// instead, if any: a replica that doubts takes each answer for a failure.
std::optional<Event> CompareGenerations(State& state, const Event& event, StepContext& context);

// False while the replica doubts, and while its log ends before the recovery of its own epoch. The
// voter set of such a log is void, and a majority of it could elect a second leader.
bool MayCampaignInGeneration(const State& state, MonoTime now);

}  // namespace quorum::raft
