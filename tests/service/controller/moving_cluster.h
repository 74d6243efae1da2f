// MovingCluster: a fixture for tests in which the voters of partitions change.

#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "tests/service/controller/mini_cluster.h"

namespace quorum::controller {

using Nodes = std::vector<int>;

class MovingCluster : public testing::Test {
 protected:
  // Starts the nodes, and waits until all have registered. Replicas move by themselves only after a
  // lost disk or a drain, unless `configure` says otherwise.
  void Start(int voters, int observers, std::function<void(ControllerConfig*)> configure = nullptr);

  MiniCluster& cluster() { return *cluster_; }
  MiniNode& node(int id) { return cluster_->node(id); }
  // The catalog of the controller, and a node as the controller shows it. Both wait for a
  // controller.
  const Catalog& catalog();
  NodeView ViewOf(int id);

  // Creates a topic and waits until it is created. Returns its first partition.
  PartitionId Create(uint32_t partitions, uint32_t replicas);
  // Creates a topic with one partition, and waits until these nodes are its voters.
  PartitionId CreateOn(const Nodes& nodes);

  static PlanChange Entry(PartitionId id, const Nodes& nodes,
                          PlanChange::Kind kind = PlanChange::Kind::kAssign);
  ControllerResult Alter(const PlanChange& entry);
  ControllerResult Drain(int id, DrainRequest::Kind kind = DrainRequest::Kind::kMove);
  // Appends a record through the present leader, and expects its commit.
  void Append(PartitionId id);
  // The shard of this node gets no further plans, so no move that it leads goes on.
  void DropPlans(int id);

  // The voters by the leader's log, rising; empty without a leader.
  Nodes Voters(PartitionId id);
  // The running nodes that have a replica.
  Nodes Holders(PartitionId id);
  // Waits until nothing moves, and each partition has the assigned voters and no other replica.
  [[nodiscard]] bool Settles();

 private:
  bool IsSettled(const PartitionPlan& plan);

  std::optional<MiniCluster> cluster_;
};

}  // namespace quorum::controller
