// SimNode: one node of the simulated cluster. Its shards, controller and frontend are those of the
// product, connected in the same way as in service/server. Everything around them is simulated: the
// clock, the disk, the network, and the threads.
//
// The product runs each shard, and the controller, in rounds on a thread of its own. Here each of
// them is a Loop, whose rounds are events of the one queue. A round takes some simulated time, so
// that a busy shard falls behind as a real one does.
//
//   sim_node.cc             starts, ends and rounds of the process
//   sim_node_machine.cc     disk and network, and the calls of the oracles
//   sim_node_controller.cc  the controller, its registration, and observers
//
// Thread: the simulator's only one.

#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/cluster/election_state.h"
#include "base/cluster/voter_set.h"
#include "base/ids.h"
#include "base/prng.h"
#include "service/controller/api/controller_link.h"
#include "service/controller/node_controller.h"
#include "service/rpc/address_book.h"
#include "service/rpc/leader_hints.h"
#include "service/rpc/peer_liveness.h"
#include "service/shard/api/peer_transport.h"
#include "service/shard/api/shard_api.h"
#include "service/shard/api/shard_config.h"
#include "service/shard/shard.h"
#include "storage/api/log_writer.h"
#include "tests/sim/disk/memory_disk.h"
#include "tests/sim/world/sim_clock.h"
#include "tests/sim/world/sim_frontend.h"
#include "tests/sim/world/sim_images.h"
#include "tests/sim/world/sim_network.h"
#include "tests/sim/world/sim_silence.h"
#include "tests/sim/world/world.h"

