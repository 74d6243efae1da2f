// CatalogView and ControllerApi: the two interfaces of the catalog for the transport. CatalogView
// reads this node's own copy of the catalog, which may be behind. ControllerApi changes the
// catalog; only the node that leads `__metadata` can do that.
//
// Thread: any, for every method. None blocks or calls gRPC. Completions run exactly once, on any
// thread, perhaps before the method returns, and must return at once.

#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/access/current_table.h"
#include "base/access/entries.h"
#include "base/cleanup_policy.h"
#include "base/cluster/process_start.h"
#include "base/generation.h"
#include "base/ids.h"
#include "base/time.h"
#include "base/topics/topic_config.h"
#include "service/controller/api/move_reason.h"
#include "service/shard/api/client_calls.h"

namespace quorum::controller {

// --- This node's copy of the catalog

struct PartitionView {
  // The intended voters, the preferred leader first. Never empty.
  std::vector<ReplicaKey> assignment;
  // False while the first voter set is not committed in the partition's own log.
  bool created = false;
  // 0 for the first assignment. Rises with each change of the assignment.
  Offset plan_version;
  // Only for a restored partition: the end and the epoch of its backup.
  std::optional<OffsetAndEpoch> origin = std::nullopt;
  // Replicas of earlier assignments that may still be voters. Empty unless the partition moves.
  std::vector<ReplicaKey> leaving = {};
  // kNone once the leader has reported that the committed voters equal the assignment.
  MoveReason reason = MoveReason::kNone;
  // See TopicCreation.
  Epoch after_epoch = {};

  bool moving() const { return reason != MoveReason::kNone; }
};

// Immutable once handed out.
struct TopicView {
  TopicId id;
  std::string name;
  // The replication factor: the size of the largest assignment.
  uint32_t replica_count = 0;
  // True for a topic of the system. The only one is `__metadata`, which every view contains even
  // before it has read anything.
  bool internal = false;
  // By index.
  std::vector<PartitionView> partitions;
  CleanupPolicy policy = {};
  // The replication factor that CreateTopic or AlterTopic has set; 0 for `__metadata`.
  uint32_t configured_replica_count = 0;
  // See TopicCreation.
  std::string backup_digest = {};
};

struct NodeEndpoint {
  std::string listener;
  std::string address;

  bool operator==(const NodeEndpoint&) const = default;
};

// The process that registered last under a node id.
struct NodeView {
  ReplicaKey key;
  Incarnation incarnation;
  // Best first.
  std::vector<NodeEndpoint> endpoints;
  std::string software_version;
  // Whether the node is alive. Only the controller knows that, so it is absent on every other node.
  std::optional<bool> live;
  // The highest format level that the process supports.
  uint32_t format_level = 0;
  // The failure domain; empty if the node names none.
  std::string rack = {};
  // The node gets no new replicas, and its replicas move away.
  bool draining = false;
  // The partitions that are assigned to the node, and those that it is leaving and may still vote
  // in. Both count `__metadata`, and all directories of the node.
  uint32_t replicas = 0;
  uint32_t leaving_replicas = 0;
  // For people: why replicas stay on this node although it is draining or silent. Only the
  // controller knows that, so it is empty on every other node.
  std::string hold = {};

  // The node votes nowhere and may stop permanently.
  bool drained() const { return draining && replicas == 0 && leaving_replicas == 0; }
};

struct CatalogCounts {
  // Without the topics of the system.
  uint32_t topics = 0;
  uint32_t partitions = 0;
  // The partitions that move, with `__metadata`.
  uint32_t moving = 0;
  // Only on the controller: the partitions, with `__metadata`, whose assignment loses its majority
  // with one rack, although the cluster's racks allow a better one.
  uint32_t rack_at_risk = 0;
};

// A state of this node's copy for which a caller can wait.
struct CatalogGoal {
  // Reached when CatalogView::Position is at least this offset.
  Offset position;
  // Also reached when CatalogView::CaughtUp is true.
  bool or_caught_up = false;
};

class CatalogView {
 public:
  virtual ~CatalogView() = default;

  // Null when this copy has no such topic.
  virtual std::shared_ptr<const TopicView> FindTopic(const std::string& name) const = 0;
  virtual std::shared_ptr<const TopicView> FindTopic(TopicId id) const = 0;

  // Up to `count` topics whose names are above `after`, in alphabetical order, with the topics of
  // the system.
  virtual std::vector<std::shared_ptr<const TopicView>> ListTopics(const std::string& after,
                                                                   size_t count) const = 0;

  // By node id.
  virtual std::vector<NodeView> Nodes() const = 0;

