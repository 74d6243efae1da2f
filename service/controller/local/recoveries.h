// A node's part in a recovery from a lost majority (docs/internals/voters.md).
//
// A recovery is applied to stopped nodes, so the catalog (the applied metadata log) knows nothing
// of it. Each node therefore compares its directory with the catalog, and reports what the catalog
// lacks: recovered partitions, lost directories, and the topics and reassignments that a recovered
// catalog has forgotten. In the other direction it tells its replicas of the recoveries that the
// catalog knows, because an old voter may never meet the new leader.
//
// Thread: the controller's thread.

#pragma once

#include <map>
#include <optional>
#include <vector>

#include "service/base/generation.h"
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
  // The voters of this node's replicas that the catalog has forgotten.
  std::map<PartitionId, std::vector<ReplicaKey>> voters_;
  // The last RecoveryCall of each open replica.
  std::map<PartitionId, Epoch> told_;
  // The catalog position at which nothing was left to report or to tell.
  std::optional<Offset> settled_at_;
  bool reporting_ = false;
  MonoTime look_at_;
};

}  // namespace quorum::controller