namespace quorum::sim {

// How many answers may wait for the disk on one shard (ShardConfig::gated_max). Messages that the
// replicas send on their own come in addition.
inline constexpr size_t kGatedMax = 100;

class SimNode : public NetworkHost,
                private shard::PeerTransport,
                private shard::ShardDirectory,
                private shard::ShardObserver,
                private storage::LogWriter,
                private controller::ControllerLink {
 public:
  // The disk is blank, so call Format next.
  SimNode(World* world, NodeId id, int shards, Prng prng);
  ~SimNode() override;

  NodeId id() const { return id_; }
  const ReplicaKey& key() const { return key_; }
  bool up() const { return !slots_.empty(); }
  uint64_t life() const { return life_; }
  SimClock& clock() { return clock_; }
  storage::MemoryDisk& disk() { return disk_; }
  const storage::MemoryDisk& disk() const { return disk_; }
  SimImages& images() { return images_; }
  // The number of rounds that its shards have run, and its controller.
  uint64_t rounds() const { return rounds_; }
  uint64_t controller_rounds() const { return controller_rounds_; }
  // The number of reads that its scrubs have made.
  uint64_t scrub_reads() const { return scrub_reads_; }

  // --- the process ---

  // Formats the disk as `quorumd format` does. With the first voters of `__metadata` the node
  // founds a cluster; without them it joins one.
  void Format(const std::optional<VoterSet>& founding_voters);
  // True until the first Format. Such a node does not start.
  bool vacant() const { return !disk_.formatted(); }
  // Formats a vacant node to join with this directory id, and starts it.
  void Occupy(const DirectoryId& directory);
  // Starts the process with the data on its disk.
  void Start();
  // Ends the process at once. A power cut also loses everything that was not synced; after a plain
  // crash, such writes may survive in the page cache.
  void Crash(bool power_cut);
  // Ends the process after it has handed over its leaderships, but at the latest after `limit`. All
  // writes are synced then. Calls `stopped` afterwards, unless the process crashes before.
  void ShutDown(Duration limit, std::function<void()> stopped);
  // Crashes the process shortly after its next write was submitted.
  void CrashInWrite(bool power_cut, std::function<void()> crashed);
  // Stops all threads of the process for a while.
  void Pause(Duration length);
  bool paused() const { return paused_until_ > world_.queue.now(); }
  // Stops only the thread of the controller, for `length` or until WakeController.
  void StallController(Duration length);
  void WakeController();
  bool controller_stalled() const { return stalled_until_ > world_.queue.now(); }
  // Formats the disk again under another directory id, so that the node joins as a new one. The
  // process must not run.
  void Wipe();
  // A data directory that was taken out of its machine. It has forgotten nothing.
  struct SpareDisk {
    ReplicaKey key;
    storage::MemoryDisk::Directory directory;
    SimImages::Marks images;
  };
  // Returns a copy of the disk, which the caller must wipe or replace next. PlugIn replaces it. The
  // process must not run.
  SpareDisk Unplug();
  void PlugIn(SpareDisk disk);
  // Deletes all replicas, but keeps the records of the node itself. The directory has then
  // forgotten its votes, and no other node can notice it.
  void Forget();
  // Makes the directory forget something that other nodes can notice: FoundAgain formats it under
  // its old id, and Restore goes back to an older image. `starts` processes then start and end
  // before they send a message, so that the number of the next start is higher.
  void FoundAgain(const std::optional<VoterSet>& founding_voters, uint64_t starts);
  void Restore(storage::MemoryDisk::Directory image, uint64_t starts);
  // True after FoundAgain or Restore, until Wipe. The oracles ignore such a node, because the other
  // nodes must ignore it as well.
  bool forgetful() const { return forgetful_; }
  // Hides the node from the oracles until Wipe, for a script that has checks of its own.
  void HideFromOracles() { forgetful_ = true; }
  // Sets the function that runs when the process ends because it was refused.
  void Supervise(std::function<void()> ended) { ended_ = std::move(ended); }

  // Sets the function that runs inside of a round when a start has changed, or, without a change
  // and a partition, when a piece of a download has come.
  using OnProgress = std::function<void(PartitionId, std::optional<shard::StartChange>)>;
  void WatchStarts(OnProgress on_progress) { on_progress_ = std::move(on_progress); }
  // Sets the function that runs inside of a round, before any message of that round leaves, when a
  // leader has appended a voter set or has resigned.
  using OnLeaderStep = std::function<void(PartitionId, const raft::TraceEvent&)>;
  void WatchLeaders(OnLeaderStep on_step) { on_leader_step_ = std::move(on_step); }
  // Adds a function that sees each call that the frontend posts to a shard. It may wrap `done`.
  void WatchCalls(std::function<void(shard::ShardCall&)> watch) {
    call_watchers_.push_back(std::move(watch));
  }
  // Sets the function that sees each step of a coordinator of Lead.
  void WatchCoordinators(frontend::LeadObserver on_step) { on_lead_step_ = std::move(on_step); }
  // Gives the next process the newest program. Returns false if the node has it already.
  bool UpdateProgram() { return std::exchange(old_program_, false); }

  // Gives the node another address, at which its next process listens. The process must not run.
  void Move();

  // --- the machine ---

  void SetClockRate(int64_t rate_ppm);
  void SetDiskStuck(bool stuck);
  // Lengthens every sync by `extra`, until it is set to zero again.
  void SlowDisk(Duration extra) { disk_extra_ = extra; }
  // Sets the free space of the disk, where other programs write, too. Without a value there is
  // plenty.
  void SetDiskFree(std::optional<uint64_t> bytes);
  // Below so much free space the node takes no more records. Half of it must be enough for the
  // records that are already on their way to the node at that moment.
  uint64_t disk_free_min() const;
  // Ends all faults of the machine.
  void Heal();

  // --- calls to the process ---

  shard::ShardApi* ShardOf(Lane lane) override;
  controller::ControllerApi* ControllerOf(const ReplicaKey& key) override;
  std::optional<ReplicaKey> Introduction() const override;
  AddressBook* Addresses() override { return up() ? addresses_.get() : nullptr; }
  // Delivers a forged message. Nobody waits for its answer.
  void Receive(const shard::PeerIdentity& from, const ReplicaKey& to, PartitionId partition,
               shard::LaneRequestBody body);
  // The identity with which this process signs its messages. The process must run.
  shard::PeerIdentity Identity() const;
  const Clock& HostClock() const override { return clock_; }
  std::function<void(const shard::LaneResponse&)> Watch(const shard::LaneRequest& request) override;
  void ProveCatalog(Duration timeout, std::function<void(std::optional<Offset>)> done) override;
  // The process must run.
  SimFrontend& Frontend();
  // Null while the process does not run.
  controller::NodeController* controller() { return controller_.get(); }
  // Returns false if the process does not run, or if the mailbox of the shard is full. Clients also
  // reach no replica that has missed a recovery, because nothing is promised of its answers.
  bool Post(PartitionId partition, shard::ShardCall call);
  // The replica of the partition; null if this process has none.
  const raft::Replica* Find(PartitionId partition) const;
  const LogStart* FindStart(PartitionId partition) const;
  // The partitions of which this process has a replica.
  std::vector<PartitionId> Partitions() const;

  // The catalog cannot name observers yet. So the simulator opens and closes them itself.
  void OpenObserver(PartitionId partition, const std::vector<ReplicaKey>& peers);
  void CloseObserver(PartitionId partition);
  // Closes the observers of deleted partitions. The controller does not know them.
  void CloseOrphans();

  size_t waiter_count() const;
  size_t unsynced_bytes() const;
  // Checks every replica, and that at most about `waiters_max` calls wait for an answer.
  void CheckAll(size_t waiters_max);

 private:
  // A shard or the controller: something that runs in rounds on a thread of its own.
  struct Loop {
    bool scheduled = false;
    WorldTime run_at;
    uint64_t generation = 0;
    WorldTime busy_until = WorldTime::zero();
  };

  ProcessId process() const { return ProcessId{key_, life_}; }
  size_t SlotOf(Lane lane) const { return lane.value() % shard_count_; }
  size_t SlotOf(PartitionId partition) const;
  shard::ShardConfig MakeConfig(const storage::RecoveredStore& store);
  void OpenAddresses(const storage::RecoveredStore& store);
  bool HasMissedRecovery(PartitionId partition) const;
  void OpenShards(const storage::RecoveredStore& store);
  // Makes the frontend of this process, unless it has one.
  // Cancels the calls to and from this process.
  void CancelCalls(bool power_cut);
  // Ends the process. `outcome` says which of its open writes survive on the disk.
  void End(const storage::CrashOutcome& outcome, bool power_cut);
  // Starts and ends the process so many times, as a supervisor does with a process that is refused.
  void StartInVain(uint64_t starts);
  // Loops 0 to shard_count_ - 1 are shards, the last one is the controller.
  void ScheduleRun(size_t loop, WorldTime at);
  void RunLoop(size_t loop);
  MonoTime RunShard(size_t slot);
  void RunAllSoon();

  // --- sim_node_controller.cc ---
  void OpenController(const storage::RecoveredStore& store);
  void ConfigureMoves(controller::ControllerConfig* config) const;
  MonoTime RunController();
  void PostUntilTaken(PartitionId partition, const shard::ShardCall& call);
  void LookForLeader();
  shard::ShardApi& ForPartition(PartitionId partition) override;
  shard::ShardApi& ForLane(Lane lane) override;
  void AskController(
      const ReplicaKey& leader, const controller::NodeRequest& request, Duration timeout,
      std::function<void(std::optional<controller::ControllerResult>)> done) override;
  void ConfirmCatalog(const ReplicaKey& leader, Duration timeout,
                      std::function<void(std::optional<Offset>)> done) override;
  void Report(const ReplicaKey& to, const controller::NodeReport& report,
              Duration timeout) override;
  void OnNode(const controller::NodeView& node) override;
  void OnRetired(const ReplicaKey& key) override { addresses_->Retire(key); }
  void OnCatalogFailure(const std::string& reason) override;
  void OnRegistrationRefused(const std::string& reason) override;
  void OnFenced(const std::string& reason, bool for_good) override;

  // --- sim_node_machine.cc ---
  void Housekeep();

  // Does the same as DiskSpaceMonitor in service/server.
  void WatchDisk();
  void CheckCredit(Lane lane);
  void CheckThroughput(const ReplicaKey& peer);
  void CheckSignsOfLife(const shard::PeerIdentity& follower, const shard::LaneResponse& response);
  void CountRecords(const storage::WriteSet& set);
  bool MayFetchWithoutRoom(PartitionId partition, uint64_t bytes);
  Duration DrawDiskTime();
  void ScheduleSync();
  void ScheduleReads();

  void Send(shard::LaneRequest request, Duration timeout, shard::PeerDone done) override;
  void DialBack(const ReplicaKey& voter, Duration timeout, std::function<void(bool)> done) override;
  void Submit(storage::WriteSet set, std::function<void()> on_durable) override;
  void OnTrace(PartitionId partition, const raft::TraceEvent& event) override;
  void OnSuspicion(NodeId node, bool begins) override { liveness_->NoteSuspicion(node, begins); }
  void OnQuarantine(PartitionId partition, const std::string& reason) override;
  void OnMessageLeaves(PartitionId partition) override;
  void OnVoteLeaves(PartitionId partition, Epoch epoch, const ReplicaKey& candidate) override;
  void OnStart(PartitionId partition, shard::StartChange change, const LogStart& start) override;
  void OnHistoryLost(PartitionId partition, shard::HistoryLoss cause) override;
  void OnFolded(PartitionId partition, const ImageId& image) override;
  void OnDownloaded(size_t bytes) override;
  void OnAlarm(PartitionId partition, shard::Alarm alarm, const std::string& text) override;
  void OnScrubbed(size_t, Duration) override { ++scrub_reads_; }

  // Null until a call arrives. Destroyed last, because completions hold its handlers.
  std::unique_ptr<SimFrontend> frontend_;
  World& world_;
  const NodeId id_;
  const size_t shard_count_;
  bool forgetful_ = false;
  std::function<void()> ended_;
  Prng prng_;
  SimClock clock_;
  storage::MemoryDisk disk_;
  ReplicaKey key_;
  SimImages images_{&world_, &key_, &disk_};
  OnProgress on_progress_;
  OnLeaderStep on_leader_step_;
  frontend::LeadObserver on_lead_step_;
  // The program supports only the format level `old_level` of the options.
  bool old_program_ = world_.options.snapshots.begins_old;
  std::string address_;
  int moves_ = 0;
  std::unique_ptr<AddressBook> addresses_;
  std::optional<PeerLiveness> liveness_;
  std::optional<LeaderHints> hints_;
  std::vector<std::function<void(shard::ShardCall&)>> call_watchers_;
  // Rises with each start and each end of a process. An event that was scheduled for an earlier
  // process recognises by it that it is too late.
  uint64_t life_ = 0;
  std::shared_ptr<KnownStarts> starts_;
  std::optional<PeerPulse> pulse_;
  std::optional<SimSilence> silence_;
  std::optional<PeerWindows> windows_;
  // The bytes of records and snapshots that the links have carried to this process.
  std::map<ReplicaKey, uint64_t> carried_from_;
  std::vector<std::unique_ptr<shard::Shard>> slots_;
  std::unique_ptr<controller::NodeController> controller_;
  std::vector<Loop> loops_;
  bool leads_catalog_ = false;
  // This process has begun with a catalog that a recovery has left behind.
  bool has_old_catalog_ = false;
  std::set<PartitionId> observed_;
  WorldTime paused_until_ = WorldTime::zero();
  WorldTime stalled_until_ = WorldTime::zero();
  bool sync_scheduled_ = false;
  // The disk no longer has slow or partial syncs.
  bool healed_ = false;
  Duration disk_extra_ = Duration::zero();
  std::optional<uint64_t> disk_free_;
  // The bytes of fetched records that did not fit into `disk_free_`.
  uint64_t fetched_without_room_ = 0;
  shard::DiskRoom disk_room_ = shard::DiskRoom::kPlenty;
  // Whether every shard knows the value of disk_room_.
  bool disk_room_told_ = true;
  // The extra time of each sync; zero if the disk is not worn.
  const Duration worn_extra_;
  std::function<void()> after_next_submit_;
  size_t shards_shutting_down_ = 0;
  uint64_t rounds_ = 0;
  uint64_t controller_rounds_ = 0;
  uint64_t scrub_reads_ = 0;
};

// The leader in `hint`, if it is one of so many nodes. With a planted bug, it can be a forged one.
inline std::optional<NodeId> HintedNode(const shard::LeaderHint& hint, size_t node_count) {
  if (!hint.leader.has_value()) return std::nullopt;
  if (static_cast<size_t>(hint.leader->id.value() - 1) >= node_count) return std::nullopt;
  return hint.leader->id;
}

}  // namespace quorum::sim
