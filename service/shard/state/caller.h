// Caller: the two kinds of callers, which have separate limits. There may be any number of clients.
// So a limit that clients can reach must never keep this shard from serving other nodes, or the
// controller of this node.
//
// Thread: plain values.

#pragma once

#include <variant>

#include "base/ids.h"
#include "service/shard/api/peer_messages.h"

namespace quorum::shard {

enum class Caller { kClient, kPeer };

// The caller behind a call (client_calls.h) for a partition. Calls for the catalog count as those
// of the controller: it has few calls out at a time, and all other nodes wait for their results.
inline Caller CallerOf(PartitionId partition) {
  return partition == kMetadataPartition ? Caller::kPeer : Caller::kClient;
}

inline Caller CallerOf(const Fetcher& fetcher) {
  return std::holds_alternative<AsAnybody>(fetcher) ? Caller::kClient : Caller::kPeer;
}

// Only replicas send the requests that are no fetches.
inline Fetcher FetcherOf(const LaneRequest& request) {
  if (const auto* pieces = std::get_if<SnapshotBatch>(&request.body)) return pieces->fetcher;
  if (const auto* fetch = std::get_if<FetchBatch>(&request.body)) return fetch->fetcher;
  return AsReplica{};
}

inline Caller CallerOf(const LaneRequest& request) { return CallerOf(FetcherOf(request)); }

}  // namespace quorum::shard
