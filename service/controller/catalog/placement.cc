#include "service/controller/catalog/placement.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "service/base/check.h"

namespace quorum::controller {
namespace {

// Takes `count` of the nodes: each time the first one among those in the emptiest racks. Weak
// nodes come after all others.
std::vector<ReplicaKey> Spread(std::vector<ReplicaKey> order, uint32_t count, const Racks& racks,
                               const std::set<NodeId>& weak) {
  std::vector<ReplicaKey> chosen;
  const auto cost = [&](const ReplicaKey& key) {
    return std::make_pair(weak.count(key.id), CountRackMates(racks, chosen, key.id));
  };
  while (chosen.size() < count) {
    const auto next =
        std::min_element(order.begin(), order.end(),
                         [&](const auto& a, const auto& b) { return cost(a) < cost(b); });
    chosen.push_back(*next);
    order.erase(next);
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

std::vector<std::vector<ReplicaKey>> Place(const std::vector<ReplicaKey>& live,
                                           uint32_t partition_count, uint32_t replica_count,
                                           std::map<NodeId, NodeLoad> load, const Racks& racks,
                                           const std::set<NodeId>& weak) {
  CHECK_GE(replica_count, 1u);
  CHECK_GE(live.size(), replica_count);
  std::vector<std::vector<ReplicaKey>> assignments;
  assignments.reserve(partition_count);
  for (uint32_t index = 0; index < partition_count; ++index) {
    std::vector<ReplicaKey> order = live;
    std::sort(order.begin(), order.end());
    // The sorts below keep the order of equal nodes, so this rotation decides between them.
    std::rotate(order.begin(), order.begin() + static_cast<int64_t>(index % order.size()),
                order.end());
    std::stable_sort(order.begin(), order.end(), [&load](const auto& a, const auto& b) {
      return load[a.id].replicas < load[b.id].replicas;
    });
    order = Spread(std::move(order), replica_count, racks, weak);
    std::stable_sort(order.begin(), order.end(), [&](const auto& a, const auto& b) {
      return std::make_pair(weak.count(a.id), load[a.id].leaders) <
             std::make_pair(weak.count(b.id), load[b.id].leaders);
    });
    for (const ReplicaKey& key : order) ++load[key.id].replicas;
    ++load[order.front().id].leaders;
    assignments.push_back(std::move(order));
  }
  return assignments;
}

}  // namespace quorum::controller
