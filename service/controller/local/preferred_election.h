// Preferred leader election: brings leaderships back to the first replica of the assignment, after
// its node has started, after a reassignment, and after the replica was deposed.
//
// The preferred leader asks, because only it knows whether all its replicas have caught up. A node
// that took leaderships earlier would serve its clients while its disk is busy with old records.
// It asks for one partition at a time, because each leadership transfer delays the appends of its
// partition.
//
// A pending request ends when this node was seen to lead. So an idle node does nothing, and a
// leader that an operator chooses later stays.
//
// Thread: the controller's thread.

#pragma once

#include <map>
#include <optional>

#include "service/controller/local/replica_poll.h"
#include "service/controller/local/replicas.h"

namespace quorum::controller {

class PreferredLeaderElection : CatalogUser {
 public:
  PreferredLeaderElection(const CatalogUser& user, const SelfRegistration& registration,
                          const NodeReplicas& replicas)
      : CatalogUser(user), registration_(registration), replicas_(replicas) {}

  // The replica was on disk when the process started.
  void NoteOpened(PartitionId id) { pending_[id] = ElectionRequest(); }
  // This node will ask for the leadership if it is the preferred leader of the partition.
  void RequestPreferredElection(PartitionId id);
  // The same after a lost leadership that nobody has asked to transfer. The wait doubles with each
  // such loss, so that a sick machine causes few failovers.
  void NoteDeposed(PartitionId id);
  // A reassignment has given this node a new replica. This node requests no leadership until that
  // replica has caught up.
  void AwaitCopy(PartitionId id);
  // Sends the next transfer request if it is due. Returns the time of the next one, or kNever.
  MonoTime RestorePreferredLeaders();
  // Transfers the leadership to `asker` if this node leads the partition and `asker` is its
  // preferred leader.
  void TransferToPreferred(PartitionId id, const ReplicaKey& asker);

 private:
  struct ElectionRequest {
    MonoTime due;
    int requests = 0;
  };

  bool IsPreferred(PartitionId id, const ReplicaKey& key) const;
  void OnChecked(const shard::PartitionDescription& found);
  void BeginCheck();
  void Request(PartitionId id, const shard::PartitionDescription& found);
  void AskNext();

  const SelfRegistration& registration_;
  const NodeReplicas& replicas_;
  // Partitions that this node may be the preferred leader of, and was not seen to lead.
  std::map<PartitionId, ElectionRequest> pending_;
  PartitionId cursor_;
  // When this node began to check whether its replicas have caught up. Each new replica resets it.
  // Absent without pending requests.
  std::optional<MonoTime> began_;
  // The replicas that were not seen caught up yet.
  ReplicaPoll behind_;
  // The time of the next request. Absent while some replica is behind.
  std::optional<MonoTime> request_at_;
  // The wait after the last loss of leaderships, and its end.
  Duration deposed_wait_ = Duration::zero();
  MonoTime deposed_until_ = MonoTime::min();
};

}  // namespace quorum::controller
