// Refill: a quarantined replica gives up its log and loads that of its leader
// (docs/internals/snapshots.md).
//
// The problem: the replica has acknowledged records, and a leader may have committed them with that
// acknowledgement. With an empty log, the replica would vote for a candidate that lacks them.
//
// The idea: the replica stores its old log end as a *promised end*. Until its log is that long
// again, it judges candidates by the promise and does not campaign. The leader allows a refill only
// while a majority without this replica holds all committed records.
//
// Quarantined replicas give no votes, so too many of them leave the partition without a leader. A
// sound voter then names its log end to one of them. If that end reaches the promised one, the
// sound voter holds every committed record of the asker. The asker gives up its log and votes by
// its promise. The others keep their copies until a majority holds the log again.
//
// Thread: the shard thread of the partition.

#pragma once

#include <optional>

#include "base/cluster/election_state.h"
#include "service/raft/event.h"
#include "service/raft/messages.h"
#include "service/raft/state.h"

namespace quorum::raft {

// The log end that a candidate must reach to get the vote of this replica.
OffsetAndEpoch DefendedEnd(const State& state);

// The election state with a promise for all records that the replica may have acknowledged.
// `leader_end` is FetchResponse::leader_end, if a leader has named it.
ElectionState WithPromise(const State& state, const std::optional<OffsetAndEpoch>& leader_end);

// Replaces an unlimited promise by the log end that the leader names in this answer.
void LimitPromise(State& state, const FetchResponse& response, StepContext& context);

// Ends the promise if the log has reached it. Call this after each event.
void EndKeptPromise(State& state, StepContext& context);

// The side of the quarantined replica. `response` is null if the request has failed.
void AskForRefill(State& state, const RefillWanted& event, StepContext& context);
void OnRefillAnswer(State& state, const Correlation& correlation, const FetchResponse* response,
                    StepContext& context);

// The leader's side. ForgetProgress takes back all acknowledgements of the fetcher.
void ForgetProgress(Leader& leader, const FetchRequest& request);
void OnRefillRequest(State& state, const FetchRequested& event, StepContext& context);

}  // namespace quorum::raft
