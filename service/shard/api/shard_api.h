// ShardApi: the interface through which other layers give work to a shard. Post only adds the work
// to a queue, and the next round of the shard takes it from there.
//
// Thread: any.

#pragma once

#include <cstdint>
#include <functional>

#include "base/ids.h"
#include "service/shard/api/client_calls.h"
#include "service/shard/api/peer_messages.h"

namespace quorum::shard {

// Takes the answer to a peer request. The shard calls it for each response with `more`, and then
// once. It does so on its own thread, so the function must return at once.
using PeerReply = std::function<void(LaneResponse)>;

class ShardApi {
 public:
  virtual ~ShardApi() = default;

  // Adds a peer request for one lane of this shard. Returns false if the queue is full: the request
  // was not taken, and the caller must answer THROTTLED.
  virtual bool Post(LaneRequest request, PeerReply reply) = 0;

  // Adds a call. Returns false if the queue is full: the call was not taken, and its completion
  // never runs.
  virtual bool Post(ShardCall call) = 0;
};

// Finds the shard of a partition or a lane.
class ShardDirectory {
 public:
  virtual ~ShardDirectory() = default;

  virtual ShardApi& ForPartition(PartitionId partition) = 0;
  virtual ShardApi& ForLane(Lane lane) = 0;
};

// The lane of a partition. All nodes of a cluster must compute the same lane, so this function must
// never change.
Lane LaneOf(PartitionId partition, uint32_t lane_count);

}  // namespace quorum::shard
