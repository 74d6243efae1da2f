// Validates a change of the catalog (the applied metadata log), and produces its records. The
// catalog must hold all earlier changes, and the list of live nodes must be fresh
// (leader/leader.h). Below, a directory is a node's data directory, a plan is a partition's replica
// assignment, and the format level is the cluster's version of the record formats, like Kafka's
// metadata.version.
//
// Thread: pure functions.

#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/cluster/voter_set.h"
#include "base/format_level.h"
#include "base/log/record_codec.h"
#include "service/controller/api/controller_config.h"
#include "service/controller/catalog/catalog.h"
#include "service/controller/catalog/catalog_records.h"
#include "service/controller/catalog/catalog_views.h"

namespace quorum::controller {

// Replaces deletion records of format level 0 by tombstones, so that a compaction can remove them.
struct DeletionSweep {};

// The first change of a new catalog, or the part of it that an earlier controller did not know
// (bootstrap.cc).
struct ClusterBootstrap {};

// Raises a cluster of an earlier release to the lowest format level of this one.
struct LevelRaise {};

// The next step that the catalog needs after a recovery from a lost majority (recovery_changes.cc).
struct CatalogRepair {};

// The controller's automatic changes: new assignments, and the end of reassignments that were
// reported as done.
struct Rearrangement {};
struct ReassignmentCompletion {};

using ChangeRequest =
    std::variant<TopicCreation, TopicRemoval, NodeRequest, ProducerIdAllocation, TopicAlteration,
                 ClusterUpgrade, DeletionSweep, CatalogRepair, QuorumAlteration, DrainRequest,
                 RemovalRequest, Rearrangement, ReassignmentCompletion, ClusterBootstrap,
                 AccessAlteration, LevelRaise>;

// The liveness of the nodes, as the controller sees it.
struct NodeLiveness {
  // How long a registered directory had not been heard from when `live` was computed. This counts
  // from the start of this leadership at the earliest, because a new controller has heard nobody
  // yet.
  Duration SilenceOf(const ReplicaKey& key) const {
    const auto heard = heard_at.find(key);
    return heard == heard_at.end() ? Duration::zero() : live_at - heard->second;
  }

  std::set<NodeId> live;
  // The nodes whose replica of the catalog is degraded (soundness.h). New replicas avoid them.
  std::set<NodeId> weak;
  // Those of them that are low on disk space. They are the last choice, because appends need a
  // majority with free space, while the other faults often end within seconds.
  std::set<NodeId> full;
  // The voters of `__metadata` when `live` was made.
  VoterSet metadata_voters;
  // When `live` was made, and when each registered directory had been heard last by then. A
  // directory counts as heard when this leadership first finds it in the catalog.
  MonoTime live_at;
  std::map<ReplicaKey, MonoTime> heard_at;
};

// Everything that a decision may depend on.
struct Facts {
  const Catalog& catalog;
  const ControllerConfig& config;
  const KnownStarts& starts;
  const NodeLiveness& nodes;
  // False while this leadership is so young that a live node may not have been heard yet.
  bool liveness_known = false;
  int64_t wall_time_ms = 0;
  Epoch lead_epoch;
  // The format level with which this node bootstraps a new catalog, and that of its directory.
  uint32_t founding_level = 0;
  uint32_t stored_level = 0;
};

// The decision about a change: the records to write, or a refusal. A refused node registration may
// write a record too.
struct Judgement {
  ControllerResult result;
  std::vector<RecordFields> records;
  TopicId topic;

