// Faults: makes things go wrong during a run: processes crash, machines lose power, links are cut,
// disks are slow, full, damaged or wiped, and clocks are wrong. The seed switches some kinds of
// faults on and gives each a mean time between two faults. The random generator draws when a fault
// begins and how long it lasts.
//
// Damage (a wiped disk, a flipped bit, a wrong fold) is limited, because no replicated log survives
// every loss. A fault destroys a replica only if fewer than half of the voters of each set in use,
// and of the assignment, are destroyed then. A lost disk no longer counts once its replicas are
// replaced, so a run may lose one disk after the other.
//
// But the catalog may place a new partition on disks that are already lost, and a leader may remove
// a voter that is only cut off before it has noticed a loss. Such a partition never works again,
// and its topic has to be deleted (Topics::Settle). If that happens to `__metadata`, the run ends.
// Only fault_recovery.cc destroys a majority on purpose, and then recovers from it.
//
//   faults.cc           faults that happen at random
//   fault_scripts.cc    sequences of faults that random faults would hardly ever produce
//   fault_snapshots.cc  faults around images, installations and refills
//   fault_rows.cc       damage of single rows, in each column family
//   fault_voters.cc     faults around changes of the voters, and replaced disks that come back
//   fault_recovery.cc   lost majorities, and the operator who recovers from them
//   forgotten_lives.cc  data directories that have forgotten something, but keep their id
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

#include "base/cluster/process_start.h"
#include "base/ids.h"
#include "base/prng.h"
#include "base/recovery/recovery_plan.h"
#include "tests/sim/clients/producers.h"
#include "tests/sim/clients/topics.h"
#include "tests/sim/clients/workload.h"
#include "tests/sim/disk/memory_disk.h"
#include "tests/sim/world/sim_node.h"
#include "tests/sim/world/world.h"

namespace quorum::sim {

class Faults {
 public:
  Faults(World* world, std::vector<std::unique_ptr<SimNode>>* nodes, Workload* workload,
         Topics* topics, Producers* producers, Prng prng);

  void Start();
  // Ends all faults, except permanent damage. Afterwards every node runs and every link works.
  void Heal();
  // For use after Heal. In half of the runs, cuts one node off from the others for `length`.
  void DisturbOnce(Duration length);
  // The catalog has created a partition. May delay the birth of one replica.
  void OnPartition(const PartitionFact& fact);
  // The catalog has just committed a new plan. May keep it from one voter, and let that one lead
  // after the first step.
  void OnPlan(PartitionId partition);
  // Whether the partition has lost too many voters to work, or a recovery has lost the deletion of
  // its topic. Unless `counts_corrupt_logs` is false, a voter is lost until its log is rebuilt.
  bool IsLost(PartitionId partition, bool counts_corrupt_logs = true) const;
  // The same for any partition of the topic.
  bool IsLost(TopicId topic, bool counts_corrupt_logs = true) const;
  // Whether a partition is lost only until its corrupt logs are rebuilt.
  bool AwaitsRebuild() const;
  // Stops counting the replicas whose corrupt logs were rebuilt as destroyed.
  void NoteRebuilds();
  // Whether a fault has destroyed or damaged this replica, or the catalog has retired it.
  bool IsDestroyed(PartitionId partition, const ReplicaKey& key) const;
  // Whether fewer than half of the voters are destroyed, if `also` is destroyed in addition.
  bool Survives(PartitionId partition, const std::vector<ReplicaKey>& voters,
                const std::optional<ReplicaKey>& also = std::nullopt) const;
  // For use after Heal. Kills the next leader that adds or removes a voter, at a moment when only
  // some replicas have the new set. The node stays down until EndKill.
  void KillInNextChange() { kills_ = true; }
  bool has_killed() const { return killed_ != nullptr; }
  void EndKill();
  // Sets the function that runs when a recovery plan was applied, before any node starts again.
  void WatchRecoveries(std::function<void(const RecoveryPlan&)> on_recovered) {
    on_recovered_ = std::move(on_recovered);
  }
  // True from the choice of a majority to destroy until the recovery. Heal must wait meanwhile.
  bool awaits_recovery() const { return awaits_recovery_; }

