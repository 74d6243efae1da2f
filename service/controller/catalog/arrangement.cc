#include "service/controller/catalog/arrangement.h"

#include <algorithm>
#include <cstdint>
#include <limits>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/plant.h"
#include "service/controller/catalog/placement.h"
#include "service/controller/catalog/plans.h"

namespace quorum::controller {
namespace {

using Replicas = std::vector<ReplicaKey>;

bool MayChange(const PartitionPlan& plan) {
  return plan.life == PartitionLife::kCreated || Planted(Plant::kAssignmentChangesWhileCreating);
}

// Mixes the partitions of all topics. In the order of the catalog, a new node would get its whole
// share from the oldest topics.
uint64_t Scatter(PartitionId id) {
  return ((id.topic.value() << 20) + id.index) * uint64_t{0x9e3779b97f4a7c15};
}

// Whether the loss of one rack leaves no majority, although the cluster's racks allow an assignment
// that survives it. `nodes_by_rack` counts a node without a rack as a rack of its own.
bool IsRackAtRisk(const Replicas& assignment, const Racks& racks,
                  const std::vector<int64_t>& nodes_by_rack) {
  const auto voters = static_cast<int64_t>(assignment.size());
  const int64_t spare = (voters - 1) / 2;
  int64_t places = 0;
  for (const int64_t nodes : nodes_by_rack) places += std::min(nodes, spare);
  return places >= voters &&
         std::any_of(assignment.begin(), assignment.end(), [&](const ReplicaKey& key) {
           return CountRackMates(racks, assignment, key.id) >= spare;
         });
}

class Arranger {
 public:
  Arranger(const Catalog& catalog, const Survey& survey, const ControllerConfig& config);

  Arrangement Run() &&;

 private:
  // One replica of an assignment gives its place to `taker`.
  struct Swap {
    size_t place = 0;
    ReplicaKey taker;
    // How many fewer pairs of replicas share a rack afterwards, and how many more replicas the
    // giver has than the taker.
    std::pair<int64_t, int64_t> gain;
  };

  // Several silent nodes point to a fault of the network or of a rack, and not to a lost machine.
  bool IsFrozen() const { return silent_.size() > 1; }
  MoveReason WhyLeaves(const ReplicaKey& key) const;
  bool NeedsRepair(const PartitionPlan& plan) const;
  int64_t Urgency(const PartitionPlan& plan) const;
  bool Reduces(NodeId node) const;
  bool MayDrop(const ReplicaKey& key, const Replicas& staying) const;
  bool MayBalance(const PartitionPlan& plan) const;
  bool Repair(const PartitionPlan& plan);
  void RepairTopics();
  void GrowMetadata();
  std::optional<Swap> BestSwap(const Replicas& assignment);
  void SpreadMetadata();
  void Balance();
  void Propose(const PartitionPlan& plan, Replicas target, MoveReason reason);
  void CountRackRisks();
  void ExplainHolds();

