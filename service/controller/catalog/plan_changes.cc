// Decides about an operator's changes of assignments (judgement.h).

#include <algorithm>
#include <cstddef>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/plant.h"
#include "service/controller/catalog/judgement.h"
#include "service/controller/catalog/plans.h"

namespace quorum::controller {
namespace {

// Why an entry is refused. The text does not name the partition.
struct Fault {
  ControllerError error;
  std::string text;
};

Fault Invalid(std::string text) { return Fault{ControllerError::kInvalidRequest, std::move(text)}; }

std::string NameOf(const Catalog& catalog, PartitionId id) {
  if (id.topic == kMetadataPartition.topic) return absl::StrCat("__metadata:", id.index);
  const Topic* topic = catalog.FindTopic(id.topic);
  return absl::StrCat(topic != nullptr ? topic->name : absl::StrCat("topic ", id.topic.value()),
                      ":", id.index);
}

// Completes `key` with its directory. A replica that is assigned already may stay in any case, so
// that a lost or draining one does not prevent other changes.
std::optional<Fault> Admit(const Catalog& catalog, const PartitionPlan& plan, ReplicaKey* key) {
  const int32_t node = key->id.value();
  const Broker* broker = catalog.FindBroker(key->id);
  if (key->directory.IsZero()) {
    const ReplicaKey* known = broker != nullptr ? &broker->key : FindOn(plan.assignment, key->id);
    if (known != nullptr) *key = *known;
  }
  if (Names(plan.assignment, *key)) return std::nullopt;
  if (broker == nullptr) {
    return Fault{ControllerError::kUnknownNode,
                 absl::StrCat("the cluster has no node ", node,
                              "; 'quorumctl cluster describe' lists the nodes")};
  }
  if (catalog.IsLost(*key)) {
    return Fault{ControllerError::kNodeUnfit,
                 absl::StrCat(key->directory.ToString(), " is not the current directory of node ",
                              node, "; name the node without a directory")};
  }
  if (catalog.FindDrain(key->id) != nullptr) {
    return Fault{ControllerError::kNodeUnfit,
                 absl::StrCat("node ", node,
                              " is draining and gets no replicas; choose another node, or cancel "
                              "the drain")};
  }
  return std::nullopt;
}

std::optional<Fault> Remove(const ReplicaKey& key, std::vector<ReplicaKey>* target) {
  const ReplicaKey* assigned = FindOn(*target, key.id);
  if (assigned == nullptr || (!key.directory.IsZero() && key != *assigned)) {
    return Fault{ControllerError::kVoterNotFound,
                 absl::StrCat("the replica on node ", key.id.value(), " is not assigned")};
  }
  if (target->size() == 1) return Invalid("the last voter cannot be removed; add another first");
  target->erase(target->begin() + (assigned - target->data()));
  return std::nullopt;
}

std::optional<Fault> MakeTarget(const Catalog& catalog, const PartitionPlan& plan,
                                const PlanChange& entry, std::vector<ReplicaKey>* target) {
  const bool whole = entry.kind == PlanChange::Kind::kAssign;
  if (!whole && entry.replicas.size() != 1) return Invalid("must name exactly one replica");
  if (entry.replicas.empty()) return Invalid("must name at least one replica");
  if (!whole) *target = plan.assignment;
  if (entry.kind == PlanChange::Kind::kRemove) return Remove(entry.replicas.front(), target);
  // A topic may have been created with more replicas.
  if (target->size() + entry.replicas.size() > std::max(kAssignedMax, plan.assignment.size())) {
    return Invalid(absl::StrCat("a partition can get at most ", kAssignedMax, " replicas"));
  }
  for (ReplicaKey key : entry.replicas) {
    if (FindOn(*target, key.id) != nullptr) {
      if (whole) return Invalid(absl::StrCat("node ", key.id.value(), " is named twice"));
      return Fault{ControllerError::kDuplicateVoter,
                   absl::StrCat("node ", key.id.value(), " is assigned already")};
    }
    if (auto fault = Admit(catalog, plan, &key)) return fault;
    target->push_back(key);
  }
  return std::nullopt;
}

// Adds the record and the result of one entry to `judgement`.
std::optional<Fault> JudgeEntry(const Facts& facts, const PlanChange& entry, bool validate_only,
                                Judgement* judgement) {
  const Catalog& catalog = facts.catalog;
  const PartitionPlan* stored = catalog.FindPlan(entry.partition);
  if (stored == nullptr && entry.partition != kMetadataPartition) {
    return Fault{ControllerError::kUnknownTopic, "there is no such partition"};
  }
  PartitionPlan plan =
      stored != nullptr ? *stored : MetadataPlan(catalog, facts.nodes.metadata_voters);
  // Replicas that are born later would take the new assignment as their first voters, and both
  // sets could elect a leader of the same epoch.
  if (plan.life == PartitionLife::kCreating && !Planted(Plant::kAssignmentChangesWhileCreating)) {
    return Fault{ControllerError::kPartitionCreating,
                 "it is being created; retry when it has elected its first leader"};
  }
  if (entry.expected_version.value_or(plan.version) != plan.version) {
    return Fault{ControllerError::kPlanChanged,
                 absl::StrCat("its assignment has the version ", plan.version.value(), ", not ",
                              entry.expected_version->value(), "; describe it and retry")};
  }
  std::vector<ReplicaKey> target;
  if (auto fault = MakeTarget(catalog, plan, entry, &target)) return fault;
  const bool changed = target != plan.assignment;
  if (!validate_only && (changed || !plan.pinned)) {
    if (changed) plan = Replan(catalog, plan, target, MoveReason::kOperator);
    plan.pinned = true;
    judgement->Write(plan);
  }
  judgement->result.plans.push_back(AlteredPlan{plan.id, std::move(target), plan.version, changed});
  return std::nullopt;
}

}  // namespace

Judgement Judge(const Facts& facts, const QuorumAlteration& alteration) {
  if (alteration.entries.empty() || alteration.entries.size() > kPlanChangesMax) {
    return RefuseField("partitions", absl::StrCat("must have 1 to ", kPlanChangesMax, " entries"));
  }
  Judgement judgement;
  std::set<PartitionId> seen;
  for (size_t index = 0; index < alteration.entries.size(); ++index) {
    const PlanChange& entry = alteration.entries[index];
    const std::optional<Fault> fault =
        seen.insert(entry.partition).second
            ? JudgeEntry(facts, entry, alteration.validate_only, &judgement)
            : Invalid("it is named twice");
    if (!fault.has_value()) continue;
    Judgement refusal = Refuse(
        fault->error, absl::StrCat(NameOf(facts.catalog, entry.partition), ": ", fault->text));
    if (fault->error == ControllerError::kInvalidRequest) refusal.result.field = "partitions";
    refusal.result.refused_entry = index;
    return refusal;
  }
  return judgement;
}

}  // namespace quorum::controller
