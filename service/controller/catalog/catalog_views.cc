#include "service/controller/catalog/catalog_views.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/access/table.h"

namespace quorum::controller {
namespace {

PartitionView MakePartitionView(const PartitionPlan& plan) {
  return PartitionView{plan.assignment, plan.life == PartitionLife::kCreated,
                       plan.version,    plan.origin,
                       plan.leaving,    plan.reason,
                       plan.after_epoch};
}

NodeView MakeNodeView(const Catalog& catalog, const Broker& broker) {
  NodeView view;
  view.key = broker.key;
  view.incarnation = broker.incarnation;
  view.endpoints = broker.endpoints;
  view.software_version = broker.software_version;
  view.format_level = broker.format_level;
  view.rack = broker.rack;
  view.draining = catalog.FindDrain(broker.key.id) != nullptr;
  return view;
}

}  // namespace

std::shared_ptr<const TopicView> MakeTopicView(const Catalog& catalog, const Topic& topic) {
  auto view = std::make_shared<TopicView>();
  view->id = topic.id;
  view->name = topic.name;
  view->configured_replica_count = topic.replica_count;
  view->policy = topic.policy;
  view->backup_digest = topic.backup_digest;
  for (uint32_t index = 0; index < topic.partition_count; ++index) {
    const PartitionPlan* plan = catalog.FindPartition(PartitionId{topic.id, index});
    // No node may have reported this partition of a found topic, and the later ones must be usable.
    if (plan == nullptr && !catalog.WasFound(topic.id)) break;
    view->partitions.push_back(plan != nullptr ? MakePartitionView(*plan) : PartitionView());
    const auto assigned = static_cast<uint32_t>(view->partitions.back().assignment.size());
    view->replica_count = std::max(view->replica_count, assigned);
  }
  return view;
}

CatalogViews::CatalogViews() {
  MutexLock lock(&mutex_);
  ShowMetadata({});
}

void CatalogViews::Update(const Catalog& catalog, const std::set<TopicId>& changed) {
  Copy(catalog, changed);
  Wake();
}

void CatalogViews::SetCaughtUp(bool caught_up) {
  if (caught_up_.exchange(caught_up) == caught_up) return;
  caught_up ? Wake() : access_.Set(nullptr);
}

void CatalogViews::SetAccess(const access::Entries& entries) {
  access_.Set(std::make_shared<const access::Table>(entries));
}

void CatalogViews::Copy(const Catalog& catalog, const std::set<TopicId>& changed) {
  // The views are made before the lock is taken, because readers wait for it.
  std::vector<std::shared_ptr<const TopicView>> made;
  for (const TopicId id : changed) {
    const Topic* topic = catalog.FindTopic(id);
    if (topic != nullptr) made.push_back(MakeTopicView(catalog, *topic));
  }
  std::map<NodeId, NodeView> nodes;
  for (const auto& [id, broker] : catalog.brokers())
    nodes.emplace(id, MakeNodeView(catalog, broker));
  MutexLock lock(&mutex_);
  for (const TopicId id : changed) {
    if (id != kMetadataPartition.topic) Remove(id);
  }
  const PartitionPlan* metadata = catalog.FindPlan(kMetadataPartition);
  has_metadata_plan_ = metadata != nullptr;
  if (has_metadata_plan_) ShowMetadata(MakePartitionView(*metadata));
  for (auto& view : made) Add(std::move(view));
  for (auto& [id, node] : nodes) {
    const auto before = nodes_.find(id);
    if (before != nodes_.end()) node.live = before->second.live;
  }
  nodes_ = std::move(nodes);
  position_ = catalog.position();
  format_level_.store(catalog.format_level());
  founding_number_.store(catalog.founding_number());
  counts_.topics = static_cast<uint32_t>(catalog.topics().size());
  counts_.partitions = static_cast<uint32_t>(catalog.partitions().size());
  counts_.moving = static_cast<uint32_t>(catalog.moving().size());
}

void CatalogViews::SetMetadataReplicas(const std::vector<ReplicaKey>& voters) {
  MutexLock lock(&mutex_);
  if (!has_metadata_plan_) ShowMetadata(PartitionView{voters, !voters.empty(), Offset(0)});
}

void CatalogViews::ShowMetadata(PartitionView partition) {
  auto view = std::make_shared<TopicView>();
  view->id = kMetadataPartition.topic;
  view->name = "__metadata";
  view->internal = true;
  view->replica_count = static_cast<uint32_t>(partition.assignment.size());
  view->partitions.push_back(std::move(partition));
  view->policy = metadata_policy_;
  Remove(kMetadataPartition.topic);
  Add(std::move(view));
}

void CatalogViews::SetMetadataPolicy(const CleanupPolicy& policy) {
  MutexLock lock(&mutex_);
  metadata_policy_ = policy;
  ShowMetadata(topics_.at(kMetadataPartition.topic)->partitions.front());
}

void CatalogViews::SetLive(const std::set<NodeId>* live) {
  MutexLock lock(&mutex_);
  for (auto& [id, node] : nodes_) {
    node.live = live == nullptr ? std::nullopt : std::optional<bool>(live->count(id) > 0);
  }
}

void CatalogViews::SetHolds(std::map<NodeId, std::string> holds) {
  MutexLock lock(&mutex_);
  holds_ = std::move(holds);
}

void CatalogViews::SetRackAtRisk(uint32_t partitions) {
  MutexLock lock(&mutex_);
  counts_.rack_at_risk = partitions;
}

void CatalogViews::CountReplicas(const TopicView& topic, int step) {
  for (const PartitionView& partition : topic.partitions) {
    for (const ReplicaKey& key : partition.assignment) replicas_[key.id].assigned += step;
    for (const ReplicaKey& key : partition.leaving) replicas_[key.id].leaving += step;
  }
}

void CatalogViews::Remove(TopicId id) {
  const auto found = topics_.find(id);
  if (found == topics_.end()) return;
  const auto name = names_.find(found->second->name);
  // The name may already belong to a newer topic.
  if (name != names_.end() && name->second == id) names_.erase(name);
  CountReplicas(*found->second, -1);
  topics_.erase(found);
}

void CatalogViews::Add(std::shared_ptr<const TopicView> view) {
  CountReplicas(*view, 1);
  names_[view->name] = view->id;
  topics_[view->id] = std::move(view);
}

std::shared_ptr<const TopicView> CatalogViews::FindTopic(const std::string& name) const {
  MutexLock lock(&mutex_);
  const auto found = names_.find(name);
  return found == names_.end() ? nullptr : topics_.at(found->second);
}

std::shared_ptr<const TopicView> CatalogViews::FindTopic(TopicId id) const {
  MutexLock lock(&mutex_);
  const auto found = topics_.find(id);
  return found == topics_.end() ? nullptr : found->second;
}

std::vector<std::shared_ptr<const TopicView>> CatalogViews::ListTopics(const std::string& after,
                                                                       size_t count) const {
  std::vector<std::shared_ptr<const TopicView>> page;
  MutexLock lock(&mutex_);
  for (auto next = names_.upper_bound(after); next != names_.end() && page.size() < count; ++next) {
    page.push_back(topics_.at(next->second));
  }
  return page;
}

std::vector<NodeView> CatalogViews::Nodes() const {
  std::vector<NodeView> nodes;
  MutexLock lock(&mutex_);
  nodes.reserve(nodes_.size());
  for (const auto& [id, node] : nodes_) {
    NodeView& view = nodes.emplace_back(node);
    if (const auto counted = replicas_.find(id); counted != replicas_.end()) {
      view.replicas = static_cast<uint32_t>(counted->second.assigned);
      view.leaving_replicas = static_cast<uint32_t>(counted->second.leaving);
    }
    if (const auto hold = holds_.find(id); hold != holds_.end()) view.hold = hold->second;
  }
  return nodes;
}

CatalogCounts CatalogViews::Counts() const {
  MutexLock lock(&mutex_);
  return counts_;
}

Offset CatalogViews::Position() const {
  MutexLock lock(&mutex_);
  return position_;
}

void CatalogViews::Await(CatalogGoal goal, std::weak_ptr<const std::function<void()>> done) const {
  {
    MutexLock lock(&mutex_);
    waiters_.push_back({goal, std::move(done)});
    if (!HasReached(goal) && waiters_.size() <= 2 * waiters_after_wake_) return;
  }
  Wake();
}

bool CatalogViews::HasReached(const CatalogGoal& goal) const {
  return position_ >= goal.position || (goal.or_caught_up && caught_up_.load());
}

void CatalogViews::Wake() const {
  std::vector<Waiter> due;
  {
    MutexLock lock(&mutex_);
    for (Waiter& waiter : std::exchange(waiters_, {})) {
      if (HasReached(waiter.goal)) {
        due.push_back(std::move(waiter));
      } else if (!waiter.done.expired()) {
        waiters_.push_back(std::move(waiter));
      }
    }
    waiters_after_wake_ = waiters_.size();
  }
  for (const Waiter& waiter : due) {
    if (const auto done = waiter.done.lock()) (*done)();
  }
}

}  // namespace quorum::controller
