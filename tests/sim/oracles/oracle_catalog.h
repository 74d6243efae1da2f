// CatalogOracle: replays the committed records of `__metadata`, the catalog of the cluster, on its
// own, and checks that all nodes act according to them (docs/internals/architecture.md, "The
// metadata log"):
//
//   * No committed record contradicts an earlier one: ids are never reused, and names are unique.
//   * Nodes that have read up to the same offset hold the same catalog. No node has read beyond the
//     committed records.
//   * A node says that a topic does not exist only after it has read everything that was committed
//     when its process started.
//   * A replica is born only if a committed record has created the partition. It starts from the
//     first voters only if that record names it by its exact key, and if its directory has never
//     held the partition before.
//   * A tombstone is dropped only after a committed record has deleted the partition. An assigned
//     replica is buried only then, or after both a plan and a committed voter set have left it out
//     (I23).
//   * An assignment changes only after the partition was created, and with a higher plan version.
//   * A retired directory never registers again.
//   * A generated node id has never belonged to another directory.
//   * A recovered catalog gives out no id of the records that it has lost, and deletes no replica
//     of a topic that they have created. It creates none of their partitions again.
//
// Faults and clients also ask the CatalogOracle which partitions exist.
//
// Thread: the simulator's only one.

#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/cleanup_policy.h"
#include "base/cluster/voter_set.h"
#include "base/ids.h"
#include "service/controller/catalog/catalog.h"
#include "storage/api/write_set.h"
#include "tests/sim/disk/memory_image.h"
#include "tests/sim/oracles/oracle.h"
#include "tests/sim/oracles/replica_log.h"
#include "tests/sim/world/failure.h"
#include "tests/sim/world/statistics.h"

namespace quorum::sim {

// The committed facts about one partition.
struct PartitionFact {
  // The newest assignment. The preferred leader comes first.
  std::vector<ReplicaKey> voters;
  // All assignments by their plan version. Version 0 has the first voters.
  std::map<Offset, std::vector<ReplicaKey>> plans;
  // The catalog says that the partition has committed its first record.
  bool created = false;

  const std::vector<ReplicaKey>& first_voters() const { return plans.begin()->second; }
  bool NamesNode(NodeId node) const;
  bool NamesVoter(const ReplicaKey& key) const;
};

// The committed facts about one topic, which may be deleted.
struct TopicFact {
  std::string name;
  // The catalog offsets of the records that created and deleted the topic.
  Offset created_at;
  std::optional<Offset> deleted_at;
  // No administrator has created it: a recovered catalog has found it.
  bool found = false;
};

class CatalogOracle {
 public:
  using OnPartition = std::function<void(PartitionId, const PartitionFact&)>;
  using OnLaterRecord = std::function<void(const controller::PartitionPlan&)>;
  using OnPolicy = std::function<void(TopicId, const CleanupPolicy&)>;

  CatalogOracle(Failure* failure, Statistics* statistics, Oracle* oracle)
      : failure_(*failure), statistics_(*statistics), oracle_(*oracle) {}

  // The cluster was founded with these voters of `__metadata`.
  void OnFounded(const std::vector<ReplicaKey>& voters);
  // Calls `on_partition` twice for each partition: when its creation is committed, and when the
  // catalog marks it as created, because it has committed its first record.
  void SetObserver(OnPartition on_partition) { on_partition_ = std::move(on_partition); }
  // Calls `on_plan` for each committed record about a partition whose assignment has changed.
  void SetPlanObserver(OnLaterRecord on_plan) { on_plan_ = std::move(on_plan); }
  // Calls `on_policy` when the creation or a change of a topic is committed.
  void SetPolicyObserver(OnPolicy on_policy) { on_policy_ = std::move(on_policy); }

  // Replays the records that were committed since the last call.
  void Advance();
  // A recovery has given up the committed records from `from` on, and has committed others.
  void OnRecovered(Offset from);
  // The controller of the node has run a round. `caught_up` is true if the node says that topics
  // which it does not know do not exist.
  void CheckNode(NodeId node, const controller::Catalog& catalog, bool caught_up);
  void OnSubmit(const ProcessId& process, const storage::WriteSet& set);
  // A process starts with the data in `image`. Births that a crash has undone did not happen.
  void OnStarted(const ReplicaKey& key, const storage::MemoryImage& image);
  // The run is over.
  void Finish();

