// A node's part in a recovery from a lost majority (docs/internals/voters.md).
//
// An operator applies a recovery offline, to stopped nodes, so the catalog (the applied metadata
// log) knows nothing of it. Each node therefore compares its data directory with the catalog, and
// reports what the catalog lacks: recovered partitions, lost directories, and the topics and
// reassignments that were lost when `__metadata` itself was recovered from an older copy. In the
// other direction it tells its replicas of the recoveries that the catalog knows, because an old
// voter may never hear from the new leader.
//
// Thread: the controller's thread.

#pragma once

#include <map>
#include <optional>
#include <vector>

#include "base/generation.h"
#include "service/controller/local/replicas.h"

namespace quorum::controller {

class RecoveryReports : CatalogUser {
 public:
  RecoveryReports(const CatalogUser& user, SelfRegistration& registration,
                  const NodeReplicas& replicas)
      : CatalogUser(user), registration_(registration), replicas_(replicas) {}

  void Open(const RecoveryReport& applied) { applied_ = applied; }
  void OnRewound() { settled_at_.reset(); }
  void ReportRecoveries();

 private:
  bool AddForgotten(RecoveryReport* report);
  bool MakeReport(RecoveryReport* report);
  bool TellReplicas();
  void Send(RecoveryReport report);

  SelfRegistration& registration_;
  const NodeReplicas& replicas_;
  // The recoveries that were applied to this directory.
  RecoveryReport applied_;
  // The voters of each local replica whose partition or assignment the catalog has lost.
  std::map<PartitionId, std::vector<ReplicaKey>> voters_;
  // The recovery epoch that was last sent to each open replica (RecoveryCall).
  std::map<PartitionId, Epoch> told_;
  // The catalog position at which nothing was left to report or to tell.
  std::optional<Offset> settled_at_;
  bool reporting_ = false;
  MonoTime look_at_;
};

}  // namespace quorum::controller