 private:
  using Links = std::vector<std::pair<NodeId, NodeId>>;
  using Images = std::map<NodeId, storage::MemoryDisk::Directory>;

  void Schedule(FaultKind kind);
  void Inject(FaultKind kind);
  Duration DrawLength();
  SimNode& RandomNode() { return *nodes_[prng_.Below(nodes_.size())]; }
  void After(Duration delay, std::function<void()> action);

  void Crash(SimNode& node, bool power_cut);
  void AfterCrash(SimNode& node);
  void RestartLater(SimNode& node);
  // Starts the node again, as a supervisor does. If the cluster has permanently refused its
  // directory, wipes the directory first, as an administrator does.
  void StartAgain(SimNode& node);
  void PowerCutAll();
  void CutForAWhile(const Links& links);
  void CutOneLink(bool both_ways);
  void Isolate();
  void Split();
  void Swizzle();
  void StickDisk(SimNode& node);
  void FillDisks();
  void ChangeClock(SimNode& node);
  void Resign();
  void ShutDown(SimNode& node);
  // Flips a bit of the log. False if there is none, or if the partition would not survive it.
  bool Damage(SimNode& node, PartitionId partition);
  // Flips a bit in the log of each voter but `spared`, and restarts them. They may heal without a
  // leader, and must keep their promises then. Nobody waits for that: the topic counts as lost.
  void DamageMajority(const SimNode& spared, PartitionId partition);
  void Wipe(SimNode& node);
  // Wipes the disk, whether or not its partitions survive that.
  void LoseDisk(SimNode& node);
  void MoveObserver();
  // Whether the partition survives the loss of this replica.
  bool MayDestroy(PartitionId partition, const ReplicaKey& key) const;
  // Whether every partition survives the loss of the node's disk.
  bool MayDestroyAll(const SimNode& node) const;
  // Whether the cluster survives damage of the node's replica. MarkDamaged notes such damage.
  bool MayDamage(const SimNode& node, PartitionId partition) const;
  void MarkDamaged(const SimNode& node, PartitionId partition);
  void MarkDestroyed(PartitionId partition, const ReplicaKey& key);
  void MarkDestroyed(const SimNode& node);
  PartitionId RandomPartition();
  void OnStopped(const SimNode& node);

  // --- fault_scripts.cc ---

  SimNode& NodeOf(const ReplicaKey& key);
  void StopFor(SimNode& node, Duration length);
  // Leaves only blank replicas of a partition running: replicas that are born late, and replicas
  // whose disk was wiped. They must not elect a leader.
  void EmptyVoters();
  bool EmptyVoters(PartitionId partition, const PartitionFact& fact);
  // Whether the catalog keeps a majority without these nodes.
  bool CatalogSurvives(const std::vector<SimNode*>& stopped, const std::vector<SimNode*>& wiped);
  // Wakes the controllers of the late nodes once the wiped nodes have joined the cluster again.
  void WakeAfter(const std::vector<SimNode*>& late, const std::vector<SimNode*>& wiped, int tries);
  // Lets voters that have forgotten their logs elect a leader that lacks committed records. The
  // other voters must not truncate these records.
  void ForgetfulDisks();
  // Cuts a leader off until its voters have elected another one. Half of the time its process
  // sleeps meanwhile.
  void Depose();
  // Sends a node a false message about the leader or the epoch of a partition. It comes from a node
  // that does not exist, or is meant for another node.
  void Forge();
  // Restarts a node under another address.
  void Move(SimNode& node);

  // --- fault_snapshots.cc ---

