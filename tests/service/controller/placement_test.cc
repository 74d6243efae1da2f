// Compares Place with the obvious way to follow its rules, which sorts all nodes for each
// partition.

#include "service/controller/catalog/placement.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/prng.h"

namespace quorum::controller {
namespace {

struct Cluster {
  std::vector<ReplicaKey> live;
  std::map<NodeId, NodeLoad> load;
  Racks racks;
  std::set<NodeId> weak;
  std::set<NodeId> full;
};

std::vector<ReplicaKey> PlaceBySorting(uint32_t index, uint32_t replicas, Cluster& cluster) {
  std::vector<ReplicaKey> order = cluster.live;
  const auto sort_by = [](std::vector<ReplicaKey>& keys, const auto& cost) {
    std::stable_sort(keys.begin(), keys.end(),
                     [&](const auto& a, const auto& b) { return cost(a.id) < cost(b.id); });
  };
  const auto faults = [&](NodeId id) { return cluster.weak.count(id) + cluster.full.count(id); };
  std::sort(order.begin(), order.end());
  std::rotate(order.begin(), order.begin() + static_cast<int64_t>(index % order.size()),
              order.end());
  sort_by(order, [&](NodeId id) { return cluster.load[id].replicas; });
  std::vector<ReplicaKey> chosen;
  while (chosen.size() < replicas) {
    std::vector<ReplicaKey> best = order;
    sort_by(best, [&](NodeId id) {
      return std::make_pair(faults(id), CountRackMates(cluster.racks, chosen, id));
    });
    chosen.push_back(best.front());
    order.erase(std::find(order.begin(), order.end(), best.front()));
  }
  sort_by(chosen, [&](NodeId id) { return std::make_pair(faults(id), cluster.load[id].leaders); });
  for (const ReplicaKey& key : chosen) ++cluster.load[key.id].replicas;
  ++cluster.load[chosen.front().id].leaders;
  return chosen;
}

TEST(PlacementRulesTest, AgreesWithSortingInRandomClusters) {
  Prng prng(1);
  for (int round = 0; round < 300; ++round) {
    Cluster cluster;
    for (auto id = static_cast<int32_t>(prng.Between(1, 9)); id > 0; --id) {
      cluster.live.push_back({NodeId(id), DirectoryId{1, prng.Next()}});
      if (prng.Chance(500'000)) cluster.load[NodeId(id)] = {prng.Below(6), prng.Below(3)};
      if (prng.Chance(600'000)) cluster.racks[NodeId(id)] = std::to_string(prng.Below(3));
      if (prng.Chance(600'000)) continue;
      cluster.weak.insert(NodeId(id));
      if (prng.Chance(500'000)) cluster.full.insert(NodeId(id));
    }
    const auto replicas = static_cast<uint32_t>(1 + prng.Below(cluster.live.size()));
    const auto placed =
        Place(cluster.live, 12, replicas, cluster.load, cluster.racks, cluster.weak, cluster.full);
    ASSERT_EQ(placed.size(), 12u);
    for (uint32_t index = 0; index < 12; ++index) {
      ASSERT_EQ(placed[index], PlaceBySorting(index, replicas, cluster)) << "round " << round;
    }
  }
}

}  // namespace
}  // namespace quorum::controller
