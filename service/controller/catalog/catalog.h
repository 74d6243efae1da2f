// Catalog: the nodes, topics and partitions of the cluster and the assignment of replicas, as the
// committed records of `__metadata` describe them. The catalog holds the intended state; the actual
// voters of a partition are in that partition's own log (docs/internals/architecture.md, "The
// metadata log"). A Catalog is a pure function of the records below `position`, so all nodes that
// have read equally far hold the same one.
//
// Guarantees:
//   1. topic ids and producer ids are never reused: next_topic_id and next_producer_id are above
//      every id that was ever in a record, and never fall;
//   2. names are unique among the topics that exist;
//   3. a partition stays in the catalog as long as its topic does;
//   4. a folded log gives the same catalog as the whole log. So the order of records with different
//      keys does not matter, and no fact comes from a record that a later one has replaced.
//
// Thread: a plain value.

#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "base/access/entries.h"
#include "base/cleanup_policy.h"
#include "base/cluster/process_start.h"
#include "base/format_level.h"
#include "base/ids.h"
#include "service/controller/api/catalog_api.h"
#include "service/controller/api/move_reason.h"

namespace quorum::controller {

// A process that has registered (KIP-631).
struct Broker {
  ReplicaKey key;
  Incarnation incarnation;
  std::vector<NodeEndpoint> endpoints;
  std::string software_version;
  // The highest format level that the process supports.
  uint32_t format_level = 0;
  // The failure domain of the node. Empty: the node is a domain of its own.
  std::string rack = {};

  bool operator==(const Broker&) const = default;
};

// The end of a data directory.
struct Retirement {
  // The controller's clock, in milliseconds since 1970 UTC. For people only.
  int64_t time_ms = 0;
  // The directory that has replaced it. Absent if an operator has given it up.
  std::optional<DirectoryId> successor = std::nullopt;
};

// A data directory that has registered or was given a node id, and which of its starts count
// (base/cluster/process_start.h). The record is never deleted.
struct Directory {
  DirectoryId id;
  NodeId node;
  // The start that was accepted last. Its number is 0 if the directory has not registered yet.
  StartChain accepted;
  // Refused starts, which had forgotten something. Bounded by kRefusedStartsMax, newest last.
  std::vector<StartId> refused;
  // A retired directory can never register again.
  std::optional<Retirement> retired = std::nullopt;

  bool has_registered() const { return accepted.present.number > Incarnation(0); }
};

// No node id below this one is generated. Only a recovery of the catalog writes the record, because
// the lost records may have named such ids.
struct NodeIdFloor {
  NodeId node{1};
};

struct Topic {
  TopicId id;
  std::string name;
  uint32_t partition_count = 0;
  uint32_t replica_count = 0;
  CleanupPolicy policy = {};
  // The topic that was deleted to give its name to this one.
  std::optional<TopicId> replaces = std::nullopt;
  // See TopicCreation.
  std::string backup_digest = {};
};

enum class PartitionLife {
  // The first voter set is not committed yet. A replica that the assignment names, on a directory
  // that never held the partition, starts with the assignment as its voters.
  kCreating,
  // The first voter set is committed in the partition's own log. Each new replica starts without
  // voters.
  kCreated,
};

struct PartitionPlan {
  PartitionId id;
  // The intended voters, the preferred leader first.
  std::vector<ReplicaKey> assignment;
  PartitionLife life = PartitionLife::kCreating;
  // The position of the record that created the partition. In a record, 0 stands for the record's
  // own position. Programs of level 0 always wrote 0; the value matters only during kCreating.
  Offset created_at;
  // 0 while the partition has its first assignment. Otherwise the catalog position at which the
  // assignment was changed last (Catalog::NextPlanVersion). It never falls.
  Offset version;
  // Only for a restored partition: the end and the epoch of its backup.
  std::optional<OffsetAndEpoch> origin = std::nullopt;
  // Replicas of earlier assignments that may still be voters. Empty unless the partition moves.
  std::vector<ReplicaKey> leaving = {};
  // Why the assignment was changed. kNone once the leader has reported that the voters equal it.
  MoveReason reason = MoveReason::kNone;
  // An operator has chosen the assignment. The controller changes it only to replace a replica that
  // is lost, drained or silent.
  bool pinned = false;
  // The epoch that its newest recovery from a lost majority began with; 0 if there was none.
  Epoch recovered_in = {};
  // See TopicCreation. It is kept apart from `origin`, by which a repeated restore knows its topic.
  Epoch after_epoch = {};

