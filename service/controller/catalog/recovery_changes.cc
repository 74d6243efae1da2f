// Decides what the catalog does after a recovery from a lost majority (judgement.h).
//
// A recovered `__metadata` continues from a copy that may be older than the lost ones. The lost
// records may have given out ids, created topics and changed assignments, and nobody can tell how
// many. So before any other change the controller skips a wide range of each kind of id. A topic
// in the skipped range is never deleted for its absence; it is written again when a node reports a
// replica of it, and so is a partition that the lost records have added to an older topic. Then all
// plans get a new version, because the logs of their partitions may hold a higher one than the
// copy.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/cluster/founding_number.h"
#include "base/generation.h"
#include "service/controller/catalog/judgement.h"
#include "service/controller/catalog/plans.h"

namespace quorum::controller {
namespace {

constexpr int64_t kTopicIdsSkipped = int64_t{1} << 20;
constexpr int64_t kNodeIdsSkipped = int64_t{1} << 20;
constexpr int64_t kProducerIdsSkipped = int64_t{1} << 40;
// The most plans in one batch.
constexpr size_t kRenewedAtOnceMax = 1'000;

// The second term helps if the copy is even older than an earlier recovery, which has skipped ids
// too.
int64_t Skip(int64_t next, int64_t skipped, int64_t generation) {
  return std::max(next + skipped, 2 * generation * skipped);
}

NodeId SkipNodeIds(const Facts& facts, int64_t generation) {
  NodeId highest = facts.catalog.node_id_floor();
  for (const auto& [id, directory] : facts.catalog.directories()) {
    highest = std::max(highest, directory.node);
  }
  return NodeId(static_cast<int32_t>(std::min<int64_t>(
      Skip(highest.value(), kNodeIdsSkipped, generation), std::numeric_limits<int32_t>::max())));
}

// The first registration follows the commit of the birth. A copy without one cannot tell the
// founding number of the lost records, so their ids may be those of any founding.
bool KnowsItsFounding(const Catalog& catalog) { return !catalog.brokers().empty(); }

// The value from which the ids of the recovered catalog count up.
int64_t RecoveredIdBase(const Catalog& catalog) {
  const int64_t above_all = IdBaseOf(kFoundingNumberEnd);
  const bool was_unknown = static_cast<int64_t>(catalog.next_topic_id().value()) >= above_all;
  return was_unknown || !KnowsItsFounding(catalog) ? above_all
                                                   : IdBaseOf(catalog.founding_number());
}

Judgement SkipIds(const Facts& facts) {
  const Catalog& catalog = facts.catalog;
  const int64_t generation = GenerationOf(facts.lead_epoch);
  const int64_t base = RecoveredIdBase(catalog);
  const int64_t topics = static_cast<int64_t>(catalog.next_topic_id().value()) - base;
  const NextIds next{
      TopicId(static_cast<uint64_t>(base + Skip(topics, kTopicIdsSkipped, generation))),
      base + Skip(catalog.next_producer_id() - base, kProducerIdsSkipped, generation)};
  const TopicId unknown = KnowsItsFounding(catalog) ? catalog.next_topic_id() : NextIds().topic;
  // The lost records may have raised the level, and the directories keep it.
  const uint32_t level = std::max(facts.config.format_level_min(), facts.stored_level);
  Judgement judgement;
  if (catalog.format_level() < level) judgement.Write(ClusterLevel{level});
  judgement.Write(CatalogRecovery{generation, unknown, next.topic});
  judgement.Write(next);
  judgement.Write(NodeIdFloor{SkipNodeIds(facts, generation)});
  return judgement;
}

// The plans that the recovered copy has brought. Those of "creating" partitions must wait.
std::vector<const PartitionPlan*> FindOldPlans(const Catalog& catalog) {
  std::vector<const PartitionPlan*> old;
  for (const auto& [id, plan] : catalog.partitions()) {
    if (old.size() == kRenewedAtOnceMax) break;
    if (plan.life == PartitionLife::kCreated && IsFromOldCatalog(catalog, plan)) {
      old.push_back(&plan);
    }
  }
  return old;
}

bool IsLegal(const ReplicaKey& key) { return key.id >= NodeId(1) && !key.directory.IsZero(); }

bool IsLegal(const ReportedPartition& reported) {
  std::vector<Voter> voters;
  for (const ReplicaKey& key : reported.voters) voters.push_back(Voter{key, ""});
  return !voters.empty() && VoterSet::IsValid(voters) && reported.recovered_in >= Epoch(0) &&
         reported.recovered_in < kEpochLimit;
}

bool IsLegal(const RecoveryReport& report, uint32_t partitions_max) {
  std::set<PartitionId> named;
  const auto fits = [&](const ReportedPartition& reported) {
    return IsLegal(reported) && reported.partition.index < partitions_max &&
           named.insert(reported.partition).second;
  };
  return report.lost.size() <= kReportedMax && report.partitions.size() <= kReportedMax &&
         std::all_of(report.partitions.begin(), report.partitions.end(), fits) &&
         std::all_of(report.lost.begin(), report.lost.end(),
                     [](const ReplicaKey& key) { return IsLegal(key); });
}

// Only the process itself, its peers and the catalog know the nonce of a start.
bool IsAccepted(const Catalog& catalog, const RecoveryNotice& notice) {
  const Directory* directory = catalog.FindDirectory(notice.key.directory);
  return directory != nullptr && directory->node == notice.key.id &&
         !catalog.IsRetired(*directory) && directory->accepted.present == notice.start;
}

void Retire(const Facts& facts, const ReplicaKey& lost, Judgement* judgement) {
  const Directory* known = facts.catalog.FindDirectory(lost.directory);
  Directory directory = known != nullptr ? *known : Directory{lost.directory, lost.id, {}, {}};
  if (directory.retired.has_value()) return;
  directory.retired = Retirement{facts.wall_time_ms};
  judgement->Write(directory);
}

// The topics that a report adds to the catalog, or gives more partitions.
using FoundTopics = std::map<TopicId, Topic>;

// Returns false if lost records cannot have created the partition. If they have created its topic
// too, the settings are unknown, so it keeps its whole log.
bool NoteFound(const Catalog& catalog, const ReportedPartition& reported, FoundTopics* found) {
  const TopicId id = reported.partition.topic;
  const Topic* known = catalog.FindTopic(id);
  if (!catalog.PredatesRecovery(id) && !catalog.MayBeLost(id)) return false;
  Topic fresh{id, absl::StrCat("recovered-", id.value()), 0,
              static_cast<uint32_t>(reported.voters.size())};
  const std::string name = fresh.name;
  for (size_t number = 2; catalog.FindTopic(fresh.name) != nullptr; ++number) {
    fresh.name = absl::StrCat(name, "-", number);
  }
  Topic& topic = found->try_emplace(id, known != nullptr ? *known : fresh).first->second;
  topic.partition_count = std::max(topic.partition_count, reported.partition.index + 1);
  return true;
}

// The plan that follows from a report of `reporter`; absent if the catalog needs no change.
std::optional<PartitionPlan> PlanFor(const Catalog& catalog, const ReplicaKey& reporter,
                                     const ReportedPartition& reported, FoundTopics* found) {
  const PartitionId id = reported.partition;
  PartitionPlan plan;
  if (const PartitionPlan* known = catalog.FindPlan(id)) {
    // Lost records may have moved the partition to the reporter. Then the assigned replicas find
    // their leader only if the plan names it.
    const bool missed = MayMiss(*known, reporter) && Names(reported.voters, reporter);
    if (reported.recovered_in <= known->recovered_in && !missed) return std::nullopt;
    plan = *known;
  } else if (id != kMetadataPartition && !NoteFound(catalog, reported, found)) {
    return std::nullopt;
  }
  // A follower may have reported a lost partition first, with the base as its only voter.
  const bool takes_voters = plan.assignment.empty() || (catalog.WasFound(id.topic) &&
                                                        plan.assignment == std::vector{reporter});
  const std::vector<ReplicaKey> target = takes_voters ? reported.voters : plan.assignment;
  const bool same_move = plan.moving() && reported.recovered_in <= plan.recovered_in;
  const MoveReason reason = same_move ? plan.reason : MoveReason::kRecovery;
  plan.id = id;
  plan.life = PartitionLife::kCreated;
  plan.recovered_in = std::max(plan.recovered_in, reported.recovered_in);
  plan = Replan(catalog, std::move(plan), target, reason);
  // The base may have been an observer. The assigned replicas must know it, because it leads.
  if (!Names(plan.assignment, reporter) && !Names(plan.leaving, reporter)) {
    plan.leaving.push_back(reporter);
  }
  return plan;
}

}  // namespace

bool MustSkipIds(const Facts& facts) {
  return GenerationOf(facts.lead_epoch) > facts.catalog.generation();
}

bool HasOldPlans(const Catalog& catalog) {
  return catalog.generation() > 0 && !FindOldPlans(catalog).empty();
}

Judgement Judge(const Facts& facts, const CatalogRepair&) {
  if (MustSkipIds(facts)) return SkipIds(facts);
  Judgement judgement;
  for (const PartitionPlan* plan : FindOldPlans(facts.catalog)) {
    const MoveReason reason = plan->moving() ? plan->reason : MoveReason::kRecovery;
    judgement.Write(Replan(facts.catalog, *plan, plan->assignment, reason));
  }
  return judgement;
}

Judgement Judge(const Facts& facts, const RecoveryNotice& notice) {
  const Catalog& catalog = facts.catalog;
  const RecoveryReport& report = notice.report;
  if (!IsLegal(report, facts.config.partitions_max) || !IsAccepted(catalog, notice)) {
    return Refuse(ControllerError::kInvalidRequest,
                  "the report of a recovery must be well formed, and must come from a "
                  "registered process");
  }
  Judgement judgement;
  for (const ReplicaKey& lost : report.lost) Retire(facts, lost, &judgement);
  FoundTopics found;
  std::vector<PartitionPlan> plans;
  for (const ReportedPartition& reported : report.partitions) {
    if (auto plan = PlanFor(catalog, notice.key, reported, &found)) plans.push_back(*plan);
  }
  for (const auto& [id, topic] : found) {
    if (!catalog.WasFound(id)) judgement.Write(FoundTopic{id});
    judgement.Write(topic);
  }
  for (const PartitionPlan& plan : plans) judgement.Write(plan);
  return judgement;
}

}  // namespace quorum::controller
