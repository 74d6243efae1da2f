// VoterMovers: the operator who changes where the replicas are. It grows, shrinks and moves the
// assignments of partitions, also that of `__metadata`; it replaces and cancels running plans, and
// brings replicas back to nodes that have deleted them. It also drains and removes nodes. A removed
// node is refused, wiped, and joins again as a new one (Faults::StartAgain).
//
// The operator does not wait until a move has ended, and does not repeat a failed command. An
// answer must be true of the committed catalog. The VoterOracle checks the moves themselves.
//
// Thread: the simulator's only one.

#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <vector>

#include "base/ids.h"
#include "base/prng.h"
#include "base/time.h"
#include "service/controller/api/catalog_api.h"
#include "tests/sim/clients/open_calls.h"
#include "tests/sim/faults/faults.h"
#include "tests/sim/world/sim_node.h"
#include "tests/sim/world/world.h"

namespace quorum::sim {

class VoterMovers {
 public:
  VoterMovers(World* world, const std::vector<std::unique_ptr<SimNode>>* nodes,
              const Faults* faults, Prng prng)
      : world_(*world), nodes_(*nodes), faults_(*faults), prng_(prng), calls_(world) {}

  void Start();
  // Stops giving commands by itself.
  void Stop() { stopped_ = true; }
  // The catalog has begun to create the partition. Sometimes tries to move it at once.
  void OnCreating(PartitionId partition);
  // Gives a random partition of a topic one replica more, or one less.
  void ChangeOneVoter();
  // Adds a voter to a partition with an even number of voters, and keeps a linearizable question
  // open at its leader meanwhile. The majority stays the same in such a change, so the new voter
  // can complete a proof. Returns false if no partition can grow like that.
  bool AddVoterDuringQuestions();

  // The number of calls that wait for an answer.
  size_t pending() const { return calls_.size(); }

 private:
  using Keys = std::vector<ReplicaKey>;

  // One entry of a command, and the facts that its answer must agree with.
  struct Goal {
    controller::PlanChange change;
    Keys target;
    // When the command was sent.
    bool moving = false;
    bool cancels = false;
  };

  void Tick();
  // Usually the node that believes to be the controller. Its process may not run.
  SimNode& ChooseController();
  MonoTime DrawDeadline(SimNode& node);
  PartitionId DrawPartition();
  // The registered directories of the nodes that are not in `keys`, in random order.
  Keys DrawOthers(const Keys& keys);
  // Adds a replica to `goal->target`, or removes one.
  void Grow(Goal* goal);
  void Shrink(Goal* goal);
  Goal BeginGoal(PartitionId partition) const;
  Goal DrawGoal(PartitionId partition);
  // Leaves out the goals that would cost a partition its majority.
  void Alter(std::vector<Goal> goals);
  void OnAltered(const std::vector<Goal>& goals, const controller::ControllerResult& result);
  void CheckPlan(const Goal& goal, const controller::AlteredPlan& plan);
  // Asks the leader again and again, until its number of voters is odd, but at most `times` times.
  void AskWhileEven(PartitionId partition, int times);
  void DrainOrRemove();
  void Drain(NodeId node, controller::DrainRequest::Kind kind);
  void Remove(NodeId node, bool lost);
  // Whether the catalog assigns nothing to the node, and no committed voter set names it.
  bool IsEmpty(NodeId node) const;

  World& world_;
  const std::vector<std::unique_ptr<SimNode>>& nodes_;
  const Faults& faults_;
  Prng prng_;
  OpenCalls calls_;
  bool stopped_ = false;
};

}  // namespace quorum::sim
