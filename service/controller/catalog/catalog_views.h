// CatalogViews: a copy of the catalog that other threads can read. Each topic is an immutable
// object behind a shared pointer, and is replaced under a lock when the catalog changes.
//
// Thread: Update on the controller's thread; everything else on any.

#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/access/current_table.h"
#include "base/access/entries.h"
#include "base/ids.h"
#include "base/mutex.h"
#include "service/controller/api/catalog_api.h"
#include "service/controller/catalog/catalog.h"

namespace quorum::controller {

class CatalogViews : public CatalogView {
 public:
  // Contains `__metadata` from the beginning.
  CatalogViews();

  // Update copies the topics `changed` and all nodes from the catalog. SetMetadataReplicas sets the
  // voters of `__metadata`, which are shown until the catalog has a plan for it. SetLive sets the
  // nodes that are alive, or null if this node does not lead `__metadata`.
  void Update(const Catalog& catalog, const std::set<TopicId>& changed);
  void SetMetadataReplicas(const std::vector<ReplicaKey>& voters);
  void SetLive(const std::set<NodeId>* live);
  // See NodeView::hold.
  void SetHolds(std::map<NodeId, std::string> holds);
  void SetRackAtRisk(uint32_t partitions);
  void SetMetadataPolicy(const CleanupPolicy& policy);
  // False also takes the table of the access away. Before true, the caller gives one.
  void SetCaughtUp(bool caught_up);
  void SetAccess(const access::Entries& entries);

  std::shared_ptr<const TopicView> FindTopic(const std::string& name) const override;
  std::shared_ptr<const TopicView> FindTopic(TopicId id) const override;
  std::vector<std::shared_ptr<const TopicView>> ListTopics(const std::string& after,
                                                           size_t count) const override;
  std::vector<NodeView> Nodes() const override;
  CatalogCounts Counts() const override;
  bool CaughtUp() const override { return caught_up_.load(); }
  uint32_t FormatLevel() const override { return format_level_.load(); }
  uint32_t FoundingNumber() const override { return founding_number_.load(); }
  const access::CurrentTable& Access() const override { return access_; }
  Offset Position() const override;
  void Await(CatalogGoal goal, std::weak_ptr<const std::function<void()>> done) const override;

 private:
  struct Waiter {
    CatalogGoal goal;
    std::weak_ptr<const std::function<void()>> done;
  };

  void Copy(const Catalog& catalog, const std::set<TopicId>& changed) ABSL_LOCKS_EXCLUDED(mutex_);
  bool HasReached(const CatalogGoal& goal) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Completes the waiters whose goal is reached, and forgets those that have given up.
  void Wake() const ABSL_LOCKS_EXCLUDED(mutex_);
  void Remove(TopicId id) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Add(std::shared_ptr<const TopicView> view) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void ShowMetadata(PartitionView partition) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // `step` is 1 for a topic that is added, and -1 for one that is removed.
  void CountReplicas(const TopicView& topic, int step) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  struct Replicas {
    int64_t assigned = 0;
    int64_t leaving = 0;
  };

  std::atomic<bool> caught_up_{false};
  std::atomic<uint32_t> format_level_{0};
  std::atomic<uint32_t> founding_number_{0};
  access::CurrentTable access_;
  mutable Mutex mutex_;
  std::map<TopicId, std::shared_ptr<const TopicView>> topics_ ABSL_GUARDED_BY(mutex_);
  std::map<std::string, TopicId> names_ ABSL_GUARDED_BY(mutex_);
  std::map<NodeId, NodeView> nodes_ ABSL_GUARDED_BY(mutex_);
  std::map<NodeId, Replicas> replicas_ ABSL_GUARDED_BY(mutex_);
  std::map<NodeId, std::string> holds_ ABSL_GUARDED_BY(mutex_);
  bool has_metadata_plan_ ABSL_GUARDED_BY(mutex_) = false;
  CleanupPolicy metadata_policy_ ABSL_GUARDED_BY(mutex_);
  CatalogCounts counts_ ABSL_GUARDED_BY(mutex_);
  Offset position_ ABSL_GUARDED_BY(mutex_);
  // Bounded by twice the calls that wait, because Await calls Wake when the list has doubled.
  mutable std::vector<Waiter> waiters_ ABSL_GUARDED_BY(mutex_);
  mutable size_t waiters_after_wake_ ABSL_GUARDED_BY(mutex_) = 0;
};

// Makes the view of one topic.
std::shared_ptr<const TopicView> MakeTopicView(const Catalog& catalog, const Topic& topic);

}  // namespace quorum::controller
