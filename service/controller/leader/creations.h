// Marks partitions as created, on the leader of `__metadata`.
//
// A partition is "creating" in the cluster metadata until its first voter set is committed in the
// partition's own log. If this node has a replica of the partition, the controller asks that
// replica. But the replica may be quarantined (out of service after data damage) or cut off from
// its leader, so the controller asks the other replicas too. They get a Fetch that acknowledges
// nothing (shard::AsNode). A leader that answers with a high watermark above the beginning of the
// log has committed its first batch, and that batch holds the voters. The same holds for a leader
// whose log start has advanced since.
//
// Thread: the controller's thread.

#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "service/controller/local/replicas.h"

namespace quorum::controller {

// The state of a partition that is "creating".
struct CreationWatch {
  // The log start at the creation.
  OffsetAndEpoch origin;
  Epoch epoch;
  std::optional<ReplicaKey> leader;
  // Counts the requests, so that the replicas are asked round-robin.
  size_t next = 0;
  // This node's own replica was asked last, so another one is asked next.
  bool asked_here = false;
  bool asking = false;
  bool committed = false;
};

class Creations : CatalogUser {
 public:
  Creations(const CatalogUser& user, const NodeReplicas& replicas)
      : CatalogUser(user), replicas_(replicas) {}

  // Nothing is marked while another change of the catalog (the applied metadata log) is in flight,
  // which `changing` says.
  void WatchCreations(bool changing);
  void OnLeadEnded();
  MonoTime next_check() const { return check_creations_at_; }

 private:
  using FetchTarget = std::pair<ReplicaKey, Lane>;

  void NoteCommitted(PartitionId id, Offset end);
  void FinishAsking(PartitionId id);
  void AskOwnReplica(PartitionId id);
  void Learn(const shard::FetchAnswerEntry& entry);
  void Ask(const FetchTarget& question, const std::vector<shard::FetchEntry>& entries);
  std::vector<PartitionId> NextAsked();
  void AskAll();
  void Refresh();
  void Mark();

  const NodeReplicas& replicas_;
  std::map<PartitionId, CreationWatch> creations_;
  // The catalog position for which `creations_` was updated last.
  std::optional<Offset> creations_listed_at_;
  // The partition that was checked last.
  PartitionId creation_asked_;
  MonoTime check_creations_at_;
  bool marking_ = false;
};

}  // namespace quorum::controller