  // The kinds that Inject leaves out.
  void InjectOther(FaultKind kind, SimNode& node);
  // Cuts all links of a node. Returns a function that mends them before `length` is over.
  std::function<void()> CutOff(const SimNode& node, Duration length);
  SimNode* LeaderOf(PartitionId partition);
  // Restarts the node with the newest program, unless it has that already.
  void UpdateProgram(SimNode& node);
  // Keeps a node away until the others have trimmed what it lacks.
  void KeepAway(SimNode& node);
  void DamageImage(SimNode& node);
  void SkewFolds(SimNode& node);
  // Sets a wall clock a year ahead or back for a while.
  void SetWrongClock(SimNode& node);
  void LimitRoom(SimNode& node);
  // Lets one voter fall behind, and refills another one on an operator's demand. Then cuts off the
  // leader. The refilled replica must not help the first one to an election.
  void RaceRefill();
  void DemandRefill(SimNode& node, PartitionId partition, int tries);
  // See SimNode::WatchStarts.
  void OnProgress(SimNode& node, PartitionId partition, std::optional<shard::StartChange> change);
  void DisturbDownload(SimNode& node);

  // --- fault_rows.cc ---

  // Stops the node, flips a bit in a random row of a random column family, and starts the node.
  void DamageAnyRow(SimNode& node);
  void DamageNodeRow(SimNode& node, storage::ColumnFamily family, const std::string& key);
  // The node must be stopped. Returns true if it runs again, with the replica in quarantine.
  bool DamageRow(SimNode& node, PartitionId partition, storage::ColumnFamily family,
                 const std::string& key);
  // In a partition that has grown from two voters to three, lets one of the first two fall behind.
  // Then damages the row that names the third voter at the other one, cuts off the third, and
  // demands a refill. The damaged replica must not take the voter that is behind as its source.
  void HideThirdVoter();
  void HideThirdVoter(SimNode& node, PartitionId partition, const ReplicaKey& behind,
                      const std::function<void()>& mend, WorldTime until);

  // --- fault_voters.cc ---
  // See SimNode::WatchLeaders.
  void OnLeaderStep(SimNode& leader, PartitionId partition, const raft::TraceEvent& event);
  // Ends the run if the voters that are skewed could adopt their wrong fold.
  void WatchSkew(PartitionId partition, const VoterSet& voters);
  // The time in which a new record may reach a voter's disk, and the answer come back.
  Duration DrawTurn();
  // Cuts the links between the leader and some of its voters, always including `changed`. Returns
  // the function that mends them.
  std::function<void()> HideChange(const SimNode& leader, PartitionId partition, NodeId changed);
  void DisturbChange(SimNode& leader, PartitionId partition, const ReplicaKey& changed);
  void DisturbHandOver(SimNode& leader, PartitionId partition);
  void Kill(SimNode& leader, PartitionId partition, const ReplicaKey& changed);
  void CrashSoon(SimNode& node, Duration delay);
  // Starts a node on the disk that it had before a wipe, once the catalog has retired that.
  void BringBackOldDisk();
  // Starts its node on that disk for a while. False if that is not possible now.
  bool BringBack(const SimNode::SpareDisk& spare);
  // Exchanges the disk of the node with its spare one, and starts the node.
  void SwapDisks(SimNode& node);

  // --- fault_recovery.cc ---

  void LoseMajority();
  // Stops all nodes, and gives each a disk that can be inspected. Returns those that have one.
  std::vector<SimNode*> StopAll();
  void Recover();
  // The plan must name each partition that has no majority left, and of which it was shown a log.
  void CheckComplete(const RecoveryPlan& plan);
  void RefillSuperseded();
  // Whether only lost disks have had the records with which a recovered partition was restored.
  bool HasLostBackup(PartitionId partition) const;
  // As IsDestroyed, but a corrupt log does not count.
  bool IsBeyondRebuild(PartitionId partition, const ReplicaKey& key) const;
  // Whether the old voters of a recovered `__metadata` would have a majority with this disk.
  bool WouldReviveCatalog(const SimNode::SpareDisk& spare) const;