  const Catalog& catalog_;
  const Survey& survey_;
  const ControllerConfig& config_;
  const PartitionPlan metadata_;
  const Racks racks_;
  std::map<NodeId, NodeLoad> load_;
  // The live nodes that may get replicas.
  Replicas takers_;
  // The nodes that have replicas and are not alive.
  std::set<NodeId> silent_;
  // For each node, the replicas that should leave it and that no node can take.
  std::map<NodeId, size_t> stranded_;
  Arrangement result_;
};

Arranger::Arranger(const Catalog& catalog, const Survey& survey, const ControllerConfig& config)
    : catalog_(catalog),
      survey_(survey),
      config_(config),
      metadata_(MetadataPlan(catalog, survey.metadata_voters)),
      racks_(ListRacks(catalog)),
      load_(CountLoad(catalog)) {
  for (const auto& [id, broker] : catalog.brokers()) {
    if (survey.live.count(id) == 0) {
      if (load_[id].replicas > 0) silent_.insert(id);
    } else if (catalog.FindDrain(id) == nullptr && !catalog.IsLost(broker.key) &&
               survey.weak.count(id) == 0) {
      takers_.push_back(broker.key);
    }
  }
  for (const ReplicaKey& key : metadata_.assignment) {
    if (survey.live.count(key.id) == 0 && !catalog.IsLost(key)) silent_.insert(key.id);
  }
}

MoveReason Arranger::WhyLeaves(const ReplicaKey& key) const {
  if (catalog_.IsLost(key)) return MoveReason::kLostDisk;
  if (catalog_.FindDrain(key.id) != nullptr) return MoveReason::kDrain;
  if (survey_.overdue.count(key.id) > 0 && !IsFrozen()) return MoveReason::kSilentNode;
  return MoveReason::kNone;
}

bool Arranger::NeedsRepair(const PartitionPlan& plan) const {
  return MayChange(plan) &&
         std::any_of(plan.assignment.begin(), plan.assignment.end(),
                     [this](const ReplicaKey& key) { return WhyLeaves(key) != MoveReason::kNone; });
}

// The number of further failures that the partition tolerates; the lowest goes first. A partition
// without a majority goes last, because its plan cannot begin.
int64_t Arranger::Urgency(const PartitionPlan& plan) const {
  const int64_t live =
      std::count_if(plan.assignment.begin(), plan.assignment.end(), [this](const ReplicaKey& key) {
        return survey_.live.count(key.id) > 0 && !catalog_.IsLost(key);
      });
  const int64_t tolerance = live - static_cast<int64_t>(plan.assignment.size() / 2 + 1);
  return tolerance < 0 ? std::numeric_limits<int64_t>::max() : tolerance;
}

bool Arranger::Reduces(NodeId node) const {
  const NodeDrain* drain = catalog_.FindDrain(node);
  return drain != nullptr && drain->reduce;
}

// A node that is only down for a moment is no reason to shrink a set permanently.
bool Arranger::MayDrop(const ReplicaKey& key, const Replicas& staying) const {
  if (!Reduces(key.id) || staying.empty()) return false;
  return std::all_of(catalog_.brokers().begin(), catalog_.brokers().end(), [&](const auto& entry) {
    return catalog_.FindDrain(entry.first) != nullptr || catalog_.IsLost(entry.second.key) ||
           FindOn(staying, entry.first) != nullptr;
  });
}

bool Arranger::MayBalance(const PartitionPlan& plan) const {
  return !plan.pinned && config_.balance_after > Duration::zero() && config_.balance_moves_max > 0;
}

// False if the assignment stays.
bool Arranger::Repair(const PartitionPlan& plan) {
  Replicas target = plan.assignment;
  MoveReason reason = MoveReason::kNone;
  for (ReplicaKey& key : target) {
    const Broker* successor = catalog_.FindBroker(key.id);
    if (!catalog_.IsLost(key) || successor == nullptr || catalog_.IsLost(successor->key)) continue;
    key = successor->key;
    reason = MoveReason::kLostDisk;
  }
  // The replicas that may be dropped come last, because the others may need every free node.
  Replicas order(target.rbegin(), target.rend());
  std::stable_partition(order.begin(), order.end(),
                        [this](const ReplicaKey& key) { return !Reduces(key.id); });
  for (const ReplicaKey& key : order) {
    const MoveReason why = WhyLeaves(key);
    if (why == MoveReason::kNone) continue;
    const auto place = std::find(target.begin(), target.end(), key);
    Replicas staying = target;
    staying.erase(staying.begin() + (place - target.begin()));
    std::optional<ReplicaKey> taker = ChooseTaker(takers_, staying, plan.leaving, load_, racks_);
    // A silent node may return, and nothing would then move this replica back to its rack.
    if (taker.has_value() && why == MoveReason::kSilentNode && !MayBalance(plan) &&
        CountRackMates(racks_, staying, taker->id) > CountRackMates(racks_, staying, key.id)) {
      taker.reset();
    }
    if (taker.has_value()) {
      *place = *taker;
    } else if (MayDrop(key, staying)) {
      target = std::move(staying);
    } else {
      ++stranded_[key.id];
      continue;
    }
    if (reason == MoveReason::kNone) reason = why;
  }
  if (reason != MoveReason::kNone) Propose(plan, std::move(target), reason);
  return reason != MoveReason::kNone;
}

void Arranger::RepairTopics() {
  std::vector<std::pair<int64_t, const PartitionPlan*>> due;
  for (const auto& [id, plan] : catalog_.partitions()) {
    if (NeedsRepair(plan)) due.emplace_back(Urgency(plan), &plan);
  }
  std::stable_sort(due.begin(), due.end(),
                   [](const auto& a, const auto& b) { return a.first < b.first; });
  size_t moves = survey_.moves + result_.plans.size();
  for (const auto& [urgency, plan] : due) {
    if (result_.plans.size() >= config_.moves_max) break;
    // A partition that moves already needs no further place, and its plan may wait for a lost disk.
    if (!plan->moving() && moves >= config_.moves_max) continue;
    if (Repair(*plan) && !plan->moving()) ++moves;
  }
}

// An even number of voters tolerates no more failures than the odd number below it, and two voters
// stop when either of them does.
void Arranger::GrowMetadata() {
  if (metadata_.pinned || metadata_.moving() || IsFrozen()) return;
  Replicas target = metadata_.assignment;
  while (target.size() < config_.metadata_voters) {
    const auto taker = ChooseTaker(takers_, target, metadata_.leaving, load_, racks_);
    if (!taker.has_value()) break;
    target.push_back(*taker);
  }
  const bool wanted = target.size() == config_.metadata_voters && target.size() > 2;
  if (target.size() % 2 == 0 && !wanted) target.pop_back();
  if (target.size() <= metadata_.assignment.size()) return;
  Propose(metadata_, std::move(target), MoveReason::kTooFewVoters);
}

// Each swap lowers the number of replicas that share a rack, or keeps it and narrows a difference
// of load. So balancing ends, and never moves a replica back.
std::optional<Arranger::Swap> Arranger::BestSwap(const Replicas& assignment) {
  std::optional<Swap> best;
  for (const ReplicaKey& taker : takers_) {
    if (survey_.steady.count(taker.id) == 0 || FindOn(assignment, taker.id) != nullptr) continue;
    for (size_t place = 0; place < assignment.size(); ++place) {
      const NodeId giver = assignment[place].id;
      const int64_t mates_after = CountRackMates(racks_, assignment, taker.id) -
                                  CountRackMates(racks_, {assignment[place]}, taker.id);
      const std::pair<int64_t, int64_t> gain(
          CountRackMates(racks_, assignment, giver) - mates_after,
          static_cast<int64_t>(load_[giver].replicas) -
              static_cast<int64_t>(load_[taker.id].replicas));
      if (gain < std::pair<int64_t, int64_t>(0, 2)) continue;
      if (!best.has_value() || gain > best->gain) best = Swap{place, taker, gain};
    }
  }
  return best;
}

void Arranger::SpreadMetadata() {
  if (!MayBalance(metadata_) || metadata_.moving() || NeedsRepair(metadata_)) return;
  const std::optional<Swap> swap = BestSwap(metadata_.assignment);
  if (!swap.has_value() || swap->gain.first == 0) return;
  Replicas target = metadata_.assignment;
  target[swap->place] = swap->taker;
  Propose(metadata_, std::move(target), MoveReason::kBalance);
}

void Arranger::Balance() {
  if (!silent_.empty() || !result_.plans.empty() || survey_.steady.empty()) return;
  // A node that has just returned is busy with catching up.
  for (const auto& [id, load] : load_) {
    if (load.replicas > 0 && survey_.live.count(id) > survey_.steady.count(id)) return;
  }
  const size_t limit = std::min(config_.balance_moves_max, config_.moves_max);
  if (survey_.moves >= limit) return;
  SpreadMetadata();
  std::vector<std::pair<uint64_t, const PartitionPlan*>> uneven;
  for (const auto& [id, plan] : catalog_.partitions()) {
    if (!MayChange(plan) || plan.moving() || !MayBalance(plan) || NeedsRepair(plan)) continue;
    if (BestSwap(plan.assignment).has_value()) uneven.emplace_back(Scatter(id), &plan);
  }
  std::stable_sort(uneven.begin(), uneven.end(),
                   [](const auto& a, const auto& b) { return a.first < b.first; });
  for (const auto& [order, plan] : uneven) {
    if (survey_.moves + result_.plans.size() >= limit) break;
    const std::optional<Swap> swap = BestSwap(plan->assignment);
    if (!swap.has_value()) continue;
    Replicas target = plan->assignment;
    target[swap->place] = swap->taker;
    // The node gets its share of the leaderships with its replicas.
    const auto idlest =
        std::min_element(target.begin(), target.end(), [this](const auto& a, const auto& b) {
          return std::make_pair(survey_.weak.count(a.id), load_[a.id].leaders) <
                 std::make_pair(survey_.weak.count(b.id), load_[b.id].leaders);
        });
    if (swap->place == 0 || load_[target.front().id].leaders > load_[idlest->id].leaders + 1) {
      std::iter_swap(target.begin(), idlest);
    }
    Propose(*plan, std::move(target), MoveReason::kBalance);
  }
}

void Arranger::Propose(const PartitionPlan& plan, Replicas target, MoveReason reason) {
  if (plan.id != kMetadataPartition) {
    for (const ReplicaKey& key : plan.assignment) --load_[key.id].replicas;
    --load_[plan.assignment.front().id].leaders;
    for (const ReplicaKey& key : target) ++load_[key.id].replicas;
    ++load_[target.front().id].leaders;
  }
  result_.plans.push_back(Replan(catalog_, plan, std::move(target), reason));
}

void Arranger::ExplainHolds() {
  for (const auto& [id, count] : stranded_) {
    result_.holds[id] = absl::StrCat(
        "no live node can take ", count, " of its replicas; start a stopped node, or add one",
        survey_.weak.empty()
            ? ""
            : ". Nodes that are low on disk space, lagging or unreachable take none");
  }
  if (!IsFrozen()) return;
  const std::string nodes = absl::StrJoin(
      silent_, ", ", [](std::string* out, NodeId id) { absl::StrAppend(out, id.value()); });
  for (const NodeId id : silent_) {
    if (catalog_.FindDrain(id) != nullptr) continue;
    result_.holds[id] = absl::StrCat("the nodes ", nodes,
                                     " are all unreachable, so automatic reassignment is paused; "
                                     "repair the network, or drain the nodes that are lost");
  }
}

void Arranger::CountRackRisks() {
  if (racks_.empty()) return;
  std::map<std::string, int64_t> named;
  std::vector<int64_t> nodes_by_rack;
  // Drained nodes count, so that a resize that gives up a rack raises the alert.
  for (const auto& [id, broker] : catalog_.brokers()) {
    if (broker.rack.empty()) {
      nodes_by_rack.push_back(1);
    } else {
      ++named[broker.rack];
    }
  }
  for (const auto& [rack, nodes] : named) nodes_by_rack.push_back(nodes);
  const auto count = [&](const PartitionPlan& plan) {
    if (IsRackAtRisk(plan.assignment, racks_, nodes_by_rack)) ++result_.rack_at_risk;
  };
  count(metadata_);
  for (const auto& [id, plan] : catalog_.partitions()) count(plan);
}

Arrangement Arranger::Run() && {
  if (!Repair(metadata_)) GrowMetadata();
  RepairTopics();
  Balance();
  ExplainHolds();
  result_.silent = std::move(silent_);
  CountRackRisks();
  return std::move(result_);
}

}  // namespace

Arrangement Arrange(const Catalog& catalog, const Survey& survey, const ControllerConfig& config) {
  return Arranger(catalog, survey, config).Run();
}

}  // namespace quorum::controller
