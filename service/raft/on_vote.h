// Vote and pre-vote (poll): judges the requests of others, counts the answers to own requests, and
// asks for votes (docs/internals/protocol.md, "Vote", "Granting votes").
//
// Thread: the shard thread of the partition.

#pragma once

#include "service/raft/state.h"

namespace quorum::raft {

void OnVoteRequest(State& state, const VoteRequested& event, StepContext& context);
void OnVoteResponse(State& state, const VoteResponded& event, StepContext& context);
// A vote request of this replica got no answer. Asks that voter again after a back-off.
void OnVoteFailed(State& state, const Correlation& correlation, StepContext& context);

// In Prospective and Candidate: sends the vote requests that are due.
void SendDueVotes(State& state, StepContext& context);

// Acts on the result, if there is one: from Prospective to Candidate or back, or from Candidate to
// Leader.
void ConcludeElection(State& state, StepContext& context);

// Ends a poll that was lost or took too long. The replica follows its earlier leader again if it
// knows one, else it becomes Unattached.
void LeaveProspective(State& state, const char* reason, StepContext& context);

}  // namespace quorum::raft
