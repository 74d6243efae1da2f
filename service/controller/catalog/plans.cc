#include "service/controller/catalog/plans.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/check.h"

namespace quorum::controller {

bool Names(const std::vector<ReplicaKey>& replicas, const ReplicaKey& key) {
  return std::find(replicas.begin(), replicas.end(), key) != replicas.end();
}

const ReplicaKey* FindOn(const std::vector<ReplicaKey>& replicas, NodeId node) {
  const auto found = std::find_if(replicas.begin(), replicas.end(),
                                  [node](const ReplicaKey& key) { return key.id == node; });
  return found == replicas.end() ? nullptr : &*found;
}

bool IsFromOldCatalog(const Catalog& catalog, const PartitionPlan& plan) {
  return std::max(plan.version, plan.created_at) < catalog.PositionOf(Offset(0));
}

bool MayMiss(const PartitionPlan& plan, const ReplicaKey& key) {
  const bool reached = plan.life == PartitionLife::kCreated && !plan.moving();
  return !reached && !Names(plan.assignment, key) && !Names(plan.leaving, key);
}

PartitionPlan MetadataPlan(const Catalog& catalog, const VoterSet& voters) {
  if (const PartitionPlan* stored = catalog.FindPlan(kMetadataPartition)) return *stored;
  PartitionPlan plan;
  plan.id = kMetadataPartition;
  plan.life = PartitionLife::kCreated;
  for (const Voter& voter : voters) plan.assignment.push_back(voter.key);
  return plan;
}

PartitionPlan Replan(const Catalog& catalog, PartitionPlan plan, std::vector<ReplicaKey> target,
                     MoveReason reason) {
  CHECK(!target.empty());
  CHECK(reason != MoveReason::kNone);
  // The catalog does not know how far the running plan has got, so each of its replicas may vote.
  std::vector<ReplicaKey> earlier = std::exchange(plan.leaving, {});
  earlier.insert(earlier.end(), plan.assignment.begin(), plan.assignment.end());
  for (const ReplicaKey& key : earlier) {
    if (!Names(target, key)) plan.leaving.push_back(key);
  }
  plan.assignment = std::move(target);
  plan.version = catalog.NextPlanVersion();
  plan.reason = reason;
  return plan;
}

PartitionPlan Settle(PartitionPlan plan) {
  plan.leaving.clear();
  plan.reason = MoveReason::kNone;
  return plan;
}

}  // namespace quorum::controller
