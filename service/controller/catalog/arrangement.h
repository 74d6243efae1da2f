// Arrangement: the assignments that the controller changes by itself (docs/internals/voters.md). In
// the order of their urgency, it
//
//   1. replaces replicas that are lost, on a draining node, or on a node that is silent too long;
//   2. gives `__metadata` more voters while it has too few;
//   3. moves replicas to racks and nodes that have too few, if nothing else is to do. The voters of
//      `__metadata` move only to another rack.
//
// The result depends only on the arguments. So a new controller goes on where the last one stopped,
// and nobody needs to ask again before an argument has changed.
//
// Thread: pure functions.

#pragma once

#include <cstddef>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/cluster/voter_set.h"
#include "base/ids.h"
#include "service/controller/api/controller_config.h"
#include "service/controller/catalog/catalog.h"

namespace quorum::controller {

// The facts that the controller knows in addition to the catalog.
struct Survey {
  std::set<NodeId> live;
  // Nodes that would not carry a majority, for example because they lack room. They get no
  // replicas.
  std::set<NodeId> weak;
  // Nodes that have been alive for ControllerConfig::balance_after.
  std::set<NodeId> steady;
  // Nodes that have been silent for ControllerConfig::move_after.
  std::set<NodeId> overdue;
  VoterSet metadata_voters;
  // The moves that count against the limits.
  size_t moves = 0;

  bool operator==(const Survey&) const = default;
};

struct Arrangement {
  // The records to write, the most urgent one first.
  std::vector<PartitionPlan> plans;
  // See NodeView::hold.
  std::map<NodeId, std::string> holds;
  // The nodes that have replicas and are not alive. Two of them stop the moves from silent nodes.
  std::set<NodeId> silent;
  // See CatalogCounts::rack_at_risk.
  uint32_t rack_at_risk = 0;
};

Arrangement Arrange(const Catalog& catalog, const Survey& survey, const ControllerConfig& config);

}  // namespace quorum::controller
