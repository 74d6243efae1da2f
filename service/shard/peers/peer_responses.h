// Converts the answers of peers to events for the replicas that have asked.
//
// Thread: plain values.

#pragma once

#include <map>
#include <optional>

#include "service/raft/event.h"
#include "service/raft/messages.h"
#include "service/shard/api/peer_messages.h"
#include "service/shard/state/steps.h"

namespace quorum::shard {

// The answer to a Fetch, as the replica gets it.
raft::FetchResponse MakeFetchResponse(const FetchAnswerEntry& answer);

// Returns a body of the same kind, without entries.
LaneRequestBody KindOf(const LaneRequestBody& body);

// Adds a step for each partition of a request. `kind` tells whether it was a Vote, BeginQuorumEpoch
// or EndQuorumEpoch. A partition that the answer leaves out has failed. Without an answer, all of
// them have.
void AddResponses(const LaneRequestBody& kind,
                  std::map<PartitionId, raft::Correlation> correlations,
                  const std::optional<LaneResponse>& response, Steps& steps);

}  // namespace quorum::shard
