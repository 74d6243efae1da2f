// Decides about the creation, change and deletion of topics (judgement.h).

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/format_level.h"
#include "base/generation.h"
#include "base/plant.h"
#include "base/topics/topic_config.h"
#include "base/topics/topic_name.h"
#include "service/controller/catalog/catalog_records.h"
#include "service/controller/catalog/judgement.h"
#include "service/controller/catalog/placement.h"
#include "service/controller/catalog/plans.h"

namespace quorum::controller {

namespace {

constexpr uint32_t kReplicasDefault = 3;
constexpr size_t kBackupDigestBytesMax = 32;
// The most tombstones in one batch of a sweep. Their size is far below the limit of a batch.
constexpr size_t kSweptAtOnceMax = 5'000;

std::vector<ReplicaKey> LiveReplicas(const Facts& facts) {
  std::vector<ReplicaKey> live;
  for (const auto& [id, broker] : facts.catalog.brokers()) {
    const bool fit = facts.catalog.FindDrain(id) == nullptr && !facts.catalog.IsLost(broker.key);
    if (fit && facts.nodes.live.count(id) > 0) live.push_back(broker.key);
  }
  return live;
}

// The nodes that get the replicas for which live nodes are lacking, the last one heard first. None
// unless the live ones are a majority, so that the topic works at once.
std::vector<ReplicaKey> FindAbsentTakers(const Facts& facts, uint32_t replicas, uint32_t live) {
  if (live >= replicas || live <= replicas / 2) return {};
  std::vector<ReplicaKey> known;
  for (const auto& [id, broker] : facts.catalog.brokers()) known.push_back(broker.key);
  // A founder may never have registered.
  for (const Voter& voter : facts.nodes.metadata_voters) known.push_back(voter.key);
  std::stable_sort(known.begin(), known.end(), [&](const ReplicaKey& a, const ReplicaKey& b) {
    return facts.nodes.SilenceOf(a) < facts.nodes.SilenceOf(b);
  });
  std::vector<ReplicaKey> takers;
  std::set<NodeId> taken;
  for (const ReplicaKey& key : known) {
    if (facts.nodes.live.count(key.id) > 0 || facts.catalog.IsLost(key)) continue;
    if (facts.catalog.FindDrain(key.id) != nullptr || !taken.insert(key.id).second) continue;
    takers.push_back(key);
    if (takers.size() == replicas - live) return takers;
  }
  return {};
}

// An empty log may not campaign in a later generation, so it inherits only an epoch of the first.
Epoch ForEmptyLog(Epoch after) { return IsLaterGeneration(Epoch(0), after) ? Epoch(0) : after; }

// The epoch above which a new partition of a restored topic starts. Otherwise its fencing tokens
// would lie below those of a partition that the restore has removed.
Epoch InheritedEpoch(const Catalog& catalog, const Topic& topic) {
  Epoch highest(0);
  for (uint32_t index = 0; index < topic.partition_count; ++index) {
    const PartitionPlan* plan = catalog.FindPartition(PartitionId{topic.id, index});
    if (plan != nullptr) highest = std::max(highest, plan->after_epoch);
  }
  return ForEmptyLog(highest);
}

// The advice names the id, so that it cannot expose a later topic of that name.
Judgement RefuseProtected(const Facts& facts, const Topic& topic, const char* verb) {
  const std::string options =
      absl::StrCat("--config=deletion.protection=false --topic-id=", topic.id.value());
  Judgement judgement =
      Refuse(ControllerError::kDeletionProtected,
             absl::StrCat("the topic has deletion.protection=true, so it was not ", verb,
                          "; to lift the protection, run: quorumctl topic alter ",
                          topic.name[0] == '-' ? absl::StrCat(options, " -- ", topic.name)
                                               : absl::StrCat(topic.name, " ", options)));
  judgement.result.topic = MakeTopicView(facts.catalog, topic);
  return judgement;
}

// The refusal for a call that names no topic of a user; absent if it names one.
template <typename Request>
std::optional<Judgement> RefuseTarget(const Facts& facts, const Request& request,
                                      const char* verb) {
  if (topics::IsInternalTopicName(request.name)) return Refuse(ControllerError::kInternalTopic);
  const Topic* topic = facts.catalog.FindTopic(request.name);
  if (topic == nullptr) return Refuse(ControllerError::kUnknownTopic);
  if (request.id.value_or(topic->id) == topic->id) return std::nullopt;
  return Refuse(ControllerError::kUnknownTopic,
                absl::StrCat("the topic ", topic->name, " has the id ", topic->id.value(), ", not ",
                             request.id->value(), ", so it was not ", verb));
}

std::vector<RecordFields> EncodeDeletion(const Topic& topic) {
  std::vector<RecordFields> records = {EncodeCatalogRecord(TopicDeletion{topic.id, ""})};
  for (uint32_t index = 0; index < topic.partition_count; ++index) {
    records.push_back(EncodePartitionTombstone(PartitionId{topic.id, index}));
  }
  return records;
}

std::optional<OffsetAndEpoch> OriginOf(const TopicCreation& creation, size_t index) {
  return index < creation.origins.size() ? creation.origins[index] : std::nullopt;
}

std::optional<Judgement> RefuseNumbers(const Facts& facts, const TopicCreation& creation) {
  if (creation.partitions < 1 || creation.partitions > facts.config.partitions_max) {
    return RefuseField("partitions",
                       absl::StrCat("must be in [1, ", facts.config.partitions_max, "]"));
  }
  if (creation.replicas == 0u) return RefuseField("replicas", "must be at least 1");
  if (!creation.origins.empty() && creation.origins.size() != creation.partitions) {
    return RefuseField("origins", "must be empty, or have one entry for each partition");
  }
  for (const std::optional<OffsetAndEpoch>& origin : creation.origins) {
    if (origin.has_value() && !IsLegalOrigin(*origin)) {
      return RefuseField("origins", "each offset and epoch must be in [1, 2^61]");
    }
  }
  if (creation.backup_digest.size() > kBackupDigestBytesMax) {
    return RefuseField("backup_digest", "must have at most 32 bytes");
  }
  if (creation.after_epoch == Epoch(0)) return std::nullopt;
  if (creation.origins.empty() || !IsLegalOrigin({Offset(1), creation.after_epoch})) {
    return RefuseField("after_epoch", "needs origins, and must be in [0, 2^61]");
  }
  return std::nullopt;
}

// A restored topic keeps the settings that it had.
absl::StatusOr<CleanupPolicy> PolicyOf(const Facts& facts, const TopicCreation& creation) {
  const uint64_t segment_min = facts.config.segment_bytes_min;
  return creation.origins.empty() && creation.backup_digest.empty()
             ? topics::AlterPolicy(creation.config, topics::NewTopicPolicy(), segment_min)
             : topics::ParseTopicConfig(creation.config, {}, segment_min);
}

// An older node would drop the setting.
std::optional<Judgement> RefuseEarlySetting(const Facts& facts, const CleanupPolicy& policy) {
  const uint32_t level = facts.catalog.format_level();
  if (!policy.tenant_bytes.has_value() || level >= kFormatLevelTenants) return std::nullopt;
  return Refuse(ControllerError::kLevelTooLow,
                absl::StrCat("tenant.bytes needs format level ", kFormatLevelTenants,
                             ", but the cluster has ", level,
                             ": update all nodes, and run 'quorumctl cluster upgrade'"));
}

// The name belongs to `existing`. That is a success if the same replacement has made it.
Judgement JudgeTakenName(const Facts& facts, const TopicCreation& creation,
                         const CleanupPolicy& policy, const Topic& existing) {
  const auto view = MakeTopicView(facts.catalog, existing);
  bool repeated = creation.replaces.has_value() && creation.replaces == existing.replaces &&
                  creation.partitions == existing.partition_count && policy == existing.policy &&
                  creation.replicas.value_or(existing.replica_count) == existing.replica_count;
  repeated &= existing.backup_digest.empty() || existing.backup_digest == creation.backup_digest;
  for (size_t index = 0; repeated && index < view->partitions.size(); ++index) {
    repeated = view->partitions[index].origin == OriginOf(creation, index);
  }
  Judgement judgement = repeated ? Judgement() : Refuse(ControllerError::kTopicAlreadyExists);
  judgement.result.topic = view;
  return judgement;
}

Judgement RefuseTooFewNodes(const Facts& facts, uint32_t replicas, size_t live) {
  Judgement judgement =
      Refuse(ControllerError::kNotEnoughNodes,
             absl::StrCat(replicas, " replicas need as many live nodes; ", live, " are alive",
                          facts.catalog.drains().empty() ? "" : " and not draining"));
  judgement.result.live_nodes = static_cast<uint32_t>(live);
  return judgement;
}

Judgement PlaceTopic(const Facts& facts, const TopicCreation& creation,
                     const CleanupPolicy& policy) {
  const std::vector<ReplicaKey> live = LiveReplicas(facts);
  const auto live_count = static_cast<uint32_t>(live.size());
  const uint32_t wanted = creation.replicas.value_or(kReplicasDefault);
  std::vector<ReplicaKey> absent;
  if (!creation.replicas.has_value() || creation.allow_absent_nodes) {
    absent = FindAbsentTakers(facts, wanted, live_count);
  }
  const auto absent_count = static_cast<uint32_t>(absent.size());
  // Those on live nodes.
  const uint32_t replicas =
      creation.replicas.has_value() ? wanted - absent_count : std::min(wanted, live_count);
  if (replicas > live_count || replicas == 0) return RefuseTooFewNodes(facts, replicas, live_count);
  Judgement judgement;
  if (creation.replaces.has_value()) {
    judgement.records = EncodeDeletion(*facts.catalog.FindTopic(*creation.replaces));
  }
  judgement.topic = facts.catalog.next_topic_id();
  judgement.Write(Topic{judgement.topic, creation.name, creation.partitions,
                        replicas + absent_count, policy, creation.replaces,
                        creation.backup_digest});
  const auto assignments = Place(live, creation.partitions, replicas, CountLoad(facts.catalog),
                                 ListRacks(facts.catalog), facts.nodes.weak, facts.nodes.full);
  for (uint32_t index = 0; index < creation.partitions; ++index) {
    PartitionPlan plan;
    plan.id = PartitionId{judgement.topic, index};
    plan.assignment = assignments[index];
    plan.assignment.insert(plan.assignment.end(), absent.begin(), absent.end());
    plan.origin = OriginOf(creation, index);
    plan.after_epoch =
        plan.origin.has_value() ? creation.after_epoch : ForEmptyLog(creation.after_epoch);
    judgement.Write(plan);
  }
  judgement.Write(NextIds{TopicId(judgement.topic.value() + 1), facts.catalog.next_producer_id()});
  return judgement;
}

Judgement ChangeSettings(const Facts& facts, Topic topic, const topics::TopicConfig& config) {
  const auto policy = topics::AlterPolicy(config, topic.policy, facts.config.segment_bytes_min);
  if (!policy.ok()) return RefuseField("config", std::string(policy.status().message()));
  if (const absl::Status status = topics::CheckPolicyChange(topic.policy, *policy); !status.ok()) {
    return RefuseField("config", std::string(status.message()));
  }
  if (*policy == topic.policy) return {};
  if (auto refusal = RefuseEarlySetting(facts, *policy)) return *std::move(refusal);
  topic.policy = *policy;
  Judgement judgement;
  judgement.Write(topic);
  return judgement;
}

Judgement AddPartitions(const Facts& facts, Topic topic, uint32_t count) {
  const Catalog& catalog = facts.catalog;
  const uint32_t before = std::exchange(topic.partition_count, count);
  if (count == before) return {};
  if (count < before) {
    return RefuseField("partitions", absl::StrCat("the topic has ", before,
                                                  " partitions, and none can be removed"));
  }
  if (topic.policy.hashes_keys()) {
    return RefuseField("partitions",
                       "cannot change with key.partitioner, because keys would hash elsewhere; "
                       "convert a backup with 'quorumctl rewrite --partitions'");
  }
  const TopicCreation as_new{topic.name, count, std::nullopt};
  if (auto refusal = RefuseNumbers(facts, as_new)) return *std::move(refusal);
  // An absent node may hold a partition that lost records have added. Creating it again would give
  // one partition id two Raft groups.
  if (catalog.PredatesRecovery(topic.id) && !Planted(Plant::kTopicGrowsAfterRecovery)) {
    return RefuseField("partitions",
                       "the topic predates a recovery of the metadata log, so it cannot grow in "
                       "place; repartition a backup with 'quorumctl rewrite'");
  }
  if (auto refusal = RefuseAboveQuota(facts, as_new)) return *std::move(refusal);
  const std::vector<ReplicaKey> live = LiveReplicas(facts);
  const uint32_t replicas = MakeTopicView(catalog, topic)->replica_count;
  if (replicas > live.size()) return RefuseTooFewNodes(facts, replicas, live.size());
  const auto assignments = Place(live, count - before, replicas, CountLoad(catalog),
                                 ListRacks(catalog), facts.nodes.weak, facts.nodes.full);
  Judgement judgement;
  judgement.Write(topic);
  const Epoch after_epoch = InheritedEpoch(catalog, topic);
  for (uint32_t index = before; index < count; ++index) {
    PartitionPlan plan;
    plan.id = PartitionId{topic.id, index};
    plan.assignment = assignments[index - before];
    plan.after_epoch = after_epoch;
    judgement.Write(plan);
  }
  return judgement;
}

Judgement AddReplicas(const Facts& facts, Topic topic, uint32_t count) {
  const Catalog& catalog = facts.catalog;
  const uint32_t before = MakeTopicView(catalog, topic)->replica_count;
  if (count < before) {
    return RefuseField(
        "replicas",
        absl::StrCat("the replication factor is ", before,
                     "; to lower it, name the nodes that stay with 'quorumctl quorum alter'"));
  }
  if (count > before && count > kAssignedMax) {
    return RefuseField("replicas", absl::StrCat("must be at most ", kAssignedMax));
  }
  const std::vector<ReplicaKey> live = LiveReplicas(facts);
  std::vector<ReplicaKey> healthy;
  std::vector<ReplicaKey> with_room;
  for (const ReplicaKey& key : live) {
    if (facts.nodes.weak.count(key.id) == 0) healthy.push_back(key);
    if (facts.nodes.full.count(key.id) == 0) with_room.push_back(key);
  }
  const Racks racks = ListRacks(catalog);
  std::map<NodeId, NodeLoad> load = CountLoad(catalog);
  Judgement judgement;
  if (std::exchange(topic.replica_count, count) != count) judgement.Write(topic);
  for (uint32_t index = 0; index < topic.partition_count; ++index) {
    // A found topic may lack partitions.
    const PartitionPlan* plan = catalog.FindPartition(PartitionId{topic.id, index});
    if (plan == nullptr || plan->assignment.size() == count) continue;
    if (count > live.size()) return RefuseTooFewNodes(facts, count, live.size());
    // Replicas that start later would take the new assignment as a second set of initial voters.
    if (plan->life == PartitionLife::kCreating) {
      return Refuse(
          ControllerError::kPartitionCreating,
          absl::StrCat(topic.name, ":", index, " is being created; retry when it has a leader"));
    }
    std::vector<ReplicaKey> target = plan->assignment;
    while (target.size() < count) {
      std::optional<ReplicaKey> taker = ChooseTaker(healthy, target, plan->leaving, load, racks);
      if (!taker.has_value()) taker = ChooseTaker(with_room, target, plan->leaving, load, racks);
      if (!taker.has_value()) taker = ChooseTaker(live, target, plan->leaving, load, racks);
      target.push_back(taker.value());
      ++load[taker->id].replicas;
    }
    judgement.Write(Replan(catalog, *plan, std::move(target), MoveReason::kOperator));
  }
  return judgement;
}

}  // namespace

std::optional<Judgement> HoldForFounders(const Facts& facts, const TopicCreation& creation) {
  if (creation.replicas.has_value()) return std::nullopt;
  std::set<NodeId> registered;
  for (const auto& [id, directory] : facts.catalog.directories()) {
    if (directory.has_registered()) registered.insert(directory.node);
  }
  for (const auto& [id, broker] : facts.catalog.brokers()) registered.insert(id);
  const uint32_t awaited = std::min(facts.config.founding_nodes, kReplicasDefault);
  if (registered.size() >= awaited) return std::nullopt;
  // Further nodes would not mend such a request.
  const ControllerError error = Judge(facts, creation).result.error;
  if (error != ControllerError::kNone && error != ControllerError::kNotEnoughNodes) {
    return std::nullopt;
  }
  Judgement judgement = Refuse(
      ControllerError::kNotEnoughNodes,
      absl::StrCat("only ", registered.size(), " of the cluster's first ", awaited,
                   " nodes have ever started, so the topic would keep too few replicas; start the "
                   "others, or name the number of replicas"));
  judgement.result.live_nodes = static_cast<uint32_t>(LiveReplicas(facts).size());
  return judgement;
}

Judgement Judge(const Facts& facts, const TopicCreation& creation) {
  const std::string fault = topics::FindTopicNameFault(creation.name);
  if (!fault.empty()) return RefuseField("name", fault);
  const auto policy = PolicyOf(facts, creation);
  if (!policy.ok()) return RefuseField("config", std::string(policy.status().message()));
  const Topic* existing = facts.catalog.FindTopic(creation.name);
  if (existing != nullptr && creation.replaces != existing->id) {
    return JudgeTakenName(facts, creation, *policy, *existing);
  }
  if (auto refusal = RefuseNumbers(facts, creation)) return *std::move(refusal);
  if (auto refusal = RefuseEarlySetting(facts, *policy)) return *std::move(refusal);
  if (existing == nullptr && creation.replaces.has_value()) {
    return Refuse(ControllerError::kUnknownTopic,
                  absl::StrCat("there is no topic ", creation.name, " to replace"));
  }
  if (existing != nullptr && existing->policy.deletion_protection) {
    return RefuseProtected(facts, *existing, "replaced");
  }
  if (auto refusal = RefuseAboveQuota(facts, creation)) return *std::move(refusal);
  return PlaceTopic(facts, creation, *policy);
}

Judgement Judge(const Facts& facts, const TopicAlteration& alteration) {
  if (auto refusal = RefuseTarget(facts, alteration, "changed")) return *std::move(refusal);
  const bool counts = alteration.partitions.has_value() || alteration.replicas.has_value();
  if (alteration.config.empty() && !counts) return RefuseField("config", "must name a setting");
  if ((counts && !alteration.config.empty()) ||
      (alteration.partitions.has_value() && alteration.replicas.has_value())) {
    return RefuseField(alteration.partitions.has_value() ? "partitions" : "replicas",
                       "one request can change only one of config, partitions and replicas");
  }
  const Topic& topic = *facts.catalog.FindTopic(alteration.name);
  Judgement judgement;
  if (alteration.partitions.has_value()) {
    judgement = AddPartitions(facts, topic, *alteration.partitions);
  } else if (alteration.replicas.has_value()) {
    judgement = AddReplicas(facts, topic, *alteration.replicas);
  } else {
    judgement = ChangeSettings(facts, topic, alteration.config);
  }
  judgement.topic = topic.id;
  judgement.result.topic = MakeTopicView(facts.catalog, topic);
  return judgement;
}

Judgement Judge(const Facts& facts, const TopicRemoval& removal) {
  if (auto refusal = RefuseTarget(facts, removal, "deleted")) return *std::move(refusal);
  const Topic& topic = *facts.catalog.FindTopic(removal.name);
  if (topic.policy.deletion_protection) return RefuseProtected(facts, topic, "deleted");
  Judgement judgement;
  judgement.topic = topic.id;
  judgement.result.deleted = topic.id;
  judgement.records = EncodeDeletion(topic);
  return judgement;
}

Judgement Judge(const Facts& facts, const DeletionSweep&) {
  Judgement judgement;
  for (const TopicId id : facts.catalog.kept_deletions()) {
    if (judgement.records.size() == kSweptAtOnceMax) break;
    judgement.Write(TopicDeletion{id, ""});
  }
  return judgement;
}

}  // namespace quorum::controller