  // --- forgotten_lives.cc ---

  // Lets one voter fall behind. Then makes so many others forget their logs and votes that they
  // could elect it, and cuts off those that hold all committed records. Nobody may be elected
  // before these return.
  void ForgetLives();
  void ForgetLives(const std::vector<ReplicaKey>& voters, const Images& images);
  // Lets one voter fall behind, and sets the disk of another one back to that time. Once a third
  // voter has refused that disk, leaves the first two alone. They must not elect a leader, however
  // long they wait and however often they restart.
  void SetDiskBack();
  void AwaitRefusal(SimNode& node, SimNode& behind, int tries);
  // Wipes the disk that was set back, and connects the voter that is behind again.
  void EndSetBack(SimNode& node, const Links& cut);
  // Whether `behind` could lead a partition of `node`, or the catalog, without any vote.
  bool LeadsWithoutVotes(const SimNode& behind, const SimNode& node) const;
  // Whether every other node has stored enough to refuse the start `next` of this node's directory.
  // `unaware` need not, and may be null.
  bool IsRefusedByAll(const SimNode& node, const StartChain& next, const SimNode* unaware) const;
  // Whether the loss of this node's memory could bring a deleted partition, or an old voter set,
  // back.
  bool WouldRevive(const SimNode& node);
  // Restores the directory from `image`. If it is null, founds the directory again. Returns false
  // if the cluster would not survive that. The caller must keep `unaware` from counting the node.
  bool ForgetLife(SimNode& node, const storage::MemoryDisk::Directory* image,
                  const SimNode* unaware = nullptr);
  Links AllLinksOf(NodeId node) const;

  World& world_;
  std::vector<std::unique_ptr<SimNode>>& nodes_;
  Workload& workload_;
  Topics& topics_;
  Producers& producers_;
  Prng prng_;
  bool healed_ = false;
  // Replicas with a flipped bit, until they are rebuilt.
  std::set<std::pair<PartitionId, ReplicaKey>> corrupt_logs_;
  // Replicas with a damaged image or a wrong fold, and those with a wrong fold.
  std::set<std::pair<PartitionId, ReplicaKey>> destroyed_;
  std::set<std::pair<PartitionId, NodeId>> skewed_;
  // Only for ForgetLives. With a generator of its own, it does not change the other faults of a
  // seed.
  Prng forgotten_prng_;
  // Directories that were wiped.
  std::set<ReplicaKey> lost_;
  // How many milliseconds SetWrongClock has added to the clock of each node.
  std::map<SimNode*, int64_t> wrong_clocks_;
  // For each partition of RaceRefill: brings back the voter that has fallen behind.
  std::map<PartitionId, std::function<void()>> races_;
  // Faults cause downloads, so OnProgress must pause between its own faults.
  WorldTime undisturbed_until_ = WorldTime::zero();

  // HideThirdVoter pauses, so that the partition can heal.
  WorldTime voters_unhidden_until_ = WorldTime::zero();
  // True from SetDiskBack to EndSetBack.
  bool sets_disk_back_ = false;

  // Only for fault_voters.cc.
  Prng voter_prng_;
  WorldTime changes_undisturbed_until_ = WorldTime::zero();
  // The disk that each node had before its last wipe. The nodes of `swapped_` run on that disk, and
  // their new one is here instead.
  std::map<NodeId, SimNode::SpareDisk> spare_disks_;
  std::set<NodeId> swapped_;
  // See KillInNextChange.
  bool kills_ = false;
  SimNode* killed_ = nullptr;

  // Only for fault_recovery.cc.
  std::function<void(const RecoveryPlan&)> on_recovered_;
  bool awaits_recovery_ = false;
  bool refills_superseded_ = false;
};

}  // namespace quorum::sim
