// Growers: administrators that add partitions and replicas to topics while faults happen. They also
// stall the catalogs of nodes, and check that no node denies a partition that is committed.
//
// CatalogOracle checks that no partition is created twice, and the liveness phase that a recovered
// catalog finds all added partitions.
//
// Thread: the simulator's only one.

#pragma once

#include <google/rpc/status.pb.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "base/prng.h"
#include "service/controller/catalog/catalog.h"
#include "tests/sim/clients/open_calls.h"
#include "tests/sim/faults/faults.h"
#include "tests/sim/world/sim_node.h"
#include "tests/sim/world/world.h"

namespace quorum::sim {

// Whether the error says for certain that a known topic lacks a partition.
bool DeniesPartition(const google::rpc::Status& error);

class Growers {
 public:
  // Starts at once.
  Growers(World* world, const std::vector<std::unique_ptr<SimNode>>* nodes, const Faults* faults,
          Prng prng);

  void Stop() { stopped_ = true; }
  size_t pending() const { return calls_.size() + probes_; }

 private:
  void Tick();
  void Grow(const controller::Topic& topic, SimNode& leader);
  // Asks any node about the last partition.
  void Probe(const controller::Topic& topic);

  World& world_;
  const std::vector<std::unique_ptr<SimNode>>& nodes_;
  const Faults& faults_;
  Prng prng_;
  OpenCalls calls_;
  size_t probes_ = 0;
  bool stopped_ = false;
};

}  // namespace quorum::sim
