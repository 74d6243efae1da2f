// PeerOutbox: gathers the Vote, BeginQuorumEpoch and EndQuorumEpoch requests of one round. All
// partitions of a lane share one RPC for each destination and kind of request. So if a node fails
// and thousands of partitions elect a new leader, they need few RPCs
// (docs/internals/architecture.md, "The shard").
//
// None of these requests waits behind the records of a Fetch, because Fetches are separate RPCs.
//
// Thread: the shard thread.

#pragma once

#include <map>
#include <tuple>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "service/raft/event.h"
#include "service/raft/messages.h"
#include "service/shard/api/peer_messages.h"

namespace quorum::shard {

class PeerOutbox {
 public:
  // One RPC. `correlations` names, for each partition, the replica's request to which the answer
  // belongs.
  struct Batch {
    ReplicaKey to;
    Lane lane;
    LaneRequestBody body;
    std::map<PartitionId, raft::Correlation> correlations;
  };

  void Add(PartitionId partition, Lane lane, const raft::Correlation& correlation,
           const raft::VoteRequest& request);
  void Add(PartitionId partition, Lane lane, const raft::Correlation& correlation,
           const raft::BeginQuorumEpochRequest& request);
  void Add(PartitionId partition, Lane lane, const raft::Correlation& correlation,
           const raft::EndQuorumEpochRequest& request);

  // Returns all requests that were gathered since the last call.
  std::vector<Batch> Take();

 private:
  enum class Kind { kVote, kBegin, kEnd };
  struct Destination {
    ReplicaKey to;
    Lane lane;
    Kind kind;
    friend bool operator<(const Destination& a, const Destination& b) {
      return std::tie(a.kind, a.to, a.lane) < std::tie(b.kind, b.to, b.lane);
    }
  };

  // Adds one entry. If the partition has sent a request of the same kind in this round already, the
  // new one replaces it, because the earlier one is out of date.
  template <typename Body, typename Entry>
  void AddEntry(Lane lane, Kind kind, const raft::Correlation& correlation, Entry entry);

  std::map<Destination, Batch> batches_;
};

}  // namespace quorum::shard
