// Creates and deletes the replicas of this node as the catalog, which is the applied metadata log,
// demands (docs/internals/architecture.md, "The metadata log"). A replica that starts with the
// wrong voters could elect a leader without the committed records, and a replica that is deleted
// too early loses data. So there are five rules:
//
//   1. Nothing is done before the catalog was read up to a high watermark that a leader has
//      reported since this process started, or while a snapshot of the catalog is being loaded.
//   2. A replica starts with the partition's first voters only if the assignment names this node
//      and directory, the directory never held the partition, no earlier process has acted on its
//      creation, and the catalog still says "creating". Every other replica starts without voters.
//   3. Data is deleted only after a committed record has deleted the partition, never because
//      another node does not know the partition. Compaction removes that record. So a topic counts
//      as deleted if a complete catalog lacks it and has allocated its id. A replica of a live
//      topic is deleted only after it has read its own committed removal (local_plans.h).
//   4. The votes of a deleted replica are kept in its tombstone, and a later replica of the
//      partition starts with them.
//   5. The tombstones of a deleted topic are dropped. No replica is created before the catalog
//      contains this process's registration, because an older catalog may still have that topic.
//
// Thread: the controller's thread.

#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "base/cluster/election_state.h"
#include "service/controller/local/registration.h"

namespace quorum::controller {

enum class ReplicaLifecycle { kOpening, kOpen, kDeleting };

class NodeReplicas : CatalogUser {
 public:
  NodeReplicas(const CatalogUser& user, const SelfRegistration& registration,
               std::function<void(PartitionId)> on_created_or_deleted)
      : CatalogUser(user),
        registration_(registration),
        on_created_or_deleted_(std::move(on_created_or_deleted)) {}

  // Takes the state that was on disk when the process started (LocalReplicas).
  void Open(const std::vector<PartitionId>& open,
            const std::map<PartitionId, ElectionState>& tombstones, Offset position);
  // Creates this node's replica of `__metadata` if it is missing.
  void OpenMetadataReplica();
  void OnChanged() { act_again_ = true; }
  // Does nothing until the shards (the event-loop threads of the replicas) know the format level.
  void ActOnCatalog(bool shards_know_level);
  // Deletes an open replica, and keeps its tombstone.
  void DeleteReplica(PartitionId id);

  const std::map<PartitionId, ReplicaLifecycle>& all() const { return local_; }
  bool IsOpen(PartitionId id) const;
  // The creation of the replica is delayed, to limit the number of concurrent first elections.
  bool IsHeldBack(PartitionId id) const { return held_back_.count(id) > 0; }
  // A replica is being created or deleted.
  bool busy() const { return acts_in_flight_ > 0; }

 private:
  std::vector<ReplicaKey> Others(const PartitionPlan& plan) const;
  VoterSet InitialVoters(const PartitionPlan& plan) const;
  bool IsFirstCreation(const PartitionPlan& plan) const;
  void FinishAct();
  void CreateReplica(const PartitionPlan& plan, std::optional<size_t> place);
  void Introduce();
  std::map<TopicId, size_t> CountElecting();
  bool AdmitToElect(const PartitionPlan& plan, size_t* electing);
  void CreateAssigned();
  void DeleteRemoved(const Catalog& catalog);
  void ForgetDeleted();
  void NotePosition();

  const SelfRegistration& registration_;
  const std::function<void(PartitionId)> on_created_or_deleted_;
  std::map<PartitionId, ReplicaLifecycle> local_;
  std::map<PartitionId, ElectionState> tombstones_;
  // The catalog position that was stored when this process started. Only partitions that were
  // created at or above it can be new to this directory.
  Offset stored_position_;
  // The catalog position up to which replicas were created and deleted, and the last such position
  // that was stored.
  Offset acted_position_;
  Offset noted_position_;
  size_t acts_in_flight_ = 0;
  bool act_again_ = true;
  // New replicas in their first election, each with a timeout, and the replicas whose creation
  // waits for them. The waiting ones are checked again at `release_at_`.
  std::map<PartitionId, MonoTime> electing_;
  std::set<PartitionId> held_back_;
  MonoTime release_at_;
  // Replicas from the disk that have not been told yet which nodes they may ask for their leader.
  std::set<PartitionId> to_introduce_;
};

}  // namespace quorum::controller
