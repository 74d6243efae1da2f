// Decides about the drain and the removal of nodes (judgement.h). Both write only the state of the
// node. Its replicas move afterwards, a limited number at a time (arrangement.h).

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "service/controller/catalog/judgement.h"
#include "service/controller/catalog/plans.h"

namespace quorum::controller {
namespace {

void ForEachPlan(const Facts& facts, const std::function<void(const PartitionPlan&)>& visit) {
  visit(MetadataPlan(facts.catalog, facts.nodes.metadata_voters));
  for (const auto& [id, plan] : facts.catalog.partitions()) visit(plan);
}

uint32_t CountReplicas(const Facts& facts, NodeId node) {
  uint32_t count = 0;
  ForEachPlan(facts, [&](const PartitionPlan& plan) {
    if (FindOn(plan.assignment, node) != nullptr || FindOn(plan.leaving, node) != nullptr) ++count;
  });
  return count;
}

// A founder belongs to the cluster even if it has never registered.
std::optional<Judgement> RefuseNode(const Facts& facts, NodeId node) {
  if (facts.catalog.FindBroker(node) != nullptr || facts.catalog.FindDrain(node) != nullptr) {
    return std::nullopt;
  }
  const Voter* founder = facts.nodes.metadata_voters.FindNode(node);
  if (founder != nullptr && !facts.catalog.IsLost(founder->key)) return std::nullopt;
  return Refuse(ControllerError::kUnknownNode,
                absl::StrCat("the cluster has no node ", node.value(),
                             "; 'quorumctl cluster describe' lists the nodes"));
}

// The number of nodes that the partition needs after all drains; 0 if no drain touches it.
size_t CountNeededNodes(const Catalog& catalog, const NodeDrain& added,
                        const std::set<NodeId>& leaving, const PartitionPlan& plan) {
  size_t draining = 0;
  size_t dropped = 0;
  for (const ReplicaKey& key : plan.assignment) {
    const NodeDrain* drain = catalog.FindDrain(key.id);
    if (leaving.count(key.id) > 0 && (drain == nullptr || added.reduce)) drain = &added;
    if (drain == nullptr) continue;
    ++draining;
    if (drain->reduce) ++dropped;
  }
  return draining == 0 ? 0 : std::max<size_t>(1, plan.assignment.size() - dropped);
}

// Earlier drains count too, because they may need this node. A node whose directory a recovery has
// retired is still registered, but can take no replica.
std::optional<Judgement> RefuseWithoutRoom(const Facts& facts, const NodeDrain& drain,
                                           const std::set<NodeId>& leaving) {
  uint32_t remaining = 0;
  for (const auto& [id, broker] : facts.catalog.brokers()) {
    const bool drains = leaving.count(id) > 0 || facts.catalog.FindDrain(id) != nullptr;
    if (!drains && !facts.catalog.IsLost(broker.key)) ++remaining;
  }
  size_t partitions = 0;
  size_t needed_max = 0;
  ForEachPlan(facts, [&](const PartitionPlan& plan) {
    const size_t needed = CountNeededNodes(facts.catalog, drain, leaving, plan);
    if (needed > remaining) ++partitions;
    needed_max = std::max(needed_max, needed);
  });
  if (partitions == 0) return std::nullopt;
  const bool reduce_helps = !drain.reduce && remaining > 0;
  Judgement judgement =
      Refuse(ControllerError::kNotEnoughNodes,
             absl::StrCat("node ", drain.node.value(), " cannot be drained: ", partitions,
                          " partitions need up to ", needed_max, " nodes, and ", remaining,
                          " would remain; add a node",
                          reduce_helps ? ", or let the voter sets shrink with --reduce" : ""));
  judgement.result.live_nodes = remaining;
  return judgement;
}

std::optional<Judgement> RefuseInUse(const Facts& facts, const RemovalRequest& request,
                                     uint32_t replicas) {
  const int32_t node = request.node.value();
  const bool draining = facts.catalog.FindDrain(request.node) != nullptr;
  if (draining && replicas == 0) return std::nullopt;
  const bool live = facts.nodes.live.count(request.node) > 0;
  if (live || (replicas > 0 && !request.lost)) {
    Judgement judgement =
        Refuse(ControllerError::kNodeInUse,
               absl::StrCat("node ", node, live ? " is alive and" : "", " has ", replicas,
                            " replicas; ", live ? "" : "add --lost if its disk is gone, or else ",
                            "first run: quorumctl node drain ", node, " --wait"));
    judgement.result.replicas_left = replicas;
    return judgement;
  }
  if (facts.liveness_known) return std::nullopt;
  return Refuse(ControllerError::kThrottled,
                absl::StrCat("the controller is new and does not know yet whether node ", node,
                             " is alive; retry"));
}

// The directories of the node that are not retired. That of a founder may have no record yet.
std::vector<Directory> ListDirectories(const Facts& facts, NodeId node) {
  std::vector<Directory> directories;
  for (const auto& [id, directory] : facts.catalog.directories()) {
    if (directory.node == node && !directory.retired.has_value()) directories.push_back(directory);
  }
  const Voter* founder = facts.nodes.metadata_voters.FindNode(node);
  if (founder != nullptr && facts.catalog.FindDirectory(founder->key.directory) == nullptr) {
    directories.push_back(Directory{founder->key.directory, node, {}, {}});
  }
  return directories;
}

}  // namespace

Judgement Judge(const Facts& facts, const DrainRequest& request) {
  if (auto refusal = RefuseNode(facts, request.node)) return *std::move(refusal);
  std::set<NodeId> nodes{request.node};
  for (const auto& [id, broker] : facts.catalog.brokers()) {
    if (request.with_higher_nodes && id > request.node) nodes.insert(id);
  }
  Judgement judgement;
  for (const NodeId node : nodes) {
    const NodeDrain drain{node, request.kind != DrainRequest::Kind::kCancel,
                          request.kind == DrainRequest::Kind::kMoveOrReduce};
    const NodeDrain* known = facts.catalog.FindDrain(node);
    // A repetition without --reduce, for example to wait, leaves the running drain as it is.
    const bool changes =
        known == nullptr ? drain.draining : !drain.draining || (drain.reduce && !known->reduce);
    if (changes && drain.draining) {
      if (auto refusal = RefuseWithoutRoom(facts, drain, nodes)) return *std::move(refusal);
    }
    if (changes) judgement.Write(drain);
  }
  judgement.result.replicas_left = CountReplicas(facts, request.node);
  return judgement;
}

Judgement Judge(const Facts& facts, const RemovalRequest& request) {
  if (auto refusal = RefuseNode(facts, request.node)) return *std::move(refusal);
  const uint32_t replicas = CountReplicas(facts, request.node);
  if (auto refusal = RefuseInUse(facts, request, replicas)) return *std::move(refusal);
  Judgement judgement;
  judgement.result.replicas_left = replicas;
  for (Directory& directory : ListDirectories(facts, request.node)) {
    directory.retired = Retirement{facts.wall_time_ms};
    judgement.Write(directory);
  }
  judgement.Write(NodeRemoval{request.node});
  judgement.Write(NodeDrain{request.node, false});
  return judgement;
}

}  // namespace quorum::controller