  // All partitions that exist, `__metadata` included.
  const std::map<PartitionId, PartitionFact>& partitions() const { return partitions_; }
  // All partitions that were ever deleted.
  const std::map<PartitionId, PartitionFact>& deleted() const { return deleted_; }
  // The partitions that only lost records have created, until the catalog finds them again.
  const std::map<PartitionId, PartitionFact>& forgotten() const { return forgotten_; }
  // The partition must exist, or have been deleted or forgotten.
  const PartitionFact& Fact(PartitionId partition) const;
  // Whether a committed record has retired the directory.
  bool IsRetired(const ReplicaKey& key) const { return retired_.count(key) > 0; }
  // Whether any record has deleted the topic. A recovery may have lost that record.
  bool WasDeleted(TopicId topic) const { return ever_deleted_.count(topic) > 0; }
  // Whether a record, which may be lost by now, has given this node id to this directory.
  bool HasNamed(const ReplicaKey& key) const { return named_.count(key) > 0; }
  // Call this before a recovery cuts the committed log of the partition.
  void BeforeRecovery(PartitionId partition);

  // The highest format level that a node may store. A recovery raises it before the catalog does.
  uint32_t AllowedLevel() const;
  const std::map<TopicId, TopicFact>& topics() const { return topics_; }
  const controller::Catalog& catalog() const { return catalog_; }
  Offset position() const { return catalog_.position(); }
  // Whether the partition ever had a replica on that directory.
  bool WasBorn(PartitionId partition, const ReplicaKey& key) const {
    return born_.count({partition, key}) > 0;
  }

 private:
  // Replays the committed batches below `end`.
  void Replay(Offset end);
  // The record at `offset` gives out an id that an earlier record has given out.
  void OnIdRepeated(Offset offset, const char* kind, uint64_t id);
  void Apply(Offset offset, const controller::CatalogRecord& record);
  void OnTopic(Offset offset, const controller::Topic& topic);
  void OnDeletion(Offset offset, const controller::TopicDeletion& deletion);
  void OnPlan(Offset offset, const controller::PartitionPlan& plan);
  void OnLaterPlan(const controller::PartitionPlan& plan, PartitionFact& fact);
  void OnBroker(const controller::Broker& broker);
  void OnDirectory(Offset offset, const controller::Directory& directory);
  void CheckBirth(const ProcessId& process, const storage::BirthReplica& birth);
  void CheckBurial(const ProcessId& process, const storage::BuryReplica& burial);
  // Keeps a birth that breaks the rules, and reports it only at the end of the run. The run ends
  // with its first failure, and the consequences of such a birth should have the chance to be that
  // one.
  void NoteBadBirth(const ProcessId& process, PartitionId partition, const char* what);

  Failure& failure_;
  Statistics& statistics_;
  Oracle& oracle_;
  OnPartition on_partition_;
  OnLaterRecord on_plan_;
  OnPolicy on_policy_;
  // How many batches of the committed log have been replayed.
  size_t taken_ = 0;
  controller::Catalog catalog_;
  std::map<PartitionId, PartitionFact> partitions_;
  std::map<PartitionId, PartitionFact> deleted_;
  std::map<PartitionId, PartitionFact> forgotten_;
  // The assignments before the recoveries of the catalog. Some of them are lost.
  std::map<PartitionId, std::map<Offset, std::vector<ReplicaKey>>> earlier_plans_;
  std::map<PartitionId, std::vector<LoggedVoters>> sets_before_recoveries_;
  std::map<TopicId, TopicFact> topics_;
  std::set<std::pair<PartitionId, ReplicaKey>> born_;
  std::set<ReplicaKey> retired_;
  // Recoveries take nothing from these three.
  std::set<TopicId> ever_deleted_;
  std::set<ReplicaKey> named_;
  TopicId highest_topic_;
  // The highest format level that was ever committed.
  uint32_t highest_level_ = 0;
  // The newest recovery has kept the committed records below `kept_end_`. From there up to
  // `recovered_end_` its base had other records, which were not committed before.
  Offset kept_end_;
  Offset recovered_end_;
  // The offset at which the catalog of each node was last compared.
  std::map<NodeId, Offset> compared_;
  // The end of the committed catalog when the process of each node started.
  std::map<NodeId, Offset> committed_at_start_;
  std::string bad_birth_;
};

bool Has(const std::vector<ReplicaKey>& keys, const ReplicaKey& key);
VoterSet MakeVoterSet(const std::vector<ReplicaKey>& keys);

}  // namespace quorum::sim