  // The start that the replicas of a restored partition are born with.
  std::optional<OffsetAndEpoch> start() const {
    if (!origin.has_value() || origin->epoch >= after_epoch) return origin;
    return OffsetAndEpoch{origin->offset, after_epoch};
  }
  bool moving() const { return reason != MoveReason::kNone; }
};

// An operator's mark on a node that must give up its replicas.
struct NodeDrain {
  NodeId node;
  // False for a tombstone, which takes the mark away.
  bool draining = true;
  // A voter set shrinks if no other node can take the replica.
  bool reduce = false;
};

// The tombstone of a node's registration. The records of its directories stay.
struct NodeRemoval {
  NodeId node;
};

struct TopicDeletion {
  TopicId id;
  // Empty for a tombstone, which a fold removes. Level 0 has no such tombstones.
  std::string name;
};

// The lowest ids that were never used. One record holds both, so a change of one must repeat the
// other.
struct NextIds {
  TopicId topic{2};
  // Below kNamedProducerIds.
  int64_t producer = 0;
};

// The format level of the cluster (base/format_level.h).
struct ClusterLevel {
  uint32_t level = 0;
};

// The founding number of the cluster (base/cluster/founding_number.h). It never changes.
struct FoundingMark {
  uint32_t number = 0;
};

// The first record after a recovery of `__metadata` from a copy that may have been old.
struct CatalogRecovery {
  // The quorum generation of `__metadata` (base/generation.h), at least 1.
  int64_t generation = 0;
  // The lost records may have created the topics in [unknown_begin, unknown_end).
  TopicId unknown_begin;
  TopicId unknown_end;
};

// A node has reported a partition of this topic that only such lost records had created.
struct FoundTopic {
  TopicId id;
};

// A grant, a static token or a quota.
struct AccessRecord {
  std::variant<access::AclEntry, access::Token, access::Quota, access::TopicQuota> entry;
  // True for a tombstone. Its entry needs only the fields of the key.
  bool removed = false;
};

// From this record on, no founder writes its first administrators. It is never deleted.
struct AccessFounded {};

// One committed record of the catalog, decoded (catalog_records.h).
using CatalogRecord =
    std::variant<Broker, Directory, NodeIdFloor, Topic, PartitionPlan, TopicDeletion, NextIds,
                 ClusterLevel, NodeDrain, NodeRemoval, CatalogRecovery, FoundTopic, FoundingMark,
                 AccessRecord, AccessFounded>;

class Catalog {
 public:
  // Applies the record at `offset`. False, without a change, if the record contradicts the
  // guarantees. Only a defect of the controller that wrote it can cause that. It is no CHECK,
  // because every node reads the same record and all of them would end.
  bool Apply(Offset offset, const CatalogRecord& record);
  // Everything below `position` has been applied.
  void AdvanceTo(Offset position) { position_ = position; }

  Offset position() const { return position_; }
  TopicId next_topic_id() const { return next_.topic; }
  int64_t next_producer_id() const { return next_.producer; }
  NodeId node_id_floor() const { return node_id_floor_.value_or(NodeId(1)); }
  uint32_t format_level() const { return format_level_; }
  // 0 if the cluster was founded below format level 2.
  uint32_t founding_number() const { return founding_number_; }
  const access::Entries& access() const { return access_; }
  bool access_founded() const { return access_founded_; }
  // True if some topic deletes records by their age or size.
  bool has_retention() const { return !retaining_.empty(); }
  // True if the topic has existed and is gone. A topic that is newer than this catalog is absent
  // too.
  bool IsDeleted(TopicId id) const;
  // True if the topic may have been created by records that a recovery has lost, and no node has
  // reported it yet. Such a topic is not deleted.
  bool MayBeLost(TopicId id) const;
  // True if the topic exists, and records that a recovery has lost may have added partitions to it.
  bool PredatesRecovery(TopicId id) const;
  bool WasFound(TopicId id) const { return found_.count(id) > 0; }
  // The generation of the newest recovery of this catalog; 0 if there was none.
  int64_t generation() const { return recoveries_.empty() ? 0 : recoveries_.rbegin()->first; }
  // The catalog position of an offset that lies above the newest recovery. Offsets fall if the
  // catalog is recovered from an older copy, but positions never do.
  Offset PositionOf(Offset offset) const;
  // The number of records that a fold keeps.
  size_t CountLiveRecords() const;

