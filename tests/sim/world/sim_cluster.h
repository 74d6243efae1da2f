// SimCluster: one run of the simulator. The seed decides everything in it: how many nodes there
// are, what clients and administrators ask for, and which faults happen. All nodes run on one
// thread with a simulated clock, disk and network, so a run can be repeated exactly.
//
// A run has two phases. In the first one, clients and administrators work under faults, and the
// oracles check after every round that nothing wrong happens. In the second one (liveness.cc),
// everything is healed, and the cluster must recover within a limit.
//
// Thread: the simulator's only one.

#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <ostream>
#include <string>
#include <utility>
#include <vector>

#include "base/prng.h"
#include "tests/sim/clients/applicants.h"
#include "tests/sim/clients/consumers.h"
#include "tests/sim/clients/getters.h"
#include "tests/sim/clients/growers.h"
#include "tests/sim/clients/key_users.h"
#include "tests/sim/clients/lead_workload.h"
#include "tests/sim/clients/lock_holders.h"
#include "tests/sim/clients/producers.h"
#include "tests/sim/clients/start_movers.h"
#include "tests/sim/clients/tables.h"
#include "tests/sim/clients/tailers.h"
#include "tests/sim/clients/topics.h"
#include "tests/sim/clients/voter_movers.h"
#include "tests/sim/clients/workload.h"
#include "tests/sim/faults/faults.h"
#include "tests/sim/oracles/oracle_voters.h"
#include "tests/sim/world/sim_node.h"
#include "tests/sim/world/sim_options.h"
#include "tests/sim/world/world.h"

namespace quorum::sim {

class SimCluster {
 public:
  // Prints each line of the trace to `trace`, unless it is null.
  SimCluster(const SimOptions& options, Statistics* statistics, std::ostream* trace);
  ~SimCluster();

  // Runs to the end, or to the first failure.
  void Run();

  bool failed() const { return failure_.failed(); }
  const std::string& failure() const { return failure_.text(); }
  // The hash of everything that has happened in the run.
  uint64_t hash() const { return tracer_.hash(); }
  void PrintTail(std::ostream& out) const { tracer_.PrintTail(out); }

  // For a script that takes the place of Run (lost_majority.h).
  World& world() { return world_; }
  SimNode& node(int id) { return *nodes_.at(static_cast<size_t>(id - 1)); }
  // Formats and starts all nodes. Some of them found the cluster, and the others join it.
  void Found();
  void RunFor(Duration length);

 private:
  const raft::Replica* FindReplica(NodeId node, PartitionId partition) const;
  void MakeNodes();
  // Waits without faults until the first topics exist, or until a limit.
  void StartCalmly();
  void CheckEverythingSometimes();
  // Gives a new partition observers on some of the nodes that have no voter of it.
  void AddObservers(PartitionId partition, const PartitionFact& fact);
  // Tells the oracles and the clients which records the recovery has given up.
  void OnRecovered(const RecoveryPlan& plan);

  // --- liveness.cc ---
  void CheckLiveness();
  void DeleteLostTopics(Duration limit);
  void AwaitConsumers(Duration limit);
  void AwaitExpiries(Duration limit);
  // Runs until `missing` returns an empty text. If that takes longer than `limit`, reports the
  // text.
  void RunUntil(Duration limit, const char* what, const std::function<std::string()>& missing);
  void NoteTargets();
  void ProbeSometimes();
  Duration TransferTime() const;
  // The leader that has committed a record of its own epoch, in the highest such epoch; null if
  // there is none.
  const raft::Replica* LeaderOf(PartitionId partition) const;
  // Empty if every partition has a leader that has committed up to its target.
  std::string WhatLeadersMiss() const;
  // Empty if every replica shows all records of its leader, and every call is answered.
  std::string WhatMembersMiss() const;
  // Empty if every node that must have a replica of the partition shows all its records.
  std::string WhatReplicasMiss(PartitionId partition, const PartitionFact& fact) const;
  // Empty if the leader has no reason left to move the start.
  std::string WhatStartMisses(PartitionId partition) const;
  // Empty if the replica is sound, and has the adopted start with its image and no other one.
  std::string WhatStartMisses(PartitionId partition, SimNode& node) const;
  bool ClocksWereWrong() const;
  // Empty if every topic exists or is deleted as its administrator wants, every node has read the
  // catalog, and no node holds anything of a deleted partition.
  std::string WhatCatalogMisses() const;
  std::string WhatNodeMisses(SimNode& node) const;
  std::string WhatIsLeft(SimNode& node) const;
  // The waits that the product has on purpose before a start is final.
  Duration UpkeepTime() const;
  void CheckIdle();
  bool HasTrimmed() const { return world_.statistics.Get(Counter::kTrims) > trims_before_; }
  // Makes a run trim a prefix that has not done so by itself.
  void ForceTrim();
  void CheckBusy(size_t node, int64_t rounds, int64_t controller_rounds, Duration length);

