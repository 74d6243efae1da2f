// Catalog: the nodes, topics and partitions of the cluster and the assignment of replicas, as the
// committed records of `__metadata` describe them. The catalog holds the intended state; the actual
// voters of a partition are in that partition's own log (docs/architecture.md 7). A Catalog is a
// pure function of the records below `position`, so all nodes that have read equally far hold the
// same one.
//
// Guarantees:
//   1. topic ids and producer ids are never reused: next_topic_id and next_producer_id are above
//      every id that was ever in a record, and never fall;
//   2. names are unique among the topics that exist;
//   3. a partition is in the catalog exactly as long as its topic is;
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

#include "service/base/cleanup_policy.h"
#include "service/base/ids.h"
#include "service/base/process_start.h"

namespace quorum::controller {

struct ListenerEndpoint {
  std::string listener;
  std::string address;

  friend bool operator==(const ListenerEndpoint& a, const ListenerEndpoint& b) {
    return a.listener == b.listener && a.address == b.address;
  }
};

// A process that has registered (KIP-631).
struct Broker {
  ReplicaKey key;
  Incarnation incarnation;
  std::vector<ListenerEndpoint> endpoints;
  std::string software_version;
  // The highest format level that the process supports.
  uint32_t format_level = 0;

  friend bool operator==(const Broker& a, const Broker& b) {
    return a.key == b.key && a.incarnation == b.incarnation && a.endpoints == b.endpoints &&
           a.software_version == b.software_version && a.format_level == b.format_level;
  }
};

// A data directory that has registered at least once, and which of its starts count
// (service/base/process_start.h).
struct Directory {
  DirectoryId id;
  NodeId node;
  // The start that was accepted last.
  StartChain accepted;
  // Refused starts, which had forgotten something. Bounded by kRefusedStartsMax, newest last.
  std::vector<StartId> refused;
};

struct Topic {
  TopicId id;
  std::string name;
  uint32_t partition_count = 0;
  uint32_t replica_count = 0;
  CleanupPolicy policy = {};
  // The topic that was deleted to give its name to this one.
  std::optional<TopicId> replaces = std::nullopt;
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
  // The offset of the record that created the partition. In a record, 0 stands for the record's own
  // offset. Programs of level 0 always wrote 0; the value matters only during kCreating.
  Offset created_at;
  // The offset of its newest record. A fold keeps the offsets of records.
  Offset version;
  // Only for a restored partition: the start that its replicas are born with.
  std::optional<OffsetAndEpoch> origin = std::nullopt;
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

// The format level of the cluster (service/base/format_level.h).
struct ClusterLevel {
  uint32_t level = 0;
};

// One committed record of the catalog, decoded (catalog_records.h).
using CatalogRecord =
    std::variant<Broker, Directory, Topic, PartitionPlan, TopicDeletion, NextIds, ClusterLevel>;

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
  uint32_t format_level() const { return format_level_; }
  // True at level 0 if a program of that level has ever registered, or has written a registration.
  bool had_older_program() const { return format_level_ == 0 && had_older_program_; }
  // True if some topic deletes records by their age or size.
  bool has_retention() const { return !retaining_.empty(); }
  // True if the topic has existed and is gone. A topic that is newer than this catalog is absent
  // too.
  bool IsDeleted(TopicId id) const;
  // The number of records that a fold keeps.
  size_t CountLiveRecords() const;

  const Topic* FindTopic(const std::string& name) const;
  const Topic* FindTopic(TopicId id) const;
  const PartitionPlan* FindPartition(PartitionId id) const;
  const Broker* FindBroker(NodeId id) const;
  const Directory* FindDirectory(const DirectoryId& id) const;

  const std::map<NodeId, Broker>& brokers() const { return brokers_; }
  const std::map<DirectoryId, Directory>& directories() const { return directories_; }
  const std::map<TopicId, Topic>& topics() const { return topics_; }
  const std::map<PartitionId, PartitionPlan>& partitions() const { return partitions_; }
  // Topics by name, in alphabetical order.
  const std::map<std::string, TopicId>& names() const { return names_; }
  // The deleted topics whose last record is not a tombstone.
  const std::set<TopicId>& kept_deletions() const { return kept_deletions_; }

 private:
  bool ApplyRecord(Offset offset, const Broker& broker);
  bool ApplyRecord(Offset offset, const Directory& directory);
  bool ApplyRecord(Offset offset, const Topic& topic);
  bool ApplyRecord(Offset offset, const PartitionPlan& plan);
  bool ApplyRecord(Offset offset, const TopicDeletion& deletion);
  bool ApplyRecord(Offset offset, const NextIds& next);
  bool ApplyRecord(Offset offset, const ClusterLevel& level);

  Offset position_;
  NextIds next_;
  std::map<NodeId, Broker> brokers_;
  std::map<DirectoryId, Directory> directories_;
  std::map<TopicId, Topic> topics_;
  std::map<std::string, TopicId> names_;
  std::map<PartitionId, PartitionPlan> partitions_;
  // Partitions whose topic has not come yet. After a fold, a changed topic follows its partitions.
  std::map<PartitionId, PartitionPlan> early_;
  std::set<TopicId> retaining_;
  std::set<TopicId> kept_deletions_;
  uint32_t format_level_ = 0;
  bool had_older_program_ = false;
  bool has_next_ = false;
};

}  // namespace quorum::controller