  virtual CatalogCounts Counts() const = 0;
  // This copy shows all records of `__metadata` below this offset. Control records count.
  virtual Offset Position() const = 0;
  // Calls `*done` once when this copy has reached `goal`. The caller gives up the wait by
  // destroying the function, for which it needs neither this view nor a lock.
  virtual void Await(CatalogGoal goal, std::weak_ptr<const std::function<void()>> done) const = 0;

  // False until this copy holds everything that was committed when this process started. Until then
  // it may lack topics that exist, so nobody may be told that there is no such topic. False
  // again while the node loads an image of the catalog.
  virtual bool CaughtUp() const = 0;

  // The committed format level of the cluster (base/format_level.h). It never falls.
  virtual uint32_t FormatLevel() const = 0;
  // 0 if the cluster has none (base/cluster/founding_number.h), or this copy has not read
  // it yet.
  virtual uint32_t FoundingNumber() const = 0;

  // The grants, tokens and quotas. There is no table while CaughtUp is false. A table shows at
  // least the records below Position.
  virtual const access::CurrentTable& Access() const = 0;
};

// --- Changes, which only the controller makes

enum class ControllerError {
  kNone,
  // This node does not lead `__metadata`. Nothing was done. The hint names the leader, if it is
  // known.
  kNotController,
  // A field is out of range; `message` says which. Nothing was done.
  kInvalidRequest,
  // `topic` in the result is the existing one.
  kTopicAlreadyExists,
  kUnknownTopic,
  // The topic belongs to the system.
  kInternalTopic,
  // `live_nodes` says how many there are.
  kNotEnoughNodes,
  // A limit is reached. Nothing was done.
  kThrottled,
  kShuttingDown,
  // The change may be committed: after it was appended, the deadline passed or this node lost the
  // leadership.
  kOutcomeUnknown,
  // Registration only. The process must end, because a newer start of its directory has registered.
  // With `directory_refused`, the directory itself has forgotten something or is retired, and must
  // never be started again.
  kFencedIncarnation,
  // Registration only. Another directory of this node id was heard recently, or earlier starts of
  // this directory are known that the request does not name. Either may change, so the node asks
  // again.
  kDuplicateRegistration,
  kInconsistentLaneCount,
  // The change needs a higher format level than the cluster has. Nothing was done.
  kLevelTooLow,
  // UpgradeCluster: `blocking_nodes` are not known to support the level. Nothing was done.
  kUpgradeBlocked,
  // Registration only. The process must end, because it does not support the level of the cluster.
  kUnsupportedLevel,
  // The first voters of the partition are not committed yet. Ask again soon.
  kPartitionCreating,
  // AlterQuorum: the plan has another version than the expected one.
  kPlanChanged,
  // AlterQuorum: the node to add is assigned already, or the node to remove is not.
  kDuplicateVoter,
  kVoterNotFound,
  kUnknownNode,
  // AlterQuorum: the node is draining, or the directory is not its current one.
  kNodeUnfit,
  // RemoveNode: the node is alive and was called lost, or it still has replicas.
  kNodeInUse,
  // AlterAccess: the caller's static token is gone, or the caller is no administrator.
  kUnauthenticated,
  kAccessDenied,
  // `quota` in the result says which partition quota the topic would exceed.
  kQuotaExceeded,
  // The topic has deletion.protection. Nothing was done.
  kDeletionProtected,
};

struct ExceededQuota {
  std::string pattern;
  uint32_t limit = 0;
  // The partitions of the pattern with the new topic.
  uint64_t size = 0;
};

// The plan of a partition after AlterQuorum.
struct AlteredPlan {
  PartitionId partition;
  std::vector<ReplicaKey> assignment;
  // With `validate_only`, the present version.
  Offset version;
  // False if the partition had this assignment already.
  bool changed = false;
};

struct ControllerResult {
  ControllerError error = ControllerError::kNone;
  // For people. Empty if the error alone is clear.
  std::string message;
  // kInvalidRequest: the wrong field, by its name in the client's request.
  std::string field;
  // The leader of `__metadata`, as far as this node knows.
  shard::LeaderHint hint;
  // CreateTopic: the new topic, or the existing topic of that name. AlterTopic: the changed topic.
  std::shared_ptr<const TopicView> topic;
  // DeleteTopic: the topic that was deleted.
  TopicId deleted;
  // AllocateProducerIds: the first id of the block.
  int64_t first_producer_id = 0;
  // kNotEnoughNodes.
  uint32_t live_nodes = 0;
  // kFencedIncarnation.
  bool directory_refused = false;
  // The offset of the committed record.
  Offset catalog_offset;
  // UpgradeCluster: the level of the cluster before and after the call.
  uint32_t previous_format_level = 0;
  uint32_t format_level = 0;
  // kUpgradeBlocked, rising.
  std::vector<NodeId> blocking_nodes = {};
  // NodeIdRequest: the node id of the directory.
  NodeId node = {};
  // AlterQuorum: one for each entry, in their order. Empty after an error.
  std::vector<AlteredPlan> plans = {};
  // AlterQuorum: the index of the entry that the error is about.
  std::optional<size_t> refused_entry = std::nullopt;
  // DrainNode, RemoveNode: the partitions in which the node is assigned or may still vote.
  uint32_t replicas_left = 0;
  // kAccessDenied.
  std::string principal = {};
  // kQuotaExceeded.
  ExceededQuota quota = {};
};

using ControllerDone = std::function<void(ControllerResult)>;

struct TopicCreation {
  // Checked by the controller: 1 to 249 of [a-zA-Z0-9._-], not "." or "..", not beginning with
  // "__".
  std::string name;
  // Range [1, 10000].
  uint32_t partitions = 1;
  // At least 1. Absent: 3, or fewer if there are too few nodes; see CreateTopicRequest.
  std::optional<uint32_t> replicas;
  MonoTime deadline = kNever;
  // Checked by the controller.
  topics::TopicConfig config = {};
  // For a restore, one entry for each partition; otherwise empty. An entry is the end of the
  // backup, and an epoch that is at least every epoch in it. The offset is in [1, kOffsetLimit /
  // 2], and the epoch in [1, kEpochLimit / 2]. A partition without an origin begins empty at 0.
  std::vector<std::optional<OffsetAndEpoch>> origins = {};
  // The id of the topic that has the name now. One batch deletes it and creates the new one. A
  // repeated call succeeds with the topic of the first one. kUnknownTopic if no topic has the name,
  // kTopicAlreadyExists if another one has it.
  std::optional<TopicId> replaces = std::nullopt;
  // The partitions elect leaders above this epoch. Range [0, kEpochLimit / 2].
  Epoch after_epoch = {};
  // See CreateTopicRequest for these two.
  std::string backup_digest = {};
  bool allow_absent_nodes = false;
};

// Changes exactly one of `config`, `partitions` and `replicas`.
struct TopicAlteration {
  std::string name;
  // Only the topic of this id.
  std::optional<TopicId> id;
  // Other settings stay. The policy cannot change from or to `compact`.
  topics::TopicConfig config;
  MonoTime deadline = kNever;
  // The new counts. Neither may fall.
  std::optional<uint32_t> partitions = std::nullopt;
  std::optional<uint32_t> replicas = std::nullopt;
};

// Raises the format level by one step. Every registered node and every voter of `__metadata` must
// support the new level. If the cluster has the level already, the call succeeds without a change.
struct ClusterUpgrade {
  // Absent: the highest level that the controller's program supports.
  std::optional<uint32_t> level;
  // Nodes that are lost, and so need not support the level. None of them may be alive. They can
  // return only with a program that supports it.
  std::vector<NodeId> without;
  MonoTime deadline = kNever;
};

struct TopicRemoval {
  std::string name;
  // Only the topic of this id.
  std::optional<TopicId> id;
  MonoTime deadline = kNever;
};

// Limits of a registration. The catalog keeps registrations permanently, and every node sends them
// to each client that asks for metadata.
inline constexpr size_t kEndpointsMax = 16;
inline constexpr size_t kEndpointTextMax = 255;
inline constexpr size_t kSoftwareVersionMax = 255;
inline constexpr size_t kRackMax = 255;

// Why the controller refuses a directory whose starts do not continue those that it knows.
inline constexpr char kForgetfulDirectory[] =
    "this data directory has lost acknowledged votes or records, because it was copied, restored "
    "from an older disk image, or bootstrapped twice";

struct BrokerRegistration {
  ReplicaKey key;
  // Range [1, shard::kIncarnationLimit).
  Incarnation incarnation;
  // The nonce of that start, and the starts of the directory before it.
  uint64_t nonce = 0;
  std::vector<PastStart> past = {};
  // 1 to kEndpointsMax; listener and address are at most kEndpointTextMax bytes each.
  std::vector<NodeEndpoint> endpoints;
  uint32_t lane_count = 0;
  // At most kSoftwareVersionMax bytes.
  std::string software_version;
  MonoTime deadline = kNever;
  // The highest format level that the process supports.
  uint32_t format_level = 0;
  // At most kRackMax bytes.
  std::string rack = {};
};

// A directory that was formatted without a node id asks for one. The same directory always gets the
// same id.
struct NodeIdRequest {
  DirectoryId directory;
  uint32_t lane_count = 0;
  // The highest format level that the process supports.
  uint32_t format_level = 0;
  MonoTime deadline = kNever;
};

inline constexpr size_t kReportedMax = 1'000;

// A process that has registered tells the catalog about recoveries.
struct RecoveryNotice {
  ReplicaKey key;
  StartId start;
  // Each of its lists has at most kReportedMax entries.
  RecoveryReport report;
  MonoTime deadline = kNever;
};

// The changes that nodes ask for. They go before those of clients.
using NodeRequest = std::variant<BrokerRegistration, NodeIdRequest, RecoveryNotice>;

inline MonoTime& DeadlineOf(NodeRequest& request) {
  return std::visit([](auto& kind) -> MonoTime& { return kind.deadline; }, request);
}

// A request for a block of producer ids. If the process that gets the block ends, the unused ids
// are lost.
struct ProducerIdAllocation {
  // Range [1, kProducerIdsMax].
  uint32_t count = 0;
  MonoTime deadline = kNever;
};

inline constexpr uint32_t kProducerIdsMax = 1'000'000;

// A new assignment for one partition, which may be `__metadata`.
struct PlanChange {
  enum class Kind {
    // `replicas` is the whole assignment, the preferred leader first.
    kAssign,
    // `replicas` has one entry, which is added to the end of the assignment, or removed from it.
    kAdd,
    kRemove,
  };
  PartitionId partition;
  Kind kind = Kind::kAssign;
  // A zero directory stands for the node's current directory, or with kRemove for the assigned one.
  std::vector<ReplicaKey> replicas;
  // If present, the plan must have this version.
  std::optional<Offset> expected_version = std::nullopt;
};

inline constexpr size_t kPlanChangesMax = 10'000;
// The most replicas that AlterQuorum or AlterTopic gives a partition.
inline constexpr size_t kAssignedMax = 15;

// Changes all the assignments, or none. A new plan replaces a running one; a plan that names the
// present voters cancels it. The call is answered when the plans are committed, before any voter
// has changed.
struct QuorumAlteration {
  // 1 to kPlanChangesMax; no partition twice.
  std::vector<PlanChange> entries;
  bool validate_only = false;
  MonoTime deadline = kNever;
};

// Marks a node as draining, or takes the mark away. A repeated call succeeds. kNotEnoughNodes if
// the other nodes cannot hold the replicas of this one.
struct DrainRequest {
  enum class Kind {
    kMove,
    // A voter set shrinks if no other node can take the replica.
    kMoveOrReduce,
    // Moves that have begun go on.
    kCancel,
  };
  NodeId node;
  Kind kind = Kind::kMove;
  MonoTime deadline = kNever;
  // All nodes with higher ids are drained too.
  bool with_higher_nodes = false;
};

// Forgets a node and retires its directory, which can never be started again.
struct RemovalRequest {
  NodeId node;
  // The disk is gone, so the node may still have replicas. They are replaced like those of any lost
  // disk. The node must not be alive.
  bool lost = false;
  MonoTime deadline = kNever;
};

// Changes grants, static tokens and quotas: all of them, or none. A repeated call succeeds.
struct AccessAlteration {
  access::Change change;
  // The caller. It must be `node`, or have the role `admin` in the controller's own catalog.
  std::string principal;
  bool validate_only = false;
  MonoTime deadline = kNever;
};

// The changes that clients ask for.
using ClientRequest =
    std::variant<TopicCreation, TopicRemoval, ProducerIdAllocation, TopicAlteration, ClusterUpgrade,
                 QuorumAlteration, DrainRequest, RemovalRequest, AccessAlteration>;

// The committed voters of `partition` equal its plan of this version.
struct FinishedPlan {
  PartitionId partition;
  Offset version;
};

inline constexpr size_t kFinishedPlansMax = 1'000;

// To the leader of `__metadata`: the sender runs, although its replica does not fetch.
struct StillAlive {};

// From a leader of partitions to the leader of `__metadata`.
struct PlansFinished {
  // At most kFinishedPlansMax.
  std::vector<FinishedPlan> plans;
};

// To the voters of a partition: this plan has removed the sender's replica, which hears no leader.
struct ReplicaStranded {
  FinishedPlan plan;
};

// To the leader of a partition: the sender is its preferred leader, and is ready to lead.
struct LeadWanted {
  PartitionId partition;
};

// A message between the controllers of two nodes. It has no answer, because the sender repeats it
// until it sees the effect.
struct NodeReport {
  ReplicaKey from;
  std::variant<StillAlive, PlansFinished, ReplicaStranded, LeadWanted> subject;
};

class ControllerApi {
 public:
  virtual ~ControllerApi() = default;

  // Each calls `done` once its record is committed, at its deadline, or with the reason why nothing
  // was done. A reason that depends on the catalog is given only after a read round has proved
  // that this node still leads.
  virtual void ServeClient(ClientRequest request, ControllerDone done) = 0;
  virtual void ServeNode(NodeRequest request, ControllerDone done) = 0;

  // Any node takes a report. It ignores one that does not fit its catalog or its role.
  virtual void TakeReport(NodeReport report) = 0;
};

}  // namespace quorum::controller
