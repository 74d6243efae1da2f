// Decides whether a change of the catalog is allowed, and which records make it. The catalog must
// hold all earlier changes, and the list of live nodes must be fresh (changes.cc).
//
// Thread: the controller's thread.

#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "service/base/format_level.h"
#include "service/base/record_codec.h"
#include "service/controller/controller_state.h"

namespace quorum::controller {

// The decision about a change: the records to write, or a refusal. The refusal of a start may have
// a record too.
struct Judgement {
  ControllerResult result;
  std::vector<RecordFields> records;
  TopicId topic;
  int64_t first_producer_id = 0;
};

// --- changes.cc ---
ControllerResult Refusal(const ControllerState& state, ControllerError error,
                         std::string message = "");
Judgement Refuse(const ControllerState& state, ControllerError error, std::string message = "");
// Refuses with kInvalidRequest.
Judgement RefuseField(const ControllerState& state, std::string field, std::string why);
// The refusal for a cluster whose format level does not allow the feature; absent if it does.
// `what` names the feature for the caller, in the plural.
std::optional<Judgement> RefuseFeature(const ControllerState& state, Feature feature,
                                       const char* what);

// --- birth.cc ---
// True while a new catalog must make no other change than a ClusterBirth.
bool AwaitsBirth(const ControllerState& state);
Judgement Judge(const ControllerState& state, const ClusterBirth& birth);

// --- topic_changes.cc ---
Judgement Judge(const ControllerState& state, const TopicCreation& creation);
Judgement Judge(const ControllerState& state, const TopicAlteration& alteration);
Judgement Judge(const ControllerState& state, const TopicRemoval& removal);
Judgement Judge(const ControllerState& state, const DeletionSweep& sweep);

// --- directories.cc ---
// The refusal of a retired directory; absent for any other.
std::optional<Judgement> RefuseRetired(const ControllerState& state, const DirectoryId& id);
// The refusal of a directory id that belongs to another node id; absent for any other.
std::optional<Judgement> RefuseForeign(const ControllerState& state, const ReplicaKey& key);
// Decides whether the directory of `key` may have its node id. If it replaces another directory,
// the records retire that one.
Judgement JudgeSuccession(const ControllerState& state, const ReplicaKey& key);
// Answers a directory that asks for a node id.
Judgement GiveNodeId(const ControllerState& state, const DirectoryId& id);

// --- plan_changes.cc, node_changes.cc, planning.cc ---
// The refusal for a cluster whose format level allows no change of voters.
std::optional<Judgement> RefuseVoterChanges(const ControllerState& state);
Judgement Judge(const ControllerState& state, const QuorumAlteration& alteration);
Judgement Judge(const ControllerState& state, const DrainRequest& request);
Judgement Judge(const ControllerState& state, const RemovalRequest& request);
Judgement Judge(const ControllerState& state, const Rearrangement& rearrangement);
Judgement Judge(const ControllerState& state, const Settlement& settlement);

// --- recovery_changes.cc ---
// True while a recovered catalog must make no other change than a CatalogRepair.
bool MustSkipIds(const ControllerState& state);
// True if a CatalogRepair would give plans a new version.
bool HasOldPlans(const Catalog& catalog);
Judgement Judge(const ControllerState& state, const CatalogRepair& repair);
Judgement JudgeRecoveryReport(const ControllerState& state, const BrokerRegistration& registration);

// --- cluster_changes.cc ---
Judgement Judge(const ControllerState& state, const BrokerRegistration& registration);
Judgement Judge(const ControllerState& state, const ClusterUpgrade& upgrade);
Judgement Judge(const ControllerState& state, const ProducerIdAllocation& allocation);
// The records that give the cluster the format level `level`, and `next` as its next ids.
Judgement RaiseLevel(const ControllerState& state, uint32_t level, const NextIds& next);
// Tells the operator of a node why it must end.
std::string ExplainUnsupportedLevel(ClusterLevel cluster, uint32_t supported);

}  // namespace quorum::controller
