// Fakes of the objects that the transport uses: shards that give the answers of the test, a catalog
// with a few topics, and a controller that keeps the requests that it gets.
//
// Thread: any.

#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/cluster/known_address.h"
#include "base/ids.h"
#include "base/mutex.h"
#include "base/overloaded.h"
#include "base/time.h"
#include "service/controller/api/catalog_api.h"
#include "service/shard/api/shard_api.h"

namespace quorum::transport {

// Lets a test wait for an event on another thread, for 30 s at most.
class Latch {
 public:
  void Set() {
    MutexLock lock(&mutex_);
    set_ = true;
    changed_.NotifyAll();
  }
  // Returns false if the event did not happen in time.
  [[nodiscard]] bool Wait() {
    MutexLock lock(&mutex_);
    while (!set_) {
      if (!changed_.WaitFor(&mutex_, std::chrono::seconds(30)) && !set_) return false;
    }
    return true;
  }

 private:
  Mutex mutex_;
  CondVar changed_;
  bool set_ ABSL_GUARDED_BY(mutex_) = false;
};

// One shard for all lanes and partitions. It answers on the thread that posts.
class FakeShards : public shard::ShardDirectory, public shard::ShardApi {
 public:
  using OnRequest = std::function<void(shard::LaneRequest, shard::PeerReply)>;
  using OnCall = std::function<void(shard::ShardCall)>;

  // Must be set before the first call. Without them, the fake refuses calls like a full mailbox.
  OnRequest on_request;
  OnCall on_call;
  // The fake itself answers ReadIndex on `__metadata`, so that the catalog counts as current.
  bool confirms_catalog = false;

  shard::ShardApi& ForPartition(PartitionId /*partition*/) override { return *this; }
  shard::ShardApi& ForLane(Lane /*lane*/) override { return *this; }

  bool Post(shard::LaneRequest request, shard::PeerReply reply) override {
    if (!on_request) return false;
    on_request(std::move(request), std::move(reply));
    return true;
  }
  bool Post(shard::ShardCall call) override {
    const auto* describe = std::get_if<shard::DescribeCall>(&call);
    if (confirms_catalog && describe != nullptr && describe->partition == kMetadataPartition) {
      shard::PartitionDescription metadata;
      metadata.high_watermark = Offset(0);
      describe->done(metadata);
      return true;
    }
    if (!on_call) return false;
    on_call(std::move(call));
    return true;
  }
};

class FakeCatalog : public controller::CatalogView {
 public:
  // Adds a topic. All its partitions are assigned to `nodes` (see KeyOf).
  void Add(uint64_t id, const std::string& name, uint32_t partitions,
           const std::vector<int32_t>& nodes, const CleanupPolicy& policy = {});
  void Remove(const std::string& name);
  // Gives one partition a new plan. It is moving if some nodes are leaving.
  void Replan(const std::string& name, uint32_t index, const std::vector<int32_t>& assigned,
              const std::vector<int32_t>& leaving, int64_t version);
  // Makes this the catalog of a node that has just started: the next `lookups` lookups by name find
  // nothing. After them the whole catalog has been read.
  void ReadSlowly(int lookups);

  std::shared_ptr<const controller::TopicView> FindTopic(const std::string& name) const override;
  std::shared_ptr<const controller::TopicView> FindTopic(TopicId id) const override;
  std::vector<std::shared_ptr<const controller::TopicView>> ListTopics(const std::string& after,
                                                                       size_t count) const override;
  Offset Position() const override { return Offset(position.load()); }
  // A catalog that is read slowly gets a record each millisecond. Any other one stays where it is,
  // or jumps to the goal if it `follows`.
  void Await(controller::CatalogGoal goal,
             std::weak_ptr<const std::function<void()>> done) const override;
  std::vector<controller::NodeView> Nodes() const override { return nodes; }
  controller::CatalogCounts Counts() const override;
  bool CaughtUp() const override { return unread_.load() == 0; }
  uint32_t FormatLevel() const override { return format_level; }
  uint32_t FoundingNumber() const override { return 0; }
  const access::CurrentTable& Access() const override { return access; }

  access::CurrentTable access;
  std::vector<controller::NodeView> nodes;
  std::atomic<uint32_t> format_level{7};
  // The name of a topic that ReadSlowly does not hide.
  std::string known;
  mutable std::atomic<int64_t> position{0};
  std::atomic<bool> follows{false};
  // The number of calls of Await.
  mutable std::atomic<int> waits{0};

 private:
  mutable Mutex mutex_;
  using Topics = std::map<std::string, std::shared_ptr<const controller::TopicView>>;
  Topics topics_ ABSL_GUARDED_BY(mutex_);
  // The number of lookups by name that will still find nothing.
  mutable std::atomic<int> unread_{0};
};

class FakeController : public controller::ControllerApi {
 public:
  // The answer to every call.
  controller::ControllerResult result;
  // Runs before each answer to a client, if set.
  std::function<void()> before_answer;
  std::vector<controller::TopicCreation> creations;
  std::vector<controller::TopicRemoval> removals;
  std::vector<controller::TopicAlteration> alterations;
  std::vector<controller::ClusterUpgrade> upgrades;
  std::vector<controller::NodeRequest> node_requests;
  std::vector<controller::QuorumAlteration> plans;
  std::vector<controller::DrainRequest> drains;
  std::vector<controller::RemovalRequest> node_removals;
  std::vector<controller::AccessAlteration> access_changes;
  std::vector<controller::NodeReport> reports;

  void ServeClient(controller::ClientRequest request, controller::ControllerDone done) override {
    controller::ControllerResult answer = result;
    std::visit(
        Overloaded{
            [&](const controller::TopicCreation& asked) { creations.push_back(asked); },
            [&](const controller::TopicRemoval& asked) { removals.push_back(asked); },
            [&](const controller::TopicAlteration& asked) { alterations.push_back(asked); },
            [&](const controller::ClusterUpgrade& asked) { upgrades.push_back(asked); },
            [&](const controller::QuorumAlteration& asked) { plans.push_back(asked); },
            [&](const controller::DrainRequest& asked) { drains.push_back(asked); },
            [&](const controller::RemovalRequest& asked) { node_removals.push_back(asked); },
            [&](const controller::AccessAlteration& asked) { access_changes.push_back(asked); },
            // Each allocation gets a new block of ids.
            [&](const controller::ProducerIdAllocation& asked) {
              answer.first_producer_id = next_producer_id.fetch_add(int64_t{asked.count});
              ++allocations;
            },
        },
        request);
    if (before_answer) before_answer();
    done(answer);
  }
  void ServeNode(controller::NodeRequest request, controller::ControllerDone done) override {
    node_requests.push_back(std::move(request));
    done(result);
  }
  void TakeReport(controller::NodeReport report) override { reports.push_back(std::move(report)); }
  std::atomic<int64_t> next_producer_id{0};
  std::atomic<int> allocations{0};
};

// A clock that does not move.
class FixedClock : public Clock {
 public:
  MonoTime Now() const override { return MonoTime(std::chrono::seconds(1'000)); }
  int64_t WallTimeMs() const override { return 1'700'000'000'000; }
};

// Returns the key of a node. Its directory id has the same number as the node.
ReplicaKey KeyOf(int32_t node);
// Returns the address of process `incarnation` of a node.
KnownAddress At(int32_t node, const std::string& address, uint64_t incarnation = 1);

}  // namespace quorum::transport
