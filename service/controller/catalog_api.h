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
#include <vector>

#include "service/base/cleanup_policy.h"
#include "service/base/ids.h"
#include "service/base/process_start.h"
#include "service/base/time.h"
#include "service/controller/topic_config.h"
#include "service/shard/client_calls.h"

namespace quorum::controller {

// --- This node's copy of the catalog

struct PartitionView {
  // The intended voters, the preferred leader first. Never empty.
  std::vector<ReplicaKey> assignment;
  // False while the first voter set is not committed in the partition's own log.
  bool created = false;
  // The catalog offset of the assignment.
  Offset plan_version;
  // Only for a restored partition: the start that its replicas are born with.
  std::optional<OffsetAndEpoch> origin = std::nullopt;
};

// Immutable once handed out.
struct TopicView {
  TopicId id;
  std::string name;
  // The number of replicas that each partition was created with.
  uint32_t replica_count = 0;
  // True for a topic of the system. The only one is `__metadata`, which every view contains even
  // before it has read anything.
  bool internal = false;
  // By index.
  std::vector<PartitionView> partitions;
  CleanupPolicy policy = {};
};

struct NodeEndpoint {
  std::string listener;
  std::string address;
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
};

struct CatalogCounts {
  // Without the topics of the system.
  uint32_t topics = 0;
  uint32_t partitions = 0;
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

  // False until this copy holds everything that was committed when this process started. Until then
  // it may lack topics that exist, so nobody may be told that there is no such topic. False
  // again while the node loads an image of the catalog.
  virtual bool CaughtUp() const = 0;

  // The committed format level of the cluster (service/base/format_level.h). It never falls.
  virtual uint32_t FormatLevel() const = 0;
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
  // With `directory_refused`, the directory itself has forgotten something and must never be
  // started again.
  kFencedIncarnation,
  // Registration only. Another directory of this node id is alive, or earlier starts of this
  // directory are known that the request does not name. Either may change, so the node asks again.
  kDuplicateRegistration,
  kInconsistentLaneCount,
  // The change needs a higher format level than the cluster has. Nothing was done.
  kLevelTooLow,
  // UpgradeCluster: `blocking_nodes` are not known to support the level. Nothing was done.
  kUpgradeBlocked,
  // Registration only. The process must end, because it does not support the level of the cluster.
  kUnsupportedLevel,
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
};

using ControllerDone = std::function<void(ControllerResult)>;

struct TopicCreation {
  // Checked by the controller: 1 to 249 of [a-zA-Z0-9._-], not "." or "..", not beginning with
  // "__".
  std::string name;
  // Range [1, 10000].
  uint32_t partitions = 1;
  // At least 1. Absent: 3, or the number of live nodes where that is smaller.
  std::optional<uint32_t> replicas;
  MonoTime deadline = kNever;
  // Checked by the controller. Any value other than its default needs kLevelOfPoints.
  TopicConfig config = {};
  // For a restore, one entry for each partition; otherwise empty. An entry is the end of the
  // backup, and an epoch that is at least every epoch in it. The offset is in [1, kOffsetLimit /
  // 2], and the epoch in [1, kEpochLimit / 2]. A partition without an origin begins empty at 0.
  std::vector<std::optional<OffsetAndEpoch>> origins = {};
  // The id of the topic that has the name now. One batch deletes it and creates the new one. A
  // repeated call succeeds with the topic of the first one. kUnknownTopic if no topic has the name,
  // kTopicAlreadyExists if another one has it.
  std::optional<TopicId> replaces = std::nullopt;
};

struct TopicAlteration {
  std::string name;
  // Only the topic of this id.
  std::optional<TopicId> id;
  // At least one setting. The others stay. The policy cannot change from or to `compact`.
  TopicConfig config;
  MonoTime deadline = kNever;
};

// Raises the format level by one step. Every registered node and every voter of `__metadata` must
// support the new level. If the cluster has the level already, the call succeeds without a change.
struct ClusterUpgrade {
  // Absent: the next level, if the controller's program has one.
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
};

// A request for a block of producer ids. If the process that gets the block ends, the unused ids
// are lost.
struct ProducerIdAllocation {
  // Range [1, kProducerIdsMax].
  uint32_t count = 0;
  MonoTime deadline = kNever;
};

inline constexpr uint32_t kProducerIdsMax = 1'000'000;

class ControllerApi {
 public:
  virtual ~ControllerApi() = default;

  // Each calls `done` once its record is committed, at its deadline, or with the reason why nothing
  // was done. A reason that depends on the catalog is given only after a read round has proved
  // that this node still leads.
  virtual void CreateTopic(TopicCreation creation, ControllerDone done) = 0;
  virtual void DeleteTopic(TopicRemoval removal, ControllerDone done) = 0;
  virtual void RegisterBroker(BrokerRegistration registration, ControllerDone done) = 0;
  virtual void AllocateProducerIds(ProducerIdAllocation allocation, ControllerDone done) = 0;
  virtual void AlterTopic(TopicAlteration alteration, ControllerDone done) = 0;
  virtual void UpgradeCluster(ClusterUpgrade upgrade, ControllerDone done) = 0;
};

}  // namespace quorum::controller
