// Placement: chooses the nodes for new replicas. The same inputs always give the
// same assignment.
//
// Thread: any.

#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/ids.h"
#include "service/controller/catalog/catalog.h"

namespace quorum::controller {

// The load of a node.
struct NodeLoad {
  // Replicas that are assigned to it.
  size_t replicas = 0;
  // Partitions whose preferred leader it is.
  size_t leaders = 0;
};

std::map<NodeId, NodeLoad> CountLoad(const Catalog& catalog);

// The racks of the nodes that name one.
using Racks = std::map<NodeId, std::string>;
Racks ListRacks(const Catalog& catalog);
// The number of `replicas` that are on other nodes in the rack of `node`.
int64_t CountRackMates(const Racks& racks, const std::vector<ReplicaKey>& replicas, NodeId node);

// The best candidate to join `staying`; absent if all are on its nodes. The emptiest rack decides.
// Then a leaving replica is preferred, because it has the records, and then the least loaded node.
std::optional<ReplicaKey> ChooseTaker(const std::vector<ReplicaKey>& candidates,
                                      const std::vector<ReplicaKey>& staying,
                                      const std::vector<ReplicaKey>& leaving,
                                      const std::map<NodeId, NodeLoad>& load, const Racks& racks);

// One assignment for each partition, the preferred leader first. The replicas of a partition are on
// different nodes, and spread over as many racks as possible. They go to the nodes that have the
// fewest replicas, and among these the node that is the preferred leader of the fewest partitions
// comes first. The order of equal nodes rotates with the partition's index, so that they take
// turns. `live` must hold at least `replica_count` nodes. Those in `weak` get a replica only if the
// others are too few, and come last. `full` is a subset of `weak`, and comes last of all.
std::vector<std::vector<ReplicaKey>> Place(const std::vector<ReplicaKey>& live,
                                           uint32_t partition_count, uint32_t replica_count,
                                           std::map<NodeId, NodeLoad> load, const Racks& racks = {},
                                           const std::set<NodeId>& weak = {},
                                           const std::set<NodeId>& full = {});

}  // namespace quorum::controller