  // --- liveness_voters.cc ---
  // Empty if the committed voters equal the assignment, and nothing more will move (I29).
  std::string WhatPlanMisses(PartitionId partition, const PartitionFact& fact) const;
  // Whether the controller must take the replica of this node away.
  bool MustDrain(NodeId node, const PartitionFact& fact) const;
  // Waits until no replica or leader has been moved for `quiet`, and all replicas are up to date.
  void AwaitLastMove(Duration quiet);
  // Kills a leader in the middle of a change, and expects elections while it is down (I25).
  void CheckElectionsAfterKill();
  // Adds a voter while linearizable questions wait at the leader (C-184).
  void CheckProofsInChange();
  // Whether each voter set in use has a majority of replicas that can vote and campaign.
  bool CanElect(PartitionId partition) const;
  // Empty if no replica differs from `before` in its epoch, vote, leader, voters or watermark.
  using Standings = std::map<std::pair<PartitionId, NodeId>, std::string>;
  Standings TakeStandings() const;
  std::string WhatHasChanged(const Standings& before, std::optional<PartitionId> except) const;
  // Disturbs one partition of an idle cluster, and tells each node of strangers (I16, I17).
  void CheckIsolation();
  void SendStrangeVotes(SimNode& to, const SimNode& from, PartitionId disturbed);

  const SimOptions options_;
  EventQueue queue_;
  Failure failure_;
  Tracer tracer_;
  Oracle oracle_;
  SessionOracle sessions_;
  ClientOracle clients_;
  ProducerOracle producer_oracle_;
  CatalogOracle catalog_;
  SnapshotOracle snapshots_;
  VoterOracle voters_;
  Prng prng_;
  SimNetwork network_;
  SimCalls calls_;
  World world_;
  std::vector<std::unique_ptr<SimNode>> nodes_;
  std::unique_ptr<Workload> workload_;
  std::unique_ptr<Topics> topics_;
  std::unique_ptr<Producers> producers_;
  std::unique_ptr<Faults> faults_;
  std::unique_ptr<Tables> tables_;
  std::unique_ptr<StartMovers> movers_;
  std::unique_ptr<VoterMovers> operator_;
  std::unique_ptr<Applicants> applicants_;
  // Null in a seed without growth.
  std::unique_ptr<Growers> growers_;
  // Null in a seed without tails.
  std::unique_ptr<Tailers> tailers_;
  std::unique_ptr<Getters> getters_;
  // Null in a seed without members.
  std::unique_ptr<LeadWorkload> lead_workload_;
  // Null in a seed without users of KeyService.
  std::unique_ptr<KeyUsers> key_users_;
  // Null in a seed without clients of Consume and Lock.
  std::unique_ptr<Consumers> consumers_;
  std::unique_ptr<LockHolders> holders_;
  // The offset that each partition must commit up to. It is one above the end of the longest log
  // when everything was healed, so that only a partition that takes new appends can reach it.
  std::map<PartitionId, Offset> targets_;
  bool probing_ = false;
  // A topic was deleted although a majority of each partition kept its disks.
  bool deleted_unrebuilt_ = false;
  // The statistics also hold the trims of earlier seeds.
  const uint64_t trims_before_ = world_.statistics.Get(Counter::kTrims);
};

}  // namespace quorum::sim
