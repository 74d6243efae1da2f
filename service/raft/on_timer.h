// Deadlines: the time at which each role must act without having got a message, and the action
// (docs/internals/protocol.md, "The six roles", "Check-quorum", "Elections").
//
// A deadline measures how long others have been silent. But while the replica waits for its own
// disk, it sends nothing, so nobody can answer it. Therefore its timers stand still while its
// election state is being synced, and a follower does not blame its leader for the time in which it
// syncs fetched records. Otherwise a cluster whose syncs take longer than an election timeout would
// begin one election after another and finish none.
//
// Thread: the shard thread of the partition.

#pragma once

#include <cstddef>
#include <vector>

#include "base/time.h"
#include "service/raft/state.h"

namespace quorum::raft {

void OnTimer(State& state, const TimerFired& event, StepContext& context);

// A sole voter asks nobody. It leads the next epoch in the step in which it starts.
void LeadAlone(State& state, StepContext& context);

// The election state is synced, `waited` after it was written. The timers go on with the time that
// was left.
void ResumeTimers(State& state, Duration waited);

// Fetched records are synced, so the Fetch that acknowledges them leaves now.
void OnLogSynced(State& state, const StepContext& context);

// How long a leader keeps its role without a majority that fetches. It waits longer before its
// first commit. Its voters may still be opening thousands of replicas or syncing their votes on
// slow disks, and another election would only add to their work.
Duration SilenceMax(const Config& config, bool ready);

// How long a candidate waits for more votes if nobody has refused.
Duration VotePatience(const Config& config);

// Whether the replica needs no timer for now, because nothing would have expired. This holds for a
// follower while a session proves that its leader is alive, and for a leader while sessions prove
// it for all its voters.
bool MayRest(const State& state, const TimerFired& event, MonoTime now);

// Moves the deadlines according to what the sessions have heard, as a timer would.
void Renew(State& state, const std::vector<PeerSeen>& seen, MonoTime now);

// The earliest deadline of the replica; kNever if it waits for nothing.
MonoTime NextDeadline(const State& state);

// The extra time for the first election of a partition. The partitions of a new topic elect
// together, so each of their messages queues behind those of the others. A replica that gave up in
// that time would depose a leader that has just won.
//
// How much longer a replica waits for the outcome of an election that `event` shows to it, if
// `replica_count` replicas share its queue. A replica with records gets no extra time, because its
// clients are waiting.
Duration FirstElectionPatience(const State& state, const Event& event, size_t replica_count);

}  // namespace quorum::raft
