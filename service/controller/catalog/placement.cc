#include "service/controller/catalog/placement.h"

#include <algorithm>
#include <tuple>
#include <utility>
#include <vector>

#include "base/check.h"
#include "service/controller/catalog/plans.h"

namespace quorum::controller {
namespace {

// Holds all that the choice needs of a node, because a large topic in a large cluster looks at
// nodes thirty million times, on the controller's only thread.
struct PlacedNode {
  ReplicaKey key;
  bool weak = false;
  bool full = false;
  // Equal for the nodes of one rack. A node without a rack has a number of its own.
  size_t rack = 0;
  NodeLoad load;
};

std::vector<PlacedNode> ListNodes(std::vector<ReplicaKey> live, std::map<NodeId, NodeLoad> load,
                                  const Racks& racks, const std::set<NodeId>& weak,
                                  const std::set<NodeId>& full) {
  std::sort(live.begin(), live.end());
  std::map<std::string, size_t> rack_numbers;
  std::vector<PlacedNode> nodes;
  for (const ReplicaKey& key : live) {
    size_t rack = nodes.size();
    const auto named = racks.find(key.id);
    if (named != racks.end()) rack = rack_numbers.try_emplace(named->second, rack).first->second;
    nodes.push_back({key, weak.count(key.id) > 0, full.count(key.id) > 0, rack, load[key.id]});
  }
  return nodes;
}

// Takes `count` of the nodes: each time the least loaded one in the emptiest racks, and of equal
// ones the next from `first` on. Weak nodes come after all others, the full ones last.
std::vector<PlacedNode*> Spread(std::vector<PlacedNode>& nodes, size_t first, uint32_t count) {
  std::vector<PlacedNode*> chosen;
  std::vector<uint32_t> in_rack(nodes.size());
  const auto cost = [&in_rack](const PlacedNode* node) {
    return std::make_tuple(node->weak, node->full, in_rack[node->rack], node->load.replicas);
  };
  while (chosen.size() < count) {
    PlacedNode* best = nullptr;
    for (size_t i = first; i < first + nodes.size(); ++i) {
      PlacedNode* node = &nodes[i < nodes.size() ? i : i - nodes.size()];
      if (best != nullptr && cost(node) >= cost(best)) continue;
      if (std::find(chosen.begin(), chosen.end(), node) == chosen.end()) best = node;
    }
    CHECK(best != nullptr);
    chosen.push_back(best);
    ++in_rack[best->rack];
  }
  return chosen;
}

}  // namespace

std::map<NodeId, NodeLoad> CountLoad(const Catalog& catalog) {
  std::map<NodeId, NodeLoad> load;
  for (const auto& [id, plan] : catalog.partitions()) {
    for (const ReplicaKey& key : plan.assignment) ++load[key.id].replicas;
    ++load[plan.assignment.front().id].leaders;
  }
  return load;
}

Racks ListRacks(const Catalog& catalog) {
  Racks racks;
  for (const auto& [id, broker] : catalog.brokers()) {
    if (!broker.rack.empty()) racks.emplace(id, broker.rack);
  }
  return racks;
}

int64_t CountRackMates(const Racks& racks, const std::vector<ReplicaKey>& replicas, NodeId node) {
  const auto own = racks.find(node);
  if (own == racks.end()) return 0;
  return std::count_if(replicas.begin(), replicas.end(), [&](const ReplicaKey& key) {
    const auto other = racks.find(key.id);
    return key.id != node && other != racks.end() && other->second == own->second;
  });
}

std::optional<ReplicaKey> ChooseTaker(const std::vector<ReplicaKey>& candidates,
                                      const std::vector<ReplicaKey>& staying,
                                      const std::vector<ReplicaKey>& leaving,
                                      const std::map<NodeId, NodeLoad>& load, const Racks& racks) {
  const auto cost = [&](const ReplicaKey& key) {
    const auto counted = load.find(key.id);
    return std::make_tuple(CountRackMates(racks, staying, key.id), !Names(leaving, key),
                           counted == load.end() ? 0 : counted->second.replicas);
  };
  std::optional<ReplicaKey> best;
  for (const ReplicaKey& key : candidates) {
    if (FindOn(staying, key.id) != nullptr) continue;
    if (!best.has_value() || cost(key) < cost(*best)) best = key;
  }
  return best;
}

std::vector<std::vector<ReplicaKey>> Place(const std::vector<ReplicaKey>& live,
                                           uint32_t partition_count, uint32_t replica_count,
                                           std::map<NodeId, NodeLoad> load, const Racks& racks,
                                           const std::set<NodeId>& weak,
                                           const std::set<NodeId>& full) {
  CHECK_GE(replica_count, 1u);
  CHECK_GE(live.size(), replica_count);
  std::vector<PlacedNode> nodes = ListNodes(live, std::move(load), racks, weak, full);
  std::vector<std::vector<ReplicaKey>> assignments(partition_count);
  for (uint32_t index = 0; index < partition_count; ++index) {
    std::vector<PlacedNode*> chosen = Spread(nodes, index % nodes.size(), replica_count);
    std::stable_sort(chosen.begin(), chosen.end(), [](const PlacedNode* a, const PlacedNode* b) {
      return std::tie(a->weak, a->full, a->load.leaders) <
             std::tie(b->weak, b->full, b->load.leaders);
    });
    ++chosen.front()->load.leaders;
    for (PlacedNode* node : chosen) {
      ++node->load.replicas;
      assignments[index].push_back(node->key);
    }
  }
  return assignments;
}

}  // namespace quorum::controller
