// C-211 to C-213 with whole nodes: the offline steps run on their simulated disks.

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/access/entries.h"
#include "base/access/principal.h"
#include "base/access/table.h"
#include "base/generation.h"
#include "base/log/control_record.h"
#include "base/log/producer.h"
#include "base/recovery/recovery_files.h"
#include "service/controller/catalog/catalog_views.h"
#include "storage/layout/lost_majority.h"
#include "storage/layout/read_batches.h"
#include "tests/service/controller/moving_cluster.h"

namespace quorum::controller {
namespace {

using std::chrono::seconds;

class Recovery : public MovingCluster {
 protected:
  void Stop(const Nodes& nodes) {
    for (const int id : nodes) node(id).Stop();
  }
  void Restart(const Nodes& nodes) {
    for (const int id : nodes) node(id).Start();
  }
  // Gives the nodes blank disks, and starts them.
  void Replace(const Nodes& nodes) {
    for (const int id : nodes) {
      node(id).Wipe(DirectoryId{99, static_cast<uint64_t>(id)});
      node(id).Start();
    }
  }

  storage::RecoveredStore Read(int id) {
    return storage::RecoverImage(node(id).disk().image(), {}).value().store;
  }

  RecoveryPlan Plan(const Nodes& survivors, const Nodes& lost) {
    std::vector<Inspection> inspections;
    for (const int id : survivors) {
      inspections.push_back(DecodeInspection(EncodeInspection(storage::Inspect(Read(id)))).value());
    }
    std::vector<DirectoryId> directories;
    for (const int id : lost) directories.push_back(node(id).key().directory);
    const std::string file = EncodeRecoveryPlan(PlanRecovery(inspections, directories).value());
    return DecodeRecoveryPlan(file).value();
  }

  // Returns the reason of a refusal. If `interrupted`, the write is lost in a crash.
  std::string Apply(int id, const RecoveryPlan& plan, bool interrupted = false) {
    storage::MemoryDisk& disk = node(id).disk();
    storage::RecoveredStore store;
    EXPECT_FALSE(disk.Recover({Read(id).node.cluster_id, NodeId(id)}, &store).has_value());
    const auto write = storage::PrepareRecovery(store, plan, cluster().clock().WallTimeMs());
    applied_ = write.value_or(storage::RecoveryWrite());
    if (!applied_.writes.empty()) disk.Submit(applied_.writes, [] {});
    if (!interrupted) (void)disk.CompleteWrites(disk.PendingWriteSets());
    disk.Crash({0, 0});
    return write.has_value() ? "" : write.error().reason;
  }

  void Recover(const Nodes& survivors, const Nodes& lost) {
    const RecoveryPlan plan = Plan(survivors, lost);
    for (const int id : survivors) ASSERT_EQ(Apply(id, plan), "");
    Restart(survivors);
  }

  // Appends records, and waits until all running replicas have stored them as committed.
  Offset Fill(PartitionId id) {
    for (int i = 0; i < 3; ++i) Append(id);
    cluster().RunFor(seconds(2));
    return cluster().LeaderOf(id)->Find(id)->log().end();
  }

  bool IsSuperseded(int id, PartitionId partition) {
    const raft::Replica* replica = node(id).Find(partition);
    return replica != nullptr && replica->election().superseded;
  }

  void Refill(int id, PartitionId partition) {
    std::optional<shard::RefillVerdict> verdict;
    ASSERT_TRUE(node(id).shard()->Post(
        shard::RefillCall{partition, [&](shard::RefillVerdict got) { verdict = got; }}));
    ASSERT_TRUE(Await([&] { return verdict.has_value() && !IsSuperseded(id, partition); }));
  }

  template <typename Condition>
  bool Await(Condition condition) {
    return cluster().RunUntil(condition);
  }

