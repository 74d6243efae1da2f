// MiniCluster: nodes with real shards, real controllers and simulated disks, on one thread and over
// a network without faults. Time moves only in RunFor and RunUntil, by one millisecond at a time.
// Every disk write and every message takes one millisecond. Tests with faults are in tests/sim.

#pragma once

#include <chrono>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/ids.h"
#include "base/time.h"
#include "service/controller/catalog/catalog.h"
#include "service/controller/node_controller.h"
#include "service/shard/shard.h"
#include "service/shard/shared/peer_windows.h"
#include "tests/sim/disk/memory_disk.h"

namespace quorum::controller {

class ManualClock : public Clock {
 public:
  MonoTime Now() const override { return now_; }
  int64_t WallTimeMs() const override {
    return 1'700'000'000'000 + now_.time_since_epoch().count() / 1'000'000;
  }
  void Advance(Duration by) { now_ += by; }

 private:
  MonoTime now_{std::chrono::seconds(1)};
};

class MiniCluster;

// One node; the process on it can be stopped and started again.
class MiniNode : public shard::PeerTransport, public shard::ShardDirectory, public ControllerLink {
 public:
  MiniNode(MiniCluster* cluster, NodeId id, DirectoryId directory);

  void Format(const std::optional<VoterSet>& initial_voters);
  void Start();
  void Stop();
  bool up() const { return controller_ != nullptr; }
  // See ControllerSeams.
  bool loads_keys = false;
  // Replaces the disk by a blank one with the directory id `directory`, formatted to join.
  void Wipe(DirectoryId directory);
  // Until the process stops, its controller cannot decode any record of the catalog that it reads
  // from now on.
  void GarbleCatalog();

  // Sees each call of the controller to the shard, and may change it. False: the mailbox is full.
  std::function<bool(shard::ShardCall&)> on_call;
  // The same for each answer of another shard, which cannot be refused.
  std::function<void(shard::LaneResponse&)> on_answer;
  // Sees each report of this node's controller. False: the report is lost.
  std::function<bool(const NodeReport&)> on_report;
  // No request of this node arrives, and none reaches it.
  bool isolated = false;
  // From now on, no leader's permission for a refill arrives, so quarantines last.
  void PreventRefills();

  const ReplicaKey& key() const { return key_; }
  NodeController& controller() { return *controller_; }
  const raft::Replica* Find(PartitionId partition) const;
  const LogStart* FindStart(PartitionId partition) const { return shard_->FindStart(partition); }
  // The tombstones that the last start has found on the disk.
  size_t found_tombstones() const { return found_tombstones_; }
  bool HasReplica(PartitionId partition) const { return Find(partition) != nullptr; }
  const std::string& fenced() const { return fenced_; }
  // The catalog has refused its directory permanently.
  bool refused() const { return refused_; }
  const std::string& failure() const { return failure_; }
  const std::vector<std::string>& refusals() const { return refusals_; }
  storage::MemoryDisk& disk() { return disk_; }
  // The starts of other directories that this process knows. It must run.
  KnownStarts& starts() { return *starts_; }

  void RunOnce();

  // The interfaces that the shard and the controller call.
  void Send(shard::LaneRequest request, Duration timeout, shard::PeerDone done) override;
  void DialBack(const ReplicaKey& voter, Duration timeout, std::function<void(bool)> done) override;
  shard::ShardApi& ForPartition(PartitionId) override { return *watched_shard_; }
  shard::ShardApi& ForLane(Lane) override { return *watched_shard_; }
  void AskController(const ReplicaKey& leader, const NodeRequest& request, Duration timeout,
                     std::function<void(std::optional<ControllerResult>)> done) override;
  void ConfirmCatalog(const ReplicaKey& leader, Duration timeout,
                      std::function<void(std::optional<Offset>)> done) override;
  void Report(const ReplicaKey& to, const NodeReport& report, Duration timeout) override;
  void OnNode(const NodeView& node) override;
  void OnRegistrationRefused(const std::string& reason) override { refusals_.push_back(reason); }
  void OnCatalogFailure(const std::string& reason) override { failure_ = reason; }
  void OnFenced(const std::string& reason, bool for_good) override {
    fenced_ = reason;
    refused_ = for_good;
  }

