// Transitions: only this file changes the role, the epoch, the leader or the vote of a replica.
// Each transition is checked against the legal graph (docs/internals/protocol.md, "Transitions").
// It stores the election state, withdraws the replica from its fetch sessions, answers the callers
// whom the old role has kept waiting, and writes one trace.
//
// Thread: the shard thread of the partition.

#pragma once

#include <optional>

#include "base/ids.h"
#include "service/raft/state.h"

namespace quorum::raft {

// To Unattached: in a higher epoch from every role, or in the same epoch from Prospective.
void BecomeUnattached(State& state, Epoch epoch, const char* reason, StepContext& context);
// To Follower of `leader` in `epoch`, which is the current epoch or a higher one.
void BecomeFollower(State& state, Epoch epoch, const ReplicaKey& leader, const char* reason,
                    StepContext& context);
// To Prospective in the same epoch. Only for voters.
void BecomeProspective(State& state, const char* reason, StepContext& context);
// From Prospective to Candidate in the next epoch, with a vote for itself. If there is no next
// epoch, the replica is quarantined.
void BecomeCandidate(State& state, const char* reason, StepContext& context);
// From Candidate to Leader. Appends the first record of the epoch.
void BecomeLeader(State& state, StepContext& context);
// From Leader to Resigned in the same epoch. If `preferred` is a voter, it is the first successor.
void BecomeResigned(State& state, const std::optional<ReplicaKey>& preferred, const char* reason,
                    StepContext& context);
// Stores the election state. The timers of the replica stand still until that write is synced.
void WriteElection(State& state, StepContext& context);
// Gives the vote of the current epoch to `candidate`. Only in Unattached or Prospective.
void RecordVote(State& state, const ReplicaKey& candidate, StepContext& context);

// Returns the epoch after the current one. If it is above the limit, no election can be won any
// more: the replica is quarantined and the result is empty.
std::optional<Epoch> TakeNextEpoch(State& state, StepContext& context);

// Stops the replica until it is refilled, because its data is damaged or its leader has lost
// committed records.
void Quarantine(State& state, const char* reason, StepContext& context);

// True if the leader of the current epoch is certain: it is this replica, or the log holds a record
// of the epoch, which only the leader of the epoch can have made. Until then the replica only knows
// what others have told it, and a later claim may name another leader.
bool IsLeaderCertain(const State& state);

}  // namespace quorum::raft
