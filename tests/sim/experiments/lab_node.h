// LabNode: one node of an experiment, with the product's shard and controller. Unlike SimNode, it
// has the default limits of quorumd and time-outs of its own, and no oracle follows its steps. So a
// hundred of them fit into one process. A round takes no time.
//
// Thread: the simulator's only one.

#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/cluster/voter_set.h"
#include "base/ids.h"
#include "base/prng.h"
#include "service/controller/api/controller_link.h"
#include "service/controller/node_controller.h"
#include "service/raft/config.h"
#include "service/shard/shard.h"
#include "tests/sim/disk/memory_disk.h"
#include "tests/sim/experiments/tcp_network.h"
#include "tests/sim/world/event_queue.h"
#include "tests/sim/world/sim_clock.h"

namespace quorum::sim {

class LabNode;

// The parts that all nodes of an experiment share.
struct LabWorld {
  EventQueue& queue;
  TcpNetwork& network;
  // Node 1 comes first.
  const std::vector<std::unique_ptr<LabNode>>& nodes;
  std::function<void(NodeId, PartitionId, const raft::TraceEvent&)> on_trace;
  // The nodes are spread over so many racks; zero for none.
  uint32_t racks = 0;
};

class LabNode : private shard::PeerTransport,
                private shard::ShardDirectory,
                private shard::ShardObserver,
                private controller::ControllerLink {
 public:
  LabNode(LabWorld* world, NodeId id, const raft::Config& timeouts, Prng prng);
  ~LabNode() override;

  const ReplicaKey& key() const { return key_; }
  // Null while the process does not run.
  shard::Shard* shard() { return shard_.get(); }
  controller::NodeController* controller() { return controller_.get(); }

  // With voters the node founds the cluster, and without them it joins.
  void Format(const std::optional<VoterSet>& founders);
  void Start();
  // Hands over all leaderships, and then ends the process.
  void Stop();
  void LosePower() { End(/*silent=*/true); }
  // No thread runs for so long.
  void Pause(Duration length);
  // No sync ends for so long.
  void StallDisk(Duration length);

  // The bytes of `__metadata` that the node has sent or received since the last call.
  uint64_t TakeCatalogBytes();

 private:
  enum Loop { kShard, kController };

  void OpenShard(const storage::RecoveredStore& store);
  void OpenController(const storage::RecoveredStore& store);
  void End(bool silent);
  // Runs `action` at `when`, unless the process has ended.
  void InThisLife(WorldTime when, std::function<void()> action);
  void Wake(Loop loop, WorldTime at);
  void ScheduleSync();
  void KeepHouse();
  void LookForLeader();
  LabNode& NodeOf(const ReplicaKey& key) const;

  void Send(shard::LaneRequest request, Duration timeout, shard::PeerDone done) override;
  void DialBack(const ReplicaKey& voter, Duration timeout, std::function<void(bool)> done) override;
  shard::ShardApi& ForPartition(PartitionId) override { return *shard_; }
  shard::ShardApi& ForLane(Lane) override { return *shard_; }
  void OnTrace(PartitionId partition, const raft::TraceEvent& event) override;
  void OnQuarantine(PartitionId partition, const std::string& reason) override;
  void AskController(
      const ReplicaKey& leader, const controller::NodeRequest& request, Duration timeout,
      std::function<void(std::optional<controller::ControllerResult>)> done) override;
  void ConfirmCatalog(const ReplicaKey& leader, Duration timeout,
                      std::function<void(std::optional<Offset>)> done) override;
  void Report(const ReplicaKey& to, const controller::NodeReport& report,
              Duration timeout) override;
  void OnNode(const controller::NodeView&) override {}
  void OnRegistrationRefused(const std::string& reason) override;
  void OnCatalogFailure(const std::string& reason) override;
  void OnFenced(const std::string& reason, bool for_good) override;

  LabWorld& world_;
  const raft::Config timeouts_;
  Prng prng_;
  const ReplicaKey key_;
  SimClock clock_;
  storage::MemoryDisk disk_;
  // Rises with each end of a process.
  uint64_t life_ = 0;
  std::shared_ptr<KnownStarts> starts_;
  std::optional<PeerPulse> pulse_;
  std::optional<SilenceDetector> silence_;
  std::optional<PeerWindows> windows_;
  std::unique_ptr<controller::NodeController> controller_;
  std::unique_ptr<shard::Shard> shard_;
  // The next round of each loop.
  std::array<WorldTime, 2> run_at_ = {};
  WorldTime paused_until_ = WorldTime::zero();
  WorldTime disk_stalled_until_ = WorldTime::zero();
  bool syncing_ = false;
  uint64_t catalog_bytes_ = 0;
};

}  // namespace quorum::sim