  void Write(const CatalogRecord& record) { records.push_back(EncodeCatalogRecord(record)); }
};

inline Judgement Refuse(ControllerError error, std::string message = "") {
  Judgement judgement;
  judgement.result.error = error;
  judgement.result.message = std::move(message);
  return judgement;
}

inline Judgement RefuseField(std::string field, std::string why) {
  Judgement judgement = Refuse(ControllerError::kInvalidRequest, std::move(why));
  judgement.result.field = std::move(field);
  return judgement;
}

// --- bootstrap.cc ---
// True while a new catalog must make no other change than a ClusterBootstrap.
bool AwaitsBootstrap(const Facts& facts);
Judgement Judge(const Facts& facts, const ClusterBootstrap& birth);

// --- topic_changes.cc ---
// Present while the creation must wait for the first nodes: its answer if it waits in vain.
std::optional<Judgement> HoldForFounders(const Facts& facts, const TopicCreation& creation);
Judgement Judge(const Facts& facts, const TopicCreation& creation);
Judgement Judge(const Facts& facts, const TopicAlteration& alteration);
Judgement Judge(const Facts& facts, const TopicRemoval& removal);
Judgement Judge(const Facts& facts, const DeletionSweep& sweep);

// --- access_changes.cc ---
Judgement Judge(const Facts& facts, const AccessAlteration& alteration);
// True if this node has initial administrators that the catalog still accepts. The second function
// encodes their records.
bool NeedsInitialAdmins(const Facts& facts);
std::vector<RecordFields> EncodeFirstAdmins(const Facts& facts);
// The refusal of a topic that would exceed a partition quota; absent for any other.
std::optional<Judgement> RefuseAboveQuota(const Facts& facts, const TopicCreation& creation);

// --- directories.cc ---

// The refusal of a retired (permanently fenced) directory; absent for any other.
std::optional<Judgement> RefuseRetired(const Facts& facts, const DirectoryId& id);
// The refusal of a directory id that belongs to another node id; absent for any other.
std::optional<Judgement> RefuseForeignDirectory(const Facts& facts, const ReplicaKey& key);
// Decides whether the directory of `key` may have its node id. If it replaces another directory,
// the records retire that one.
Judgement JudgeSuccession(const Facts& facts, const ReplicaKey& key);
// Answers a directory that asks for a node id.
Judgement AllocateNodeId(const Facts& facts, const DirectoryId& id);

// --- plan_changes.cc, node_changes.cc ---
Judgement Judge(const Facts& facts, const QuorumAlteration& alteration);
Judgement Judge(const Facts& facts, const DrainRequest& request);
Judgement Judge(const Facts& facts, const RemovalRequest& request);

// --- recovery_changes.cc ---
// True while a recovered catalog must make no other change than a CatalogRepair, which skips the
// ids that lost records may have allocated.
bool MustSkipIds(const Facts& facts);
// True if a CatalogRepair would give plans a new version.
bool HasOldPlans(const Catalog& catalog);
Judgement Judge(const Facts& facts, const CatalogRepair& repair);
Judgement Judge(const Facts& facts, const RecoveryNotice& notice);

// --- starts.cc ---
// A start is one run of a process on a directory. Comparing it with the known starts detects a
// directory that was copied or restored from a backup.
enum class StartVerdict {
  kAccepted,
  // A later start of the same directory has registered.
  kSuperseded,
  // The directory has lost acknowledged writes.
  kRefused,
  // It is not known whether the directory has lost acknowledged writes.
  kUncertain,
};
StartVerdict JudgeStart(const Facts& facts, const BrokerRegistration& registration);
// The new record of the directory. Absent if the catalog holds that verdict already.
std::optional<Directory> RecordVerdict(const Facts& facts, const BrokerRegistration& registration,
                                       bool accepted);

// --- cluster_changes.cc ---
bool IsBelowLowestLevel(const Facts& facts);
// True once no node that needs the lower level can be alive.
bool IsRaiseDue(const Facts& facts);
Judgement Judge(const Facts& facts, const LevelRaise& raise);
// Present while the change must wait for that raise: its answer if it waits in vain.
std::optional<Judgement> HoldForRaise(const Facts& facts, const ChangeRequest& request);
Judgement Judge(const Facts& facts, const NodeRequest& request);
Judgement Judge(const Facts& facts, const BrokerRegistration& registration);
Judgement Judge(const Facts& facts, const NodeIdRequest& request);
Judgement Judge(const Facts& facts, const ClusterUpgrade& upgrade);
Judgement Judge(const Facts& facts, const ProducerIdAllocation& allocation);
// The records that give the cluster the format level `level`, and `next` as its next ids.
Judgement RaiseLevel(const Facts& facts, uint32_t level, const NextIds& next);
// Tells the operator of a node why it must exit.
std::string ExplainUnsupportedLevel(ClusterLevel cluster, uint32_t supported);

}  // namespace quorum::controller
