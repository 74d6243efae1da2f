// The experiment `scale`: counts what each node sends and receives as the cluster grows. The number
// of replicas on a node stays the same, so a count that rises is a cost of the size alone.
//
// Thread: the simulator's only one.

#pragma once

#include <cstdint>
#include <ostream>
#include <vector>

#include "base/time.h"

namespace quorum::sim {

// Over all nodes.
struct Spread {
  double mean = 0;
  double max = 0;
};

// Each count has both directions: what a node has sent, and what was sent to it.
struct PhaseCounts {
  Spread calls_per_second;
  // Those that have carried a call.
  Spread connections;
  Spread catalog_bytes;
  uint64_t elections = 0;
};

struct ScaleCounts {
  // Until the topics exist. A node that is not the controller gets the whole catalog once.
  PhaseCounts founding;
  PhaseCounts idle;
  // Three nodes that do not vote for the catalog, if there are such, restart one after the other.
  PhaseCounts restarts;
  // The ten seconds after the controller has lost its power.
  PhaseCounts death;
  // From that death until the last node has heard of the next controller.
  Duration controller_known_after = Duration::zero();
};

struct ScalePlan {
  uint64_t seed = 1;
  // Each at least 3.
  std::vector<uint32_t> nodes = {3, 10, 30, 100};
  // The cluster has as many topics as nodes, each with three replicas.
  uint32_t partitions_per_node = 50;
  // Zero for none.
  uint32_t racks = 0;
};

ScaleCounts CountAtScale(const ScalePlan& plan, uint32_t nodes);

// Prints a table in Markdown, with a column for each number of nodes.
void RunScale(const ScalePlan& plan, std::ostream& out);

}  // namespace quorum::sim