  // The version for assignments that the next change writes. It is above all earlier versions,
  // because the controller reads each change back before it makes the next one.
  Offset NextPlanVersion() const;
  // True if the directory will never serve again: it is retired, or its node has another one now.
  // False for a founder that has not registered yet.
  bool IsLost(const ReplicaKey& key) const;
  // True if the node is registered with this directory.
  bool IsCurrent(const ReplicaKey& key) const;

  const Topic* FindTopic(const std::string& name) const;
  const Topic* FindTopic(TopicId id) const;
  const PartitionPlan* FindPartition(PartitionId id) const;
  // Like FindPartition, but also finds `__metadata`, which has a record from the first change of
  // its voters on.
  const PartitionPlan* FindPlan(PartitionId id) const;
  // Null unless the node is being drained, or is drained.
  const NodeDrain* FindDrain(NodeId id) const;
  const Broker* FindBroker(NodeId id) const;
  const Directory* FindDirectory(const DirectoryId& id) const;
  // True if the directory can never register again: its record says so, or the cluster allows
  // changes of voters and another directory had taken its node id before that.
  bool IsRetired(const Directory& directory) const;

  const std::map<NodeId, Broker>& brokers() const { return brokers_; }
  const std::map<DirectoryId, Directory>& directories() const { return directories_; }
  const std::map<TopicId, Topic>& topics() const { return topics_; }
  const std::map<PartitionId, PartitionPlan>& partitions() const { return partitions_; }
  // The partitions that move, with `__metadata`.
  const std::set<PartitionId>& moving() const { return moving_; }
  // The partitions that were ever recovered from a lost majority, with `__metadata`.
  const std::set<PartitionId>& recovered() const { return recovered_; }
  const std::map<NodeId, NodeDrain>& drains() const { return drains_; }
  // Topics by name, in alphabetical order.
  const std::map<std::string, TopicId>& names() const { return names_; }
  // The deleted topics whose last record is not a tombstone.
  const std::set<TopicId>& kept_deletions() const { return kept_deletions_; }

 private:
  bool ApplyRecord(const Topic& topic);
  bool ApplyRecord(const TopicDeletion& deletion);
  bool ApplyRecord(const NextIds& next);
  bool ApplyRecord(const ClusterLevel& level);
  bool ApplyRecord(const FoundingMark& mark);
  bool ApplyRecord(const NodeDrain& drain);
  bool ApplyRecord(const CatalogRecovery& recovery);
  bool ApplyRecord(const AccessRecord& record);
  bool ApplyPlan(Offset offset, const PartitionPlan& plan);
  void NoteMove(const PartitionPlan& plan);

  Offset position_;
  NextIds next_;
  std::optional<NodeId> node_id_floor_;
  std::map<NodeId, Broker> brokers_;
  std::map<DirectoryId, Directory> directories_;
  std::map<TopicId, Topic> topics_;
  std::map<std::string, TopicId> names_;
  std::map<PartitionId, PartitionPlan> partitions_;
  // Partitions whose topic has not come yet. After a fold, a changed topic follows its partitions.
  std::map<PartitionId, PartitionPlan> early_;
  std::optional<PartitionPlan> metadata_plan_;
  std::set<PartitionId> moving_;
  std::map<NodeId, NodeDrain> drains_;
  std::set<TopicId> retaining_;
  std::set<TopicId> kept_deletions_;
  std::map<int64_t, CatalogRecovery> recoveries_;
  std::set<TopicId> found_;
  std::set<PartitionId> recovered_;
  access::Entries access_;
  bool access_founded_ = false;
  uint32_t format_level_ = 0;
  uint32_t founding_number_ = 0;
  bool has_next_ = false;
};

}  // namespace quorum::controller
