#include "tests/service/transport/common/fakes.h"

#include "service/transport/runtime/poller_scheduler.h"

namespace quorum::transport {

ReplicaKey KeyOf(int32_t node) {
  return ReplicaKey{NodeId(node),
                    DirectoryId{static_cast<uint64_t>(node), static_cast<uint64_t>(node)}};
}

KnownAddress At(int32_t node, const std::string& address, uint64_t incarnation) {
  return {KeyOf(node), Incarnation(incarnation), address};
}

void FakeCatalog::Add(uint64_t id, const std::string& name, uint32_t partitions,
                      const std::vector<int32_t>& replicas, const CleanupPolicy& policy) {
  auto topic = std::make_shared<controller::TopicView>();
  topic->id = TopicId(id);
  topic->name = name;
  topic->policy = policy;
  topic->internal = name == "__metadata";
  topic->replica_count = static_cast<uint32_t>(replicas.size());
  controller::PartitionView partition;
  partition.created = true;
  partition.plan_version = Offset(7);
  for (const int32_t node : replicas) partition.assignment.push_back(KeyOf(node));
  topic->partitions.assign(partitions, partition);
  MutexLock lock(&mutex_);
  topics_[name] = std::move(topic);
}

void FakeCatalog::Replan(const std::string& name, uint32_t index,
                         const std::vector<int32_t>& assigned, const std::vector<int32_t>& leaving,
                         int64_t version) {
  controller::PartitionView plan;
  plan.created = true;
  plan.plan_version = Offset(version);
  for (const int32_t node : assigned) plan.assignment.push_back(KeyOf(node));
  for (const int32_t node : leaving) plan.leaving.push_back(KeyOf(node));
  if (!leaving.empty()) plan.reason = controller::MoveReason::kDrain;
  MutexLock lock(&mutex_);
  const auto view = std::make_shared<controller::TopicView>(*topics_.at(name));
  view->partitions.at(index) = plan;
  topics_[name] = view;
}

void FakeCatalog::Remove(const std::string& name) {
  MutexLock lock(&mutex_);
  topics_.erase(name);
}

void FakeCatalog::ReadSlowly(int lookups) { unread_.store(lookups); }

void FakeCatalog::Await(controller::CatalogGoal goal,
                        std::weak_ptr<const std::function<void()>> done) const {
  ++waits;
  if (follows.load()) position = goal.position.value();
  if (!goal.or_caught_up && Position() < goal.position) return;
  PollerScheduler().RunAfter(std::chrono::milliseconds(1), [done = std::move(done)] {
    if (const auto waiting = done.lock()) (*waiting)();
  });
}

std::shared_ptr<const controller::TopicView> FakeCatalog::FindTopic(const std::string& name) const {
  if (unread_.load() > 0 && name != known) {
    unread_.fetch_sub(1);
    return nullptr;
  }
  MutexLock lock(&mutex_);
  const auto found = topics_.find(name);
  return found == topics_.end() ? nullptr : found->second;
}

std::shared_ptr<const controller::TopicView> FakeCatalog::FindTopic(TopicId id) const {
  MutexLock lock(&mutex_);
  for (const auto& [name, topic] : topics_) {
    if (topic->id == id) return topic;
  }
  return nullptr;
}

std::vector<std::shared_ptr<const controller::TopicView>> FakeCatalog::ListTopics(
    const std::string& after, size_t count) const {
  std::vector<std::shared_ptr<const controller::TopicView>> page;
  MutexLock lock(&mutex_);
  for (auto next = topics_.upper_bound(after); next != topics_.end() && page.size() < count;
       ++next) {
    page.push_back(next->second);
  }
  return page;
}

controller::CatalogCounts FakeCatalog::Counts() const {
  controller::CatalogCounts counts;
  MutexLock lock(&mutex_);
  for (const auto& [name, topic] : topics_) {
    if (topic->internal) continue;
    ++counts.topics;
    counts.partitions += static_cast<uint32_t>(topic->partitions.size());
  }
  return counts;
}

}  // namespace quorum::transport
