#include "tests/service/controller/moving_cluster.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <variant>

#include "base/check.h"
#include "service/controller/catalog/plans.h"

namespace quorum::controller {

void MovingCluster::Start(int voters, int observers,
                          std::function<void(ControllerConfig*)> configure) {
  cluster_.emplace(voters, observers, [configure](ControllerConfig* config) {
    config->replace_after = std::chrono::seconds(1);
    config->balance_after = config->move_after = config->leader_return_after = Duration::zero();
    if (configure) configure(config);
  });
  CHECK(cluster().RunUntil([&] { return cluster().AllRegistered(); }));
}

const Catalog& MovingCluster::catalog() {
  CHECK(cluster().RunUntil([&] { return cluster().Controller() != nullptr; }));
  return cluster().Controller()->controller().catalog();
}

NodeView MovingCluster::ViewOf(int id) {
  CHECK(catalog().FindBroker(NodeId(id)) != nullptr);
  const std::vector<NodeView> nodes = cluster().Controller()->controller().view().Nodes();
  return *std::find_if(nodes.begin(), nodes.end(),
                       [id](const NodeView& view) { return view.key.id == NodeId(id); });
}

PartitionId MovingCluster::Create(uint32_t partitions, uint32_t replicas) {
  const std::string name = "topic" + std::to_string(catalog().next_topic_id().value());
  const ControllerResult created = cluster().Create(name, partitions, replicas);
  CHECK(created.error == ControllerError::kNone) << created.message;
  CHECK(Settles());
  return PartitionId{created.topic->id, 0};
}

PartitionId MovingCluster::CreateOn(const Nodes& nodes) {
  const PartitionId id = Create(1, static_cast<uint32_t>(nodes.size()));
  CHECK(Alter(Entry(id, nodes)).error == ControllerError::kNone);
  CHECK(Settles());
  return id;
}

PlanChange MovingCluster::Entry(PartitionId id, const Nodes& nodes, PlanChange::Kind kind) {
  PlanChange entry{id, kind, {}};
  for (const int node : nodes) entry.replicas.push_back(ReplicaKey{NodeId(node), DirectoryId()});
  return entry;
}

ControllerResult MovingCluster::Alter(const PlanChange& entry) {
  return cluster().Ask(QuorumAlteration{{entry}});
}

ControllerResult MovingCluster::Drain(int id, DrainRequest::Kind kind) {
  return cluster().Ask(DrainRequest{NodeId(id), kind});
}

void MovingCluster::Append(PartitionId id) {
  ASSERT_TRUE(cluster().RunUntil([&] { return cluster().LeaderOf(id) != nullptr; }));
  EXPECT_EQ(cluster().Append(*cluster().LeaderOf(id), id, "value").outcome,
            shard::AppendResult::Outcome::kCommitted);
}

void MovingCluster::DropPlans(int id) {
  node(id).on_call = [](shard::ShardCall& call) {
    return !std::holds_alternative<shard::PlanCall>(call);
  };
}

Nodes MovingCluster::Voters(PartitionId id) {
  Nodes nodes;
  if (const MiniNode* leader = cluster().LeaderOf(id)) {
    for (const Voter& voter : leader->Find(id)->voters().Latest()) {
      nodes.push_back(voter.key.id.value());
    }
  }
  return nodes;
}

Nodes MovingCluster::Holders(PartitionId id) {
  Nodes nodes;
  for (const MiniNode* up : cluster().Up()) {
    if (up->HasReplica(id)) nodes.push_back(up->key().id.value());
  }
  return nodes;
}

bool MovingCluster::IsSettled(const PartitionPlan& plan) {
  const MiniNode* leader = cluster().LeaderOf(plan.id);
  if (leader == nullptr || plan.moving() || plan.life != PartitionLife::kCreated) return false;
  const VoterSet& voters = leader->Find(plan.id)->voters().Latest();
  const auto votes = [&](const ReplicaKey& key) { return voters.Contains(key); };
  const auto is_spare = [&](const MiniNode* up) {
    return up->HasReplica(plan.id) && !Names(plan.assignment, up->key());
  };
  const std::vector<MiniNode*> up = cluster().Up();
  return voters.size() == plan.assignment.size() &&
         std::all_of(plan.assignment.begin(), plan.assignment.end(), votes) &&
         (plan.id == kMetadataPartition || std::none_of(up.begin(), up.end(), is_spare));
}

bool MovingCluster::Settles() {
  // The controller begins its next moves within this time.
  constexpr Duration kQuiet = std::chrono::milliseconds(500);
  MonoTime busy_at = cluster().clock().Now();
  return cluster().RunUntil(
      [&] {
        const MonoTime now = cluster().clock().Now();
        if (cluster().Controller() == nullptr) {
          busy_at = now;
          return false;
        }
        const auto& plans = catalog().partitions();
        const PartitionPlan* metadata = catalog().FindPlan(kMetadataPartition);
        const auto settled = [&](const auto& entry) { return IsSettled(entry.second); };
        if ((metadata != nullptr && !IsSettled(*metadata)) ||
            !std::all_of(plans.begin(), plans.end(), settled)) {
          busy_at = now;
        }
        return now - busy_at > kQuiet;
      },
      std::chrono::seconds(60));
}

}  // namespace quorum::controller
