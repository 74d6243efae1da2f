// Applicants: data directories that were formatted without a node id, and ask the controller for
// one (service/server/node/node_id.h). Their requests and answers meet the faults of the network,
// and they may crash before they have stored an answer.
//
// First there is one applicant for each node that joins the cluster. It becomes the node whose id
// it gets. Later applicants get their id and never start, because the number of nodes is fixed.
//
// An answer must be committed, and a repeated question must get the same one. The CatalogOracle
// checks that no other directory ever had the id.
//
// Thread: the simulator's only one.

#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <vector>

#include "base/ids.h"
#include "base/prng.h"
#include "service/controller/api/catalog_api.h"
#include "tests/sim/world/sim_node.h"
#include "tests/sim/world/world.h"

namespace quorum::sim {

class Applicants {
 public:
  Applicants(World* world, const std::vector<std::unique_ptr<SimNode>>* nodes, Prng prng)
      : world_(*world), nodes_(*nodes), prng_(prng) {}

  void Start();
  // No further applicant comes.
  void Stop() { stopped_ = true; }
  // The number of applicants that have not stored an id yet.
  size_t pending() const { return pending_; }

 private:
  struct Applicant {
    DirectoryId directory;
    // The last answer, and the recovery of the catalog that was the newest one at its question.
    std::optional<NodeId> told = std::nullopt;
    Epoch told_after = {};
  };

  DirectoryId DrawDirectory() { return DirectoryId{prng_.Next() | 1, prng_.Next()}; }
  void Add();
  void AddSometimes();
  // Asks `controller`, or else a random node.
  void Ask(const Applicant& applicant, const std::optional<ReplicaKey>& controller);
  void OnAnswer(Applicant applicant, Epoch asked_after,
                const std::optional<controller::ControllerResult>& result);
  void Store(const ReplicaKey& key);
  Epoch NewestRecovery() const;

  World& world_;
  const std::vector<std::unique_ptr<SimNode>>& nodes_;
  Prng prng_;
  bool stopped_ = false;
  size_t pending_ = 0;
};

}  // namespace quorum::sim