  storage::RecoveryWrite applied_;
};

TEST_F(Recovery, C211_TwoDisksOfThreeLost_TheLogGoesOnWithAnAuditRecordAndHeals) {
  Start(3, 0);
  const PartitionId id = Create(1, 3);
  const Offset end = Fill(id);
  const std::vector<ReplicaKey> lost = {node(2).key(), node(3).key()};
  Stop({1, 2, 3});
  const RecoveryPlan plan = Plan({1}, {2, 3});
  ASSERT_EQ(plan.partitions.size(), 2u);
  ASSERT_EQ(Apply(1, plan), "");
  const storage::ReadResult read =
      storage::ReadBatches(node(1).disk().image(), {id, end, end + 1, 1});
  const auto audit = std::get<RecoveryRecord>(DecodeControlBatch(read.value().at(0)).value().at(1));
  EXPECT_EQ(audit.lost, lost);
  EXPECT_EQ(audit.old_voters.size(), 3u);
  EXPECT_EQ(audit.plan, DigestOf(EncodeRecoveryPlan(plan)));

  Restart({1});
  Append(id);
  ASSERT_TRUE(Await([&] { return catalog().IsLost(lost[0]) && catalog().IsLost(lost[1]); }));
  Replace({2, 3});
  ASSERT_TRUE(
      Await([&] { return Voters(id).size() == 3 && Voters(kMetadataPartition).size() == 3; }));
  ASSERT_TRUE(Settles());
  Stop({1});
  Append(id);
}

TEST_F(Recovery, C211_Apply_MayBeInterruptedAndRepeated) {
  Start(3, 0);
  const PartitionId id = Create(1, 3);
  Stop({1, 2, 3});
  const RecoveryPlan plan = Plan({1}, {2, 3});
  ASSERT_EQ(Apply(1, plan, /*interrupted=*/true), "");
  ASSERT_EQ(Apply(1, plan), "");
  EXPECT_EQ(applied_.bases, 2u);
  for (int round = 0; round < 2; ++round) {
    ASSERT_EQ(Apply(1, plan), "");
    EXPECT_TRUE(applied_.writes.empty());
    EXPECT_EQ(applied_.done_before, 2u);
    Restart({1});
    Append(id);
    Stop({1});
  }
}

TEST_F(Recovery, C211_PlanThatDoesNotFit_IsRefused) {
  Start(3, 0);
  const PartitionId id = Create(1, 3);
  Stop({1, 2, 3});
  RecoveryPlan plan = Plan({1}, {2, 3});
  EXPECT_EQ(Apply(2, plan), storage::kDirectoryMismatch);
  Restart({1, 2, 3});
  Fill(id);
  Stop({1, 2, 3});
  EXPECT_EQ(Apply(1, plan), storage::kPlanOutdated);
  plan.cluster_id = "other";
  EXPECT_EQ(Apply(1, plan), storage::kClusterMismatch);
}

TEST_F(Recovery, C211_OldPlanForASurvivorThatItSupersedes_IsRefused) {
  Start(5, 0, [](ControllerConfig* config) { config->metadata_voters = 5; });
  const PartitionId id = Create(1, 5);
  Fill(id);
  Stop({1, 2, 3, 4, 5});
  RecoveryPlan plan = Plan({1, 2}, {3, 4, 5});
  plan.partitions = {plan.partitions.back()};
  Survivor& other = plan.partitions.front().others.at(0);
  other.superseded = true;
  Restart({1, 2, 3, 4, 5});
  Fill(id);
  Stop({1, 2, 3, 4, 5});
  EXPECT_EQ(Apply(other.key.id.value(), plan), storage::kPlanOutdated);
}

TEST_F(Recovery, C211_PlanThatNoBaseHasApplied_RetiresNoDirectory) {
  Start(3, 2);
  const PartitionId id = CreateOn({4, 5});
  ASSERT_TRUE(Settles());
  Fill(id);
  Stop({1, 2, 3, 4, 5});
  ASSERT_EQ(Apply(1, Plan({1, 2, 3, 4}, {5})), "");
  EXPECT_TRUE(applied_.writes.empty());
  Restart({1, 2, 3, 4, 5});
  cluster().RunFor(seconds(10));
  EXPECT_FALSE(catalog().IsLost(node(5).key()));
  Append(id);
}

TEST_F(Recovery, C211_BaseDiesAfterApply_AnotherSurvivorHasTheRecords) {
  Start(5, 0, [](ControllerConfig* config) { config->metadata_voters = 5; });
  const PartitionId id = Create(1, 5);
  const Offset end = Fill(id);
  Stop({1, 2, 3, 4, 5});
  const RecoveryPlan first = Plan({1, 2}, {3, 4, 5});
  const int base = first.partitions.back().base.id.value();
  const int other = 3 - base;
  for (const int survivor : {1, 2}) ASSERT_EQ(Apply(survivor, first), "");
  Recover({other}, {base, 3, 4, 5});
  Append(id);
  const raft::Replica& replica = *node(other).Find(id);
  EXPECT_EQ(GenerationOf(replica.election().epoch), 2);
  EXPECT_EQ(GenerationOf(replica.log().epochs().EpochAt(end + -1)), 0);
  Stop({other});
  EXPECT_EQ(Apply(other, first), storage::kPlanOutdated);
}

TEST_F(Recovery, C211_SurvivorStartedBeforeItsTurn_IsSupersededUntilApply) {
  Start(5, 0, [](ControllerConfig* config) { config->metadata_voters = 5; });
  const PartitionId id = Create(1, 5);
  Fill(id);
  Stop({1, 2, 3, 4, 5});
  const RecoveryPlan plan = Plan({1, 2}, {3, 4, 5});
  const int base = plan.partitions.back().base.id.value();
  const int other = 3 - base;
  ASSERT_EQ(Apply(base, plan), "");
  Restart({1, 2});
  ASSERT_TRUE(Await([&] { return IsSuperseded(other, id); }));
  cluster().RunFor(seconds(1));
  Stop({other});
  ASSERT_EQ(Apply(other, plan), "");
  Restart({other});
  EXPECT_TRUE(Await([&] { return Voters(id) == Nodes{1, 2}; }));
}

TEST_F(Recovery, CatalogHasItsMajority_APartitionThatIsCreatingBecomesCreated) {
  Start(3, 1);
  cluster().RunFor(seconds(1));
  // Node 4 is assigned because it has fetched a moment ago, but it never reads that.
  node(4).isolated = true;
  const TopicId topic = cluster().Create("pairs", 4, 2).topic->id;
  cluster().RunFor(seconds(3));
  Stop({1, 2, 3, 4});
  const RecoveryPlan plan = Plan({1, 2, 3}, {4});
  ASSERT_FALSE(plan.partitions.empty());
  const PartitionId id = plan.partitions.front().partition;
  ASSERT_EQ(id.topic, topic);
  Recover({1, 2, 3}, {4});
  Append(id);
  ASSERT_TRUE(Await([&] { return Voters(id).size() == 2; }));
  EXPECT_EQ(catalog().FindPartition(id)->life, PartitionLife::kCreated);
  EXPECT_EQ(catalog().FindPartition(id)->recovered_in, plan.partitions.front().epoch);
  EXPECT_EQ(catalog().generation(), 0);
}

TEST_F(Recovery, C212_OldMajorityReturns_StopsAtTheFirstContactAndKeepsItsRecords) {
  Start(3, 0);
  const PartitionId id = Create(1, 3);
  Fill(id);
  Stop({1});
  Fill(id);
  Stop({2, 3});
  Recover({1}, {2, 3});
  Append(id);
  Stop({1});
  Restart({2, 3});
  const Offset end = Fill(id);
  Restart({1});
  for (const int old : {2, 3}) {
    ASSERT_TRUE(Await([&] { return IsSuperseded(old, id) && node(old).refused(); }));
    EXPECT_EQ(node(old).Find(id)->log().end(), end);
  }
  EXPECT_EQ(cluster().LeaderOf(id), &node(1));
}

// The old voters never ask the base, so only the catalog can tell them.
TEST_F(Recovery, C212_BaseWasAnObserver_TheCatalogSupersedesTheOldVoters) {
  Start(3, 2);
  const PartitionId id = CreateOn({4, 5});
  const Offset end = Fill(id);
  std::optional<bool> born;
  shard::BirthCall birth;
  birth.partition = id;
  birth.discovery_peers = {node(4).key(), node(5).key()};
  birth.done = [&] { born = true; };
  ASSERT_TRUE(node(1).shard()->Post(std::move(birth)));
  ASSERT_TRUE(Await([&] { return born.has_value() && node(1).Find(id)->exposed() == end; }));
  Stop({1, 2, 3, 4, 5});
  Recover({1, 2, 3}, {4, 5});
  Append(id);
  ASSERT_TRUE(Await([&] { return catalog().FindPartition(id)->recovered_in > Epoch(0); }));
  Stop({1});
  Restart({4, 5});
  EXPECT_TRUE(Await([&] { return IsSuperseded(4, id) && IsSuperseded(5, id); }));
}

TEST_F(Recovery, C212_SupersededReplicaIsRefilled_AndAddedAgain) {
  Start(3, 1);
  const PartitionId id = CreateOn({1, 2, 3});
  const Offset end = Fill(id);
  // Node 4 is assigned and has the records, but no voter has reached it, so it does not vote.
  node(4).on_call = [](shard::ShardCall& call) {
    return !std::holds_alternative<shard::PlanCall>(call);
  };
  ASSERT_EQ(Alter(Entry(id, {1, 2, 3, 4})).error, ControllerError::kNone);
  ASSERT_TRUE(Await([&] { return node(4).HasReplica(id) && node(4).Find(id)->exposed() >= end; }));
  Stop({1, 2, 3, 4});
  node(4).on_call = nullptr;
  Recover({1}, {2, 3});
  Restart({4});
  ASSERT_TRUE(Await([&] { return IsSuperseded(4, id); }));
  cluster().RunFor(seconds(5));
  EXPECT_EQ(Voters(id), Nodes{1});
  Refill(4, kMetadataPartition);
  Refill(4, id);
  EXPECT_TRUE(Await([&] { return Voters(id) == Nodes{1, 4}; }));
}

TEST_F(Recovery, C213_MoveIsLost_TheNodeThatHasThePartitionReportsIt) {
  Start(3, 1);
  const PartitionId id = CreateOn({2});
  cluster().RunFor(seconds(1));
  Stop({1});
  ASSERT_EQ(Alter(Entry(id, {4})).error, ControllerError::kNone);
  ASSERT_TRUE(Await([&] { return Voters(id) == Nodes{4}; }));
  const Offset end = Fill(id);
  Stop({2, 3, 4});
  Recover({1}, {2, 3});
  ASSERT_TRUE(Await([&] { return node(1).HasReplica(id); }));
  Restart({4});
  ASSERT_TRUE(Await([&] { return Voters(id) == Nodes{1}; }));
  EXPECT_GE(node(1).Find(id)->log().end(), end);
  EXPECT_TRUE(Await([&] { return !node(4).HasReplica(id); }));
}

TEST_F(Recovery, LostRecordsAddedPartitions_TheyAreFoundAndNeverCreatedAgain) {
  Start(3, 1);
  const TopicId id = CreateOn({1}).topic;
  const std::string name = catalog().FindTopic(id)->name;
  const auto grow = [this](const std::string& topic) {
    return cluster().Ask(TopicAlteration{topic, {}, {}, kNever, 4});
  };
  cluster().RunFor(seconds(1));
  Stop({1});
  cluster().RunFor(seconds(5));
  const auto grown = grow(name).topic;
  PartitionId added{id, 1};
  while (grown->partitions.at(added.index).assignment.front() != node(4).key()) ++added.index;
  const Offset end = Fill(added);
  Stop({2, 3, 4});
  Recover({1}, {2, 3});
  EXPECT_EQ(grow(name).field, "partitions");
  EXPECT_EQ(catalog().FindTopic(id)->partition_count, 1u);
  Restart({4});
  ASSERT_TRUE(Await([&] { return catalog().FindPartition(added) != nullptr; }));
  EXPECT_EQ(MakeTopicView(catalog(), *catalog().FindTopic(name))->partitions.size(),
            added.index + 1);
  EXPECT_GE(node(4).Find(added)->log().end(), end);
  ASSERT_EQ(cluster().Create("later", 1, 1).error, ControllerError::kNone);
  EXPECT_EQ(grow("later").error, ControllerError::kNone);
}

// Node 1 misses everything that Diverge does, and its copy of the catalog is the one that survives.
class OldCatalog : public Recovery {
 protected:
  void Diverge() {
    Start(3, 1);
    old_ = CreateOn({1, 2, 3});
    moved_ = CreateOn({4});
    cluster().RunFor(seconds(1));
    Stop({1});
    cluster().RunFor(seconds(5));
    for (const Nodes& nodes : {Nodes{2}, Nodes{4}}) {
      ASSERT_EQ(Alter(Entry(moved_, nodes)).error, ControllerError::kNone);
      ASSERT_TRUE(Await([&] { return Voters(moved_) == nodes; }));
    }
    const auto topic = cluster().Create("newer", 3, 1).topic;
    for (uint32_t index = 0; index < 3; ++index) {
      if (topic->partitions[index].assignment.front() == node(4).key()) newer_ = {topic->id, index};
    }
    newer_end_ = Fill(newer_);
    producer_ = cluster().AllocateProducerIds(10).first_producer_id;
    // The recovered catalog knows only an earlier start of this node.
    Stop({4});
    Restart({4});
    cluster().RunFor(seconds(3));
    Stop({2, 3});
  }

