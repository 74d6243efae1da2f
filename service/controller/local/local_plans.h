// Connects the plans (partition assignments) in the cluster metadata with the replicas of this node
// (docs/internals/voters.md).
//
// Each replica is told its plan, and the leader among them changes the voters to match it. Two
// events end a reassignment, and this node looks for both. Its replica leads and has reached the
// plan: the controller of the cluster must hear that. Or its replica has read its own committed
// removal: the data can be deleted. Only replicas that are being reassigned or are no longer
// assigned are polled, so an idle node polls none.
//
// Thread: the controller's thread.

#pragma once

#include <map>
#include <set>
#include <vector>

#include "service/controller/local/preferred_election.h"

namespace quorum::controller {

class LocalPlans : CatalogUser {
 public:
  LocalPlans(const CatalogUser& user, const SelfRegistration& registration, NodeReplicas& replicas,
             PreferredLeaderElection& preferred_election, OwnController& controller)
      : CatalogUser(user),
        registration_(registration),
        replicas_(replicas),
        preferred_election_(preferred_election),
        controller_(controller) {}

  // The record was applied, and may have changed the plans of local replicas.
  void NotePlans(const CatalogRecord& record);
  void OnReplaced() { all_untold_ = true; }
  // The replica of `from` is stranded: it was removed, and hears no leader. If this plan has
  // removed it, the local replica accepts its requests again, so that it can fetch its own removal.
  void Readmit(const ReplicaKey& from, const FinishedPlan& finished);
  // The replica was created or deleted, so it knows no plan.
  void ResetPlan(PartitionId id);
  // Does nothing until the shards (the event-loop threads that run the replicas) know the cluster's
  // format level, the version of its record formats.
  void FollowPlans(bool shards_know_level);

 private:
  // The facts that tell two PlanCalls for one replica apart.
  struct SentPlan {
    Offset version;
    bool moving = false;
    // Replicas whose data directory is permanently lost.
    std::vector<ReplicaKey> unfit;

    bool operator==(const SentPlan&) const = default;
  };

  bool ShouldDeleteReplica(const PartitionPlan& plan) const;
  bool TellPlan(PartitionId id);
  void IntroduceIfStranded(const PartitionPlan& plan, bool hears_leader);
  void OnPlanDescribed(const shard::PartitionDescription& found);
  void SendFinished();

  const SelfRegistration& registration_;
  NodeReplicas& replicas_;
  PreferredLeaderElection& preferred_election_;
  OwnController& controller_;
  // Replicas whose plan may have changed. With `all_untold_`, that holds for every replica.
  std::set<PartitionId> untold_;
  bool all_untold_ = true;
  std::map<PartitionId, SentPlan> told_;
  // Removed replicas that hear no leader: since when, or when they last contacted the other
  // replicas.
  std::map<PartitionId, MonoTime> stranded_since_;
  // Replicas that are being reassigned, or are no longer assigned.
  ReplicaPoll watched_;
  std::vector<FinishedPlan> finished_;
};

}  // namespace quorum::controller
