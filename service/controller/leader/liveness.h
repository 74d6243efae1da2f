// Finds the nodes that are alive. Every node fetches `__metadata`, so its leader knows when each
// node was heard of last. A node whose replica cannot fetch sends heartbeats instead
// (following_elsewhere.h). The list is recomputed for each change of the catalog (the applied
// metadata log), and periodically for the view that other threads read.
//
// Thread: the controller's thread.

#pragma once

#include <map>

#include "service/controller/catalog/judgement.h"
#include "service/controller/follower/follower.h"

namespace quorum::controller {

class Liveness : CatalogUser {
 public:
  explicit Liveness(const CatalogUser& user) : CatalogUser(user) {}

  // Finds the live nodes in a description of `__metadata`. False if the description is not from the
  // current leadership of this node.
  bool CountLive(const shard::PartitionDescription& metadata);
  // A heartbeat of `from` has arrived, so that node is alive.
  void NoteAlive(const ReplicaKey& from);
  void OnLeadEnded();
  const NodeLiveness& nodes() const { return nodes_; }

 private:
  bool IsOfThisLeadership(const shard::PartitionDescription& metadata) const;

  NodeLiveness nodes_;
  // When the last NodeReport of each registered data directory has arrived in this leadership.
  std::map<ReplicaKey, MonoTime> reported_at_;
};

}  // namespace quorum::controller