  const Topic* AwaitFound() {
    const std::string name = "recovered-" + std::to_string(newer_.topic.value());
    EXPECT_TRUE(Await([&] { return node(4).controller().catalog().FindTopic(name) != nullptr; }));
    return catalog().FindTopic(name);
  }

  PartitionId old_;
  PartitionId moved_;
  PartitionId newer_;
  Offset newer_end_;
  int64_t producer_ = 0;
};

TEST_F(OldCatalog, C213_NodeWasDown_ItsNewerTopicReturnsAndCanBeDeleted) {
  Diverge();
  Stop({4});
  Recover({1}, {2, 3});
  Append(old_);
  Restart({4});
  const Topic* found = AwaitFound();
  ASSERT_NE(found, nullptr);
  EXPECT_EQ(found->id, newer_.topic);
  EXPECT_EQ(MakeTopicView(catalog(), *found)->partitions.size(), newer_.index + 1);
  EXPECT_GE(node(4).Find(newer_)->log().end(), newer_end_);
  Append(newer_);
  ASSERT_EQ(cluster().Delete(found->name).error, ControllerError::kNone);
  ASSERT_TRUE(Await([&] { return !node(4).HasReplica(newer_); }));
  cluster().RunFor(seconds(2));
  EXPECT_EQ(catalog().FindTopic(newer_.topic), nullptr);
}

TEST_F(OldCatalog, C213_NodeWasNotStopped_GetsTheRecoveredCatalog) {
  Diverge();
  Recover({1}, {2, 3});
  ASSERT_NE(AwaitFound(), nullptr);
  EXPECT_EQ(node(4).controller().catalog().FindTopic("newer"), nullptr);
  EXPECT_TRUE(IsSuperseded(4, kMetadataPartition));
  EXPECT_TRUE(node(4).controller().registered());
  Refill(4, kMetadataPartition);
  EXPECT_TRUE(Await([&] { return ViewOf(4).live == true; }));
}

TEST_F(OldCatalog, C213_NoIdIsGivenTwice_AndTheClusterChangesAsBefore) {
  Diverge();
  Stop({4});
  const Offset version = Read(4).catalog_position;
  Recover({1}, {2, 3});
  // These are the first changes that the controller is asked for.
  const TopicId fresh = cluster().Create("fresh", 1, 1).topic->id;
  EXPECT_GT(fresh, newer_.topic);
  EXPECT_GE(cluster().AllocateProducerIds(1).first_producer_id, producer_ + 10);
  EXPECT_GT(catalog().node_id_floor(), NodeId(1 << 20));
  Append({fresh, 0});
  Restart({4});
  ASSERT_TRUE(Await([&] { return IsSuperseded(4, kMetadataPartition); }));
  Refill(4, kMetadataPartition);
  cluster().Join(5);
  ASSERT_TRUE(Await([&] { return cluster().AllRegistered() && ViewOf(4).live == true; }));
  // The log of this partition has a plan version that the old copy never reached.
  ASSERT_TRUE(Await([&] { return !catalog().FindPartition(moved_)->moving(); }));
  EXPECT_GT(catalog().FindPartition(moved_)->version, version);
  ASSERT_EQ(Alter(Entry(moved_, {5})).error, ControllerError::kNone);
  EXPECT_TRUE(Await([&] { return Voters(moved_) == Nodes{5}; }));
  // Node 4 has stored a position that the offsets of this catalog may not have reached.
  const TopicId wide = cluster().Create("wide", 3, 1).topic->id;
  for (uint32_t index = 0; index < 3; ++index) Append({wide, index});
}

TEST_F(Recovery, Access_IsThatOfTheCopyOnEveryNode_AndNoFirstAdministratorIsWritten) {
  Start(3, 1);
  const std::set<access::AclEntry> kept = {{"cn:kept", access::Role::kObserve}};
  AccessAlteration alteration{{}, access::kNode};
  alteration.change.put_grants = {*kept.begin()};
  ASSERT_EQ(cluster().Ask(alteration).error, ControllerError::kNone);
  cluster().RunFor(seconds(1));
  Stop({1});
  alteration.change.put_grants = {{"cn:lost", access::Role::kAdmin}};
  ASSERT_EQ(cluster().Ask(alteration).error, ControllerError::kNone);
  const auto grants_of = [&](int id) {
    const auto table = node(id).controller().view().Access().Get();
    return table == nullptr ? std::set<access::AclEntry>() : table->entries().grants;
  };
  ASSERT_TRUE(Await([&] { return grants_of(4).size() == 2; }));
  Stop({2, 3});
  cluster().configure = [](ControllerConfig* config) {
    config->first_admins.put_grants = {{"cn:first", access::Role::kAdmin}};
  };
  Recover({1}, {2, 3});
  EXPECT_TRUE(Await([&] { return grants_of(1) == kept && grants_of(4) == kept; }));
  cluster().RunFor(seconds(2));
  EXPECT_EQ(catalog().access().grants, kept);
}

TEST_F(Recovery, Report_MalformedOrFromAStranger_ChangesNothing) {
  Start(3, 0);
  const PartitionId id = Create(1, 3);
  RecoveryNotice sound;
  sound.key = node(1).key();
  sound.start = catalog().FindDirectory(sound.key.directory)->accepted.present;
  sound.report = {{node(3).key()}, {{id, Epoch(kEpochsPerGeneration), {node(1).key()}}}};
  std::vector<RecoveryNotice> bad(5, sound);
  ++bad[0].start.nonce;
  bad[1].report.lost.push_back(ReplicaKey());
  bad[2].report.partitions[0].voters.clear();
  bad[3].report.partitions[0].recovered_in = kEpochLimit;
  bad[4].report.partitions.push_back(sound.report.partitions[0]);
  for (const RecoveryNotice& notice : bad) {
    EXPECT_EQ(Register(cluster(), notice).error, ControllerError::kInvalidRequest);
  }
  EXPECT_FALSE(catalog().IsLost(node(3).key()));
  EXPECT_EQ(Register(cluster(), sound).error, ControllerError::kNone);
  EXPECT_TRUE(catalog().IsLost(node(3).key()));
}

// The survivor has installed a snapshot, but has not fetched the record that adopts it.
TEST_F(Recovery, SurvivorLacksTheAdoptionOfItsSnapshot_AdoptsItAgain) {
  Start(3, 0, [](ControllerConfig* config) { config->fold_dead_min = 50; });
  Stop({1});
  Offset last;
  for (int i = 0; i < 60; ++i) last = cluster().AllocateProducerIds(1).catalog_offset;
  const auto is_trimmed = [&](int id) {
    return node(id).FindStart(kMetadataPartition)->point().offset > last;
  };
  ASSERT_TRUE(cluster().RunUntil([&] { return is_trimmed(2) && is_trimmed(3); }, seconds(90)));
  node(1).on_answer = [](shard::LaneResponse& response) {
    if (auto* answer = std::get_if<shard::FetchAnswer>(&response.body)) {
      for (shard::FetchAnswerEntry& entry : answer->entries) entry.batches.clear();
    }
  };
  Restart({1});
  ASSERT_TRUE(Await([&] { return is_trimmed(1); }));
  cluster().RunFor(seconds(1));
  const LogStart start = *node(1).FindStart(kMetadataPartition);
  ASSERT_EQ(node(1).Find(kMetadataPartition)->log().end(), start.point().offset);
  Stop({1, 2, 3});
  Recover({1}, {2, 3});
  cluster().RunFor(seconds(3));
  const Offset end = node(1).Find(kMetadataPartition)->log().end();
  const storage::ReadResult read = storage::ReadBatches(
      node(1).disk().image(), {kMetadataPartition, start.point().offset, end, 1 << 20});
  EXPECT_TRUE(std::any_of(read.value().begin(), read.value().end(), [&](const RecordBatch& batch) {
    const auto point = HeaderOf(batch)->point;
    return point != nullptr && point->adopt.has_value() && point->adopt->image == start.image;
  }));
}

// Lost records have assigned the replica, so it may hold a copy that the recovery needs.
TEST_F(Recovery, C213_PlanOfTheOldCatalog_DeletesNoReplicaBeforeItIsRenewed) {
  Start(3, 2);
  const PartitionId id = CreateOn({5});
  const Offset version = catalog().FindPlan(id)->version;
  cluster().RunFor(seconds(1));
  Stop({1});
  for (const int holder : {4, 5}) DropPlans(holder);
  ASSERT_EQ(Alter(Entry(id, {4, 5})).error, ControllerError::kNone);
  cluster().RunFor(seconds(2));
  Stop({2, 3});
  // Node 4 reads the recovered catalog up to the record of the recovery, and no further.
  const auto known = [&]() -> const Catalog& { return node(4).controller().catalog(); };
  node(4).on_answer = [&](shard::LaneResponse& response) {
    auto* answer = std::get_if<shard::FetchAnswer>(&response.body);
    if (answer == nullptr) return;
    for (shard::FetchAnswerEntry& entry : answer->entries) {
      if (entry.partition != kMetadataPartition || entry.batches.empty()) continue;
      const bool stops = known().generation() > 0;
      if (stops) entry.high_watermark = known().position();
      entry.batches.erase(entry.batches.begin() + (stops ? 0 : 1), entry.batches.end());
    }
  };
  Recover({1}, {2, 3});
  ASSERT_TRUE(Await([&] { return known().generation() > 0 && node(4).controller().caught_up(); }));
  ASSERT_EQ(known().FindPlan(id)->version, version);
  node(4).on_call = nullptr;
  EXPECT_FALSE(cluster().RunUntil([&] { return !node(4).HasReplica(id); }, seconds(10)));
}

}  // namespace
}  // namespace quorum::controller
