#include "service/controller/catalog/catalog.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
#include <string>
#include <variant>

#include "base/overloaded.h"

namespace quorum::controller {
namespace {

template <typename ByPartition>
void ErasePartitions(TopicId topic, ByPartition* plans) {
  plans->erase(plans->lower_bound(PartitionId{topic, 0}),
               plans->upper_bound(PartitionId{topic, std::numeric_limits<uint32_t>::max()}));
}

template <typename Key, typename Value>
const Value* FindOrNull(const std::map<Key, Value>& values, const Key& key) {
  const auto found = values.find(key);
  return found == values.end() ? nullptr : &found->second;
}

}  // namespace

bool Catalog::Apply(Offset offset, const CatalogRecord& record) {
  bool applied = true;
  std::visit(
      Overloaded{
          [&](const Broker& broker) { brokers_[broker.key.id] = broker; },
          [&](const NodeRemoval& removal) { brokers_.erase(removal.node); },
          [&](const Directory& directory) { directories_[directory.id] = directory; },
          [&](const NodeIdFloor& floor) { node_id_floor_ = std::max(node_id_floor(), floor.node); },
          [&](const FoundTopic& found) { found_.insert(found.id); },
          [&](const AccessFounded&) { access_founded_ = true; },
          [&](const PartitionPlan& plan) { applied = ApplyPlan(offset, plan); },
          [&](const auto& other) { applied = ApplyRecord(other); },
      },
      record);
  return applied;
}

bool Catalog::ApplyRecord(const Topic& topic) {
  // Either id and name are both new, or the record changes their topic.
  const Topic* known = FindTopic(topic.id);
  if (known != FindTopic(topic.name) || kept_deletions_.count(topic.id) > 0) return false;
  if (known != nullptr && topic.partition_count < known->partition_count) return false;
  topics_.insert_or_assign(topic.id, topic);
  names_.emplace(topic.name, topic.id);
  next_.topic = std::max(next_.topic, TopicId(topic.id.value() + 1));
  retaining_.erase(topic.id);
  if (topic.policy.retention_ms.has_value() || topic.policy.retention_bytes.has_value() ||
      topic.policy.keeps_history()) {
    retaining_.insert(topic.id);
  }
  auto early = early_.lower_bound(PartitionId{topic.id, 0});
  while (early != early_.end() && early->first.topic == topic.id) {
    partitions_.insert(early_.extract(early++));
  }
  return true;
}

bool Catalog::ApplyPlan(Offset offset, const PartitionPlan& plan) {
  if (kept_deletions_.count(plan.id.topic) > 0) return false;
  if (plan.id.topic == kMetadataPartition.topic) {
    if (plan.id != kMetadataPartition || plan.life != PartitionLife::kCreated) return false;
    metadata_plan_ = plan;
    NoteMove(plan);
    return true;
  }
  PartitionPlan& stored = (topics_.count(plan.id.topic) > 0 ? partitions_ : early_)[plan.id];
  // A created partition never becomes "creating" again, because all later replicas must start
  // without voters.
  if (stored.life == PartitionLife::kCreated && plan.life == PartitionLife::kCreating) return false;
  stored = plan;
  if (plan.created_at == Offset(0)) stored.created_at = PositionOf(offset);
  NoteMove(plan);
  return true;
}

void Catalog::NoteMove(const PartitionPlan& plan) {
  if (plan.recovered_in > Epoch(0)) recovered_.insert(plan.id);
  if (plan.moving()) {
    moving_.insert(plan.id);
  } else {
    moving_.erase(plan.id);
  }
}

bool Catalog::ApplyRecord(const NodeDrain& drain) {
  drains_.erase(drain.node);
  if (drain.draining) drains_.emplace(drain.node, drain);
  return true;
}

// The topic may be unknown, because a fold has removed its record.
bool Catalog::ApplyRecord(const TopicDeletion& deletion) {
  if (const Topic* topic = FindTopic(deletion.id)) names_.erase(topic->name);
  topics_.erase(deletion.id);
  retaining_.erase(deletion.id);
  ErasePartitions(deletion.id, &partitions_);
  ErasePartitions(deletion.id, &early_);
  ErasePartitions(deletion.id, &moving_);
  ErasePartitions(deletion.id, &recovered_);
  kept_deletions_.erase(deletion.id);
  if (!deletion.name.empty()) kept_deletions_.insert(deletion.id);
  return true;
}

bool Catalog::ApplyRecord(const ClusterLevel& level) {
  if (level.level < format_level_) return false;
  format_level_ = level.level;
  return true;
}

bool Catalog::ApplyRecord(const FoundingMark& mark) {
  if (founding_number_ != 0) return false;
  founding_number_ = mark.number;
  return true;
}

bool Catalog::ApplyRecord(const NextIds& next) {
  next_.topic = std::max(next_.topic, next.topic);
  next_.producer = std::max(next_.producer, next.producer);
  has_next_ = true;
  return true;
}

bool Catalog::ApplyRecord(const CatalogRecovery& recovery) {
  if (recovery.generation <= generation()) return false;
  recoveries_.emplace(recovery.generation, recovery);
  return true;
}

bool Catalog::ApplyRecord(const AccessRecord& record) {
  const auto set = [&record](auto& entries, const std::string& name, const auto& entry) {
    entries.erase(name);
    if (!record.removed) entries.emplace(name, entry);
  };
  std::visit(
      Overloaded{
          [&](const access::AclEntry& grant) {
            access_.grants.erase(grant);
            if (!record.removed) access_.grants.insert(grant);
          },
          [&](const access::Token& token) { set(access_.tokens, token.name, token); },
          [&](const access::Quota& quota) { set(access_.quotas, quota.principal, quota); },
          [&](const access::TopicQuota& quota) { set(access_.topic_quotas, quota.topic, quota); },
      },
      record.entry);
  return true;
}

bool Catalog::IsDeleted(TopicId id) const {
  return id != kMetadataPartition.topic && id < next_.topic && topics_.count(id) == 0 &&
         !MayBeLost(id);
}

bool Catalog::MayBeLost(TopicId id) const {
  return !WasFound(id) &&
         std::any_of(recoveries_.begin(), recoveries_.end(), [id](const auto& entry) {
           return id >= entry.second.unknown_begin && id < entry.second.unknown_end;
         });
}

bool Catalog::PredatesRecovery(TopicId id) const {
  return topics_.count(id) > 0 && !recoveries_.empty() &&
         id < recoveries_.rbegin()->second.unknown_end;
}

// The record of a recovery never changes, so a fold keeps it before all later records.
Offset Catalog::PositionOf(Offset offset) const {
  constexpr int64_t kPositionsPerGeneration = int64_t{1} << 40;
  return offset + generation() * kPositionsPerGeneration;
}

size_t Catalog::CountLiveRecords() const {
  return brokers_.size() + directories_.size() + recoveries_.size() + found_.size() +
         topics_.size() + partitions_.size() + drains_.size() +
         (metadata_plan_.has_value() ? 1 : 0) + early_.size() + kept_deletions_.size() +
         (has_next_ ? 1 : 0) + (node_id_floor_.has_value() ? 1 : 0) + (format_level_ > 0 ? 1 : 0) +
         (founding_number_ > 0 ? 1 : 0) + access_.size() + (access_founded_ ? 1 : 0);
}

Offset Catalog::NextPlanVersion() const { return PositionOf(position_); }

bool Catalog::IsCurrent(const ReplicaKey& key) const {
  const Broker* broker = FindBroker(key.id);
  return broker != nullptr && broker->key == key;
}

bool Catalog::IsLost(const ReplicaKey& key) const {
  const Broker* broker = FindBroker(key.id);
  if (broker != nullptr && broker->key != key) return true;
  const Directory* directory = FindDirectory(key.directory);
  return directory != nullptr && IsRetired(*directory);
}

const Topic* Catalog::FindTopic(const std::string& name) const {
  const auto found = names_.find(name);
  return found == names_.end() ? nullptr : FindTopic(found->second);
}

const Topic* Catalog::FindTopic(TopicId id) const { return FindOrNull(topics_, id); }

const PartitionPlan* Catalog::FindPartition(PartitionId id) const {
  return FindOrNull(partitions_, id);
}

const PartitionPlan* Catalog::FindPlan(PartitionId id) const {
  return id == kMetadataPartition && metadata_plan_.has_value() ? &*metadata_plan_
                                                                : FindPartition(id);
}

const NodeDrain* Catalog::FindDrain(NodeId id) const { return FindOrNull(drains_, id); }

const Directory* Catalog::FindDirectory(const DirectoryId& id) const {
  return FindOrNull(directories_, id);
}

bool Catalog::IsRetired(const Directory& directory) const {
  if (directory.retired.has_value()) return true;
  if (!directory.has_registered()) return false;
  const Broker* broker = FindBroker(directory.node);
  return broker != nullptr && broker->key.directory != directory.id;
}

const Broker* Catalog::FindBroker(NodeId id) const { return FindOrNull(brokers_, id); }

}  // namespace quorum::controller