  shard::ShardApi* shard() { return shard_.get(); }

 private:
  // Null if a request to the node would be lost.
  MiniNode* Reach(NodeId id);

  MiniCluster& cluster_;
  ReplicaKey key_;
  storage::MemoryDisk disk_;
  std::shared_ptr<KnownStarts> starts_;
  PeerPulse pulse_;
  PeerWindows windows_;
  shard::ShardObserver observer_;
  std::unique_ptr<shard::Shard> shard_;
  std::unique_ptr<shard::ShardApi> watched_shard_;
  bool garbled_ = false;
  size_t found_tombstones_ = 0;
  std::unique_ptr<NodeController> controller_;
  // Raised when the process stops, so that answers to an earlier process are dropped.
  uint64_t life_ = 0;
  std::string fenced_;
  bool refused_ = false;
  std::string failure_;
  std::vector<std::string> refusals_;
};

class MiniCluster {
 public:
  // Nodes 1..voters found the cluster, the next `observers` join it.
  MiniCluster(int voters, int observers,
              std::function<void(ControllerConfig*)> first_configure = nullptr,
              uint32_t level = kFormatLevelMax);

  // What `format` writes into the directories of the founders.
  const uint32_t founding_level;

  // Changes the settings of each process that starts.
  std::function<void(ControllerConfig*)> configure;

  // The setting of ControllerConfig for nodes that start from now on.
  size_t creations_asked_max = 1'000;
  // The same for ShardConfig::compresses_batches.
  bool compresses = false;

  // Starts a node that joins the cluster.
  MiniNode& Join(int id);
  MiniNode& node(int id) { return *nodes_.at(NodeId(id)); }
  ManualClock& clock() { return clock_; }
  std::vector<MiniNode*> Up();
  // The node that leads `__metadata` and is ready, or null.
  MiniNode* Controller();

  void RunFor(Duration time);
  // False when `condition` does not hold within `limit`.
  bool RunUntil(const std::function<bool()>& condition, Duration limit = std::chrono::seconds(30));

  // Makes any call of the controller and waits for its answer.
  template <typename Request>
  ControllerResult Ask(Request request) {
    std::optional<ControllerResult> answer;
    CHECK(RunUntil([&] { return Controller() != nullptr; }));
    request.deadline = clock_.Now() + std::chrono::seconds(10);
    Controller()->controller().ServeClient(request,
                                           [&](ControllerResult got) { answer = std::move(got); });
    CHECK(RunUntil([&] { return answer.has_value(); }));
    return *answer;
  }
  // Asks the controller and waits for its answer.
  ControllerResult Create(const std::string& name, uint32_t partitions,
                          std::optional<uint32_t> replicas);
  ControllerResult Delete(const std::string& name, std::optional<TopicId> id = std::nullopt);
  ControllerResult AllocateProducerIds(uint32_t count);
  // True once every node that is up has registered.
  bool AllRegistered();
  shard::AppendResult Append(MiniNode& leader, PartitionId partition, const std::string& value);
  // The node whose replica leads and is ready; null when none does.
  MiniNode* LeaderOf(PartitionId partition);

  // Delivers `work` in the next millisecond.
  void Post(std::function<void()> work) { network_.push_back(std::move(work)); }
  MiniNode* Find(NodeId id);

 private:
  ManualClock clock_;
  std::deque<std::function<void()>> network_;
  std::map<NodeId, std::unique_ptr<MiniNode>> nodes_;
};

// The registration that the process `broker` in the catalog would send, from another address.
BrokerRegistration RegistrationOf(MiniCluster& cluster, const Broker& broker);
// Asks the controller, and waits for its answer.
ControllerResult Register(MiniCluster& cluster, const NodeRequest& request);

}  // namespace quorum::controller
