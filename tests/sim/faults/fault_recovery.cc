// A partition loses the majority of its voters permanently, and an operator recovers the cluster
// (docs/internals/voters.md, "A lost majority"). All other faults go on before, between and after
// these two moments, and the lost disks may return.

#include <algorithm>
#include <cstddef>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/sim/faults/faults.h"
#include "tests/sim/faults/offline_recovery.h"

namespace quorum::sim {
namespace {

bool IsBase(const RecoveryPlan& plan, const ReplicaKey& key) {
  return std::any_of(plan.partitions.begin(), plan.partitions.end(),
                     [&](const PlannedRecovery& planned) { return planned.base == key; });
}

bool RecoversCatalog(const RecoveryPlan& plan) {
  return !plan.partitions.empty() && plan.partitions.front().partition == kMetadataPartition;
}

// The operator names each directory as lost that a replica knows, and that no node has.
absl::StatusOr<RecoveryPlan> Plan(const std::vector<SimNode*>& nodes, const SimNode* left_out) {
  std::vector<Inspection> inspections;
  std::set<DirectoryId> lost;
  for (const SimNode* node : nodes) {
    if (node == left_out) continue;
    inspections.push_back(Inspect(node->disk().image()));
    for (const InspectedReplica& replica : inspections.back().replicas) {
      for (const ReplicaKey& voter : replica.voters) lost.insert(voter.directory);
      if (replica.leader.has_value()) lost.insert(replica.leader->directory);
    }
  }
  for (const SimNode* node : nodes) lost.erase(node->key().directory);
  return PlanRecovery(inspections, {lost.begin(), lost.end()});
}

}  // namespace

void Faults::LoseMajority() {
  if (awaits_recovery_ || !swapped_.empty()) return;
  const PartitionId partition = prng_.Chance(400'000) ? kMetadataPartition : RandomPartition();
  const VoterSet& voters = world_.oracle.partitions().at(partition).CommittedVoters();
  std::vector<ReplicaKey> doomed = KeysOf(voters);
  while (doomed.size() > voters.size() - voters.Majority() + 1) {
    doomed.erase(doomed.begin() + static_cast<int64_t>(prng_.Below(doomed.size())));
  }
  const bool catalog_is_left = std::any_of(nodes_.begin(), nodes_.end(), [&](const auto& node) {
    const raft::Replica* replica = node->Find(kMetadataPartition);
    return replica != nullptr && replica->log().end() > Offset(0) && !Has(doomed, node->key()) &&
           !world_.oracle.IsBeforeRecovery(kMetadataPartition, replica->log().EndPoint().epoch) &&
           !IsDestroyed(kMetadataPartition, node->key());
  });
  if (!catalog_is_left) return;
  awaits_recovery_ = true;
  // Meanwhile the doomed disks acknowledge records that no other one gets.
  const Duration apart = prng_.Chance(600'000) ? DrawLength() : Duration::zero();
  for (const auto& node : nodes_) {
    if (apart > Duration::zero() && !Has(doomed, node->key())) CutOff(*node, apart);
  }
  After(apart, [this, partition, doomed] {
    world_.tracer.Note(NodeId(0), absl::StrCat(ToText(partition), " loses ", ToText(doomed)));
    for (const ReplicaKey& key : doomed) {
      if (NodeOf(key).key() == key && swapped_.count(key.id) == 0) LoseDisk(NodeOf(key));
    }
    After(prng_.Chance(300'000) ? Duration::zero() : DrawLength(), [this] { Recover(); });
  });
}

std::vector<SimNode*> Faults::StopAll() {
  std::vector<SimNode*> stopped;
  for (const auto& node : nodes_) {
    if (node->vacant()) continue;
    if (swapped_.count(node->id()) > 0) SwapDisks(*node);
    if (node->up()) {
      node->Crash(prng_.Chance(500'000));
      AfterCrash(*node);
    }
    node->disk().PowerCut();
    node->SetDiskStuck(false);
    node->UpdateProgram();
    if (node->forgetful() || node->disk().fenced()) {
      MarkDestroyed(*node);
      node->Wipe();
    }
    stopped.push_back(node.get());
  }
  return stopped;
}

void Faults::Recover() {
  awaits_recovery_ = false;
  const std::vector<SimNode*> nodes = StopAll();
  // The operator may overlook a node that is no voter, or forget to apply the plan to one.
  const SimNode* overlooked = prng_.Chance(400'000) ? nodes[prng_.Below(nodes.size())] : nullptr;
  absl::StatusOr<RecoveryPlan> plan = Plan(nodes, prng_.Chance(700'000) ? overlooked : nullptr);
  if (!plan.ok() || !RecoversCatalog(*plan)) plan = Plan(nodes, nullptr);
  if (!plan.ok()) {
    world_.tracer.Note(NodeId(0), absl::StrCat("no recovery: ", plan.status().message()));
    if (absl::IsFailedPrecondition(plan.status())) return;
    return world_.failure.Report("recovery", "the plan is refused: ", plan.status().message());
  }
  CheckComplete(*plan);
  for (SimNode* node : nodes) {
    if (node != overlooked || IsBase(*plan, node->key())) Apply(*plan, *node, prng_);
  }
  for (const PlannedRecovery& planned : plan->partitions) {
    world_.tracer.Note(planned.base.id, absl::StrCat(ToText(planned.partition), " is recovered at ",
                                                     planned.end.offset.value()));
    WatchSkew(planned.partition, MakeVoterSet({planned.base}));
  }
  on_recovered_(*plan);
  if (!std::exchange(refills_superseded_, true)) RefillSuperseded();
  if (prng_.Chance(400'000)) return;
  After(prng_.Between(Duration::zero(), DrawLength()), [this] {
    for (const auto& [id, spare] : spare_disks_) BringBack(spare);
  });
}

// Otherwise the topic would only be deleted as lost, and no oracle would notice.
void Faults::CheckComplete(const RecoveryPlan& plan) {
  const auto has_majority = [this](const VoterSet* voters) {
    const auto left = std::count_if(voters->begin(), voters->end(), [this](const Voter& voter) {
      return NodeOf(voter.key).key() == voter.key;
    });
    return static_cast<size_t>(left) >= voters->Majority();
  };
  std::set<PartitionId> planned;
  for (const PlannedRecovery& each : plan.partitions) planned.insert(each.partition);
  for (const ReplicaKey& key : plan.survivors) {
    for (const InspectedReplica& replica : Inspect(NodeOf(key).disk().image()).replicas) {
      const PartitionId id = replica.partition;
      if (replica.condition != InspectedReplica::Condition::kSound || replica.voters.empty() ||
          planned.count(id) > 0 || world_.catalog.partitions().count(id) == 0) {
        continue;
      }
      const std::vector<const VoterSet*> sets = world_.oracle.SetsInUse(id);
      if (std::any_of(sets.begin(), sets.end(), has_majority)) continue;
      world_.failure.Report("recovery", ToText(id), " has no majority and is in no plan; ",
                            ToText(key), " knows the voters ", ToText(replica.voters));
    }
  }
}

// The operator finds them in `quorumctl status`, also after all faults have ended.
void Faults::RefillSuperseded() {
  for (const auto& node : nodes_) {
    if (swapped_.count(node->id()) > 0) continue;
    for (const PartitionId& partition : node->Partitions()) {
      if (!node->Find(partition)->election().superseded) continue;
      (void)node->Post(partition, shard::RefillCall{partition, [](shard::RefillVerdict) {}});
    }
  }
  world_.queue.After(4 * world_.options.raft.election_timeout, [this] { RefillSuperseded(); });
}

bool Faults::HasLostBackup(PartitionId partition) const {
  if (world_.oracle.partitions().at(partition).recovered_in == Epoch(0)) return false;
  const ImageId& image = world_.snapshots.Model(partition).now().adopted.image;
  if (image.kind != ImageKind::kRestored || !image.IsStored()) return false;
  std::vector<ReplicaKey> keys;
  keys.reserve(nodes_.size());
  for (const auto& node : nodes_) keys.push_back(node->key());
  return !world_.snapshots.HasHeld(partition, image, keys);
}

// An old majority of `__metadata` would make plans of its own, which the oracles cannot tell from
// wrong ones. lost_majority.h has such a majority.
bool Faults::WouldReviveCatalog(const SimNode::SpareDisk& spare) const {
  if (world_.oracle.partitions().at(kMetadataPartition).recovered_in == Epoch(0)) return false;
  for (const InspectedReplica& replica : Inspect(spare.directory.database).replicas) {
    if (replica.partition != kMetadataPartition) continue;
    if (!world_.oracle.IsBeforeRecovery(kMetadataPartition, replica.epoch)) return false;
    const auto old = std::count_if(nodes_.begin(), nodes_.end(), [&](const auto& node) {
      return Has(replica.voters, node->key()) &&
             world_.oracle.IsLeftBehind(node->key(), kMetadataPartition);
    });
    return !replica.voters.empty() && static_cast<size_t>(old) + 1 > replica.voters.size() / 2;
  }
  return false;
}

}  // namespace quorum::sim
