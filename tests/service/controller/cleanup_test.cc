// Topic settings, restores and the folding of the catalog, over real shards.

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/cluster/founding_number.h"
#include "base/log/producer.h"
#include "base/log/record_codec.h"
#include "base/prng.h"
#include "tests/service/controller/mini_cluster.h"
#include "tests/sim/disk/simulated_images.h"

namespace quorum::controller {

namespace {

using std::chrono::seconds;
using Error = ControllerError;
using Kind = CleanupPolicy::Kind;

TopicCreation Creation(const std::string& name, topics::TopicConfig config = {}) {
  TopicCreation creation;
  creation.name = name;
  creation.config = std::move(config);
  return creation;
}

TopicCreation Retained(const std::string& name) {
  return Creation(name, {{"cleanup.policy", "delete"}, {"retention.ms", "1000"}});
}

const Catalog& CatalogOf(MiniNode& node) { return node.controller().catalog(); }
Offset ImageEnd(MiniNode& node) { return node.FindStart(kMetadataPartition)->image.end; }

// Three voters and the observer 4.
class CleanupTest : public testing::Test {
 protected:
  void SetUp() override { Settle(); }

  // Waits until all running nodes are registered and have the same catalog.
  void Settle() {
    ASSERT_TRUE(cluster_.RunUntil([&] {
      MiniNode* leader = cluster_.Controller();
      const std::vector<MiniNode*> up = cluster_.Up();
      return leader != nullptr && std::all_of(up.begin(), up.end(), [&](MiniNode* node) {
               return node->controller().view().CaughtUp() &&
                      CatalogOf(*node).position() == CatalogOf(*leader).position();
             });
    }));
    cluster_.RunFor(std::chrono::milliseconds(500));
  }

  void Restart(int id) {
    cluster_.node(id).Stop();
    cluster_.node(id).Start();
    Settle();
  }

  ControllerResult Create(const TopicCreation& creation) { return cluster_.Ask(creation); }
  // Creates a topic with one partition on all four nodes.
  PartitionId Spread(TopicCreation creation) {
    creation.replicas = 4;
    const ControllerResult created = Create(creation);
    CHECK(created.error == Error::kNone) << created.message;
    Settle();
    return PartitionId{created.topic->id, 0};
  }
  ControllerResult Alter(const std::string& name, const topics::TopicConfig& config,
                         std::optional<TopicId> id = std::nullopt) {
    return cluster_.Ask(TopicAlteration{name, id, config});
  }

  // Writes enough dead records for an early fold, and waits until the log begins above them.
  void Fold() {
    Offset last;
    for (int i = 0; i < 60; ++i) last = cluster_.AllocateProducerIds(1).catalog_offset;
    ASSERT_TRUE(cluster_.RunUntil(
        [&] { return leader().FindStart(kMetadataPartition)->point().offset > last; },
        seconds(90)));
  }

  // Collects the calls of this kind that the observer's controller makes from now on.
  template <typename Call>
  std::shared_ptr<std::vector<Call>> Watch() {
    auto calls = std::make_shared<std::vector<Call>>();
    observer().on_call = [calls, next = observer().on_call](shard::ShardCall& call) {
      if (next && !next(call)) return false;
      if (const auto* found = std::get_if<Call>(&call)) calls->push_back(*found);
      return true;
    };
    return calls;
  }

  // The observer's shard refuses calls of this kind while `full_` is set.
  template <typename Call>
  void RefuseWhileFull() {
    observer().on_call = [this](shard::ShardCall& call) {
      return !full_ || !std::holds_alternative<Call>(call);
    };
  }

  void DamageCatalogOfObserver() {
    observer().Stop();
    Prng prng(1);
    ASSERT_TRUE(observer().disk().FlipBitOfLog(kMetadataPartition, &prng));
    observer().Start();
    ASSERT_TRUE(observer().Find(kMetadataPartition)->quarantine().has_value());
  }

  MiniNode& leader() { return *CHECK_NOTNULL(cluster_.Controller()); }
  MiniNode& observer() { return cluster_.node(4); }

  bool full_ = false;
  MiniCluster cluster_{3, 1, [](ControllerConfig* config) {
                         config->fold_dead_min = 50;
                         config->image_piece_bytes = 40;
                       }};
};

TEST_F(CleanupTest, EachSettingOutlastsAFoldAndARestart) {
  const topics::TopicConfig keys = {
      {"cleanup.policy", "compact"}, {"history.ms", "5"}, {"key.partitioner", "murmur2"}};
  topics::TopicConfig by_prefix = keys;
  by_prefix["key.partitioner"] = "prefix";
  Spread(Creation("keys", keys));
  Spread(Creation("tenants", by_prefix));
  const topics::TopicConfig further = {{"deletion.protection", "true"},
                                       {"max.compaction.lag.ms", "9000"},
                                       {"lead.timeout.ms", "20000"},
                                       {"lead.standbys", "1"},
                                       {"tenant.bytes", "7000"}};
  EXPECT_EQ(Alter("tenants", further).error, Error::kNone);
  EXPECT_EQ(Alter("keys", {{"tenant.bytes", "7000"}}).field, "config");
  EXPECT_EQ(Alter("tenants", {{"tenant.bytes", "0"}}).field, "config");
  EXPECT_EQ(Alter("tenants", keys).field, "config");
  EXPECT_EQ(Alter("keys", by_prefix).field, "config");
  Fold();
  Restart(4);
  const CleanupPolicy policy = CatalogOf(observer()).FindTopic("tenants")->policy;
  EXPECT_EQ(policy.partitioner, KeyPartitioner::kPrefix);
  EXPECT_TRUE(policy.deletion_protection);
  EXPECT_EQ(policy.compaction_lag_ms, 9000);
  EXPECT_EQ(policy.tenant_bytes, 7000u);
  EXPECT_EQ(policy.lead, (LeadSettings{20'000, 20'000, 1}));
  EXPECT_EQ(topics::ParseTopicConfig(topics::FormatTopicConfig(policy)).value(), policy);
}

TEST_F(CleanupTest, ProtectedTopic_IsNeitherDeletedNorReplacedUntilThatIsLifted) {
  TopicCreation restore = Creation("a", {{"deletion.protection", "true"}});
  restore.replaces = Spread(Creation("a")).topic;
  const ControllerResult made = Create(restore);
  ASSERT_EQ(made.error, Error::kNone);
  // The retry of the replacement that has made the topic replaces nothing.
  EXPECT_EQ(Create(restore).error, Error::kNone);
  restore.replaces = made.topic->id;
  EXPECT_EQ(Create(restore).error, Error::kDeletionProtected);
  EXPECT_EQ(Alter("a", {{"cleanup.policy", "delete"}}).error, Error::kNone);
  TopicRemoval removal;
  removal.name = "a";
  const ControllerResult refused = cluster_.Ask(removal);
  EXPECT_EQ(refused.error, Error::kDeletionProtected);
  EXPECT_NE(refused.message.find("quorumctl topic alter a --config=deletion.protection=false"),
            std::string::npos);
  EXPECT_EQ(Alter("a", {{"deletion.protection", "yes"}}).field, "config");
  EXPECT_EQ(Alter("a", {{"deletion.protection", "false"}}).error, Error::kNone);
  EXPECT_EQ(cluster_.Ask(removal).deleted, made.topic->id);
}

TEST_F(CleanupTest, LeadSettings_OutOfRangeOrAtOdds_AreRefused) {
  Spread(Creation("jobs", {{"lead.timeout.ms", "20000"}, {"lead.grace.ms", "15000"}}));
  const topics::TopicConfig wrong[] = {{{"lead.timeout.ms", "499"}, {"lead.grace.ms", "0"}},
                                       {{"lead.timeout.ms", "3600001"}},
                                       {{"lead.timeout.ms", ""}},
                                       {{"lead.grace.ms", "20001"}},
                                       {{"lead.grace.ms", "-1"}},
                                       {{"lead.standbys", "2"}},
                                       {{"lead.standbys", "yes"}}};
  for (const topics::TopicConfig& config : wrong) EXPECT_EQ(Alter("jobs", config).field, "config");
  EXPECT_EQ(Alter("jobs", {{"lead.timeout.ms", ""}, {"lead.grace.ms", ""}}).topic->policy,
            topics::NewTopicPolicy());
}

TEST_F(CleanupTest, BadSettings_AreRefused) {
  EXPECT_EQ(Create(Creation("a", {{"cleanup.policy", "x"}})).field, "config");
  Spread(Creation("table", {{"cleanup.policy", "compact"}}));
  Spread(Creation("plain"));
  EXPECT_EQ(Alter("table", {{"cleanup.policy", "delete"}}).field, "config");
  EXPECT_EQ(Alter("plain", {{"cleanup.policy", "compact"}}).field, "config");
  EXPECT_EQ(Alter("plain", {{"retention.ms", "1"}}).field, "config");
  EXPECT_EQ(Alter("plain", {}).field, "config");
  const topics::TopicConfig good = {{"segment.bytes", "9000"}};
  EXPECT_EQ(Alter("table", good, TopicId(99)).error, Error::kUnknownTopic);
  EXPECT_EQ(Alter("other", good).error, Error::kUnknownTopic);
  EXPECT_EQ(Alter("__metadata", good).error, Error::kInternalTopic);
  for (int i = 0; i < 2; ++i) EXPECT_EQ(Alter("table", good).topic->policy.segment_bytes, 9000u);
}

TEST_F(CleanupTest, Settings_ReachTheReplicaAtBirthAndAfterAStart) {
  const auto births = Watch<shard::BirthCall>();
  const PartitionId id = Spread(Retained("a"));
  EXPECT_EQ(births->at(0).policy.retention_ms, 1000);
  const auto calls = Watch<shard::PolicyCall>();
  Restart(4);
  std::map<PartitionId, CleanupPolicy> told;
  for (const shard::PolicyCall& call : *calls) told[call.partition] = call.policy;
  EXPECT_EQ(told[id].retention_ms, 1000);
  EXPECT_EQ(told[kMetadataPartition].kind, Kind::kCompact);
}

TEST_F(CleanupTest, View_IsRenewedOnlyWhileATopicHasRetention) {
  const auto views = Watch<shard::CatalogViewCall>();
  Spread(Retained("a"));
  cluster_.RunFor(seconds(11));
  ASSERT_EQ(views->size(), 3u);
  EXPECT_GT(views->back().fresh_until, cluster_.clock().Now() + seconds(5));
  ASSERT_EQ(Alter("a", {{"retention.ms", "-1"}}).error, Error::kNone);
  cluster_.RunFor(seconds(6));
  EXPECT_EQ(views->size(), 3u);
}

TEST_F(CleanupTest, LongerRetention_EndsTheOldViewWithinTenSeconds) {
  Spread(Retained("a"));
  // First the node cannot tell its replica of the change, then it cannot even read the change.
  for (const int retention_ms : {2000, 3000}) {
    retention_ms == 2000 ? RefuseWhileFull<shard::PolicyCall>()
                         : RefuseWhileFull<shard::ReadCall>();
    const auto views = Watch<shard::CatalogViewCall>();
    const auto policies = Watch<shard::PolicyCall>();
    full_ = true;
    cluster_.RunFor(seconds(6));
    ASSERT_EQ(Alter("a", {{"retention.ms", absl::StrCat(retention_ms)}}).error, Error::kNone);
    cluster_.RunFor(seconds(10));
    ASSERT_FALSE(views->empty());
    EXPECT_LE(views->back().fresh_until, cluster_.clock().Now());
    full_ = false;
    cluster_.RunFor(seconds(1));
    EXPECT_EQ(policies->at(0).policy.retention_ms, retention_ms);
    EXPECT_GT(views->back().fresh_until, cluster_.clock().Now());
  }
}

// The node has missed a longer retention and the deletion, and gets both with a snapshot.
TEST_F(CleanupTest, TopicThatASnapshotLacks_KeepsItsRecordsUntilItIsBuried) {
  const PartitionId gone = Spread(Retained("gone"));
  RefuseWhileFull<shard::BuryCall>();
  const auto policies = Watch<shard::PolicyCall>();
  full_ = true;
  observer().isolated = true;
  cluster_.RunFor(seconds(5));
  ASSERT_EQ(Alter("gone", {{"retention.ms", "900000"}}).error, Error::kNone);
  ASSERT_EQ(cluster_.Delete("gone").error, Error::kNone);
  Fold();
  observer().isolated = false;
  Settle();
  ASSERT_TRUE(observer().HasReplica(gone));
  EXPECT_TRUE(std::any_of(policies->begin(), policies->end(), [&](const shard::PolicyCall& call) {
    return call.partition == gone && call.policy.kind == Kind::kNone;
  }));
}

TEST_F(CleanupTest, ControllerWithoutAMajority_DoesNotSayThatATopicExists) {
  Spread(Creation("a"));
  EXPECT_EQ(Create(Creation("a")).error, Error::kTopicAlreadyExists);
  leader().isolated = true;
  EXPECT_EQ(Create(Creation("a")).error, Error::kNotController);
}

TEST_F(CleanupTest, C189_Restore_ReplacesTheTopicOnceAndBeginsAtItsOrigin) {
  const PartitionId old = Spread(Creation("a"));
  const OffsetAndEpoch origin{Offset(500), Epoch(9)};
  TopicCreation restore = Creation("a");
  restore.partitions = 4;
  restore.replicas = 1;
  restore.replaces = old.topic;
  restore.origins = {origin};
  EXPECT_EQ(Create(restore).field, "origins");
  restore.origins.assign(4, OffsetAndEpoch{kOffsetLimit, Epoch(1)});
  EXPECT_EQ(Create(restore).field, "origins");
  restore.origins = {origin, origin, origin, std::nullopt};
  const ControllerResult made = Create(restore);
  ASSERT_EQ(made.error, Error::kNone);
  EXPECT_TRUE(CatalogOf(leader()).IsDeleted(old.topic));
  cluster_.RunFor(seconds(3));
  EXPECT_FALSE(observer().HasReplica(old));
  for (uint32_t index = 0; index < 4; ++index) {
    const PartitionId id{made.topic->id, index};
    const OffsetAndEpoch start = restore.origins[index].value_or(OffsetAndEpoch());
    ASSERT_NE(cluster_.LeaderOf(id), nullptr);
    EXPECT_EQ(cluster_.LeaderOf(id)->FindStart(id)->point(), start);
    EXPECT_GT(cluster_.LeaderOf(id)->Find(id)->election().epoch, start.epoch);
    EXPECT_EQ(CatalogOf(leader()).FindPartition(id)->life, PartitionLife::kCreated);
  }
  const ControllerResult again = Create(restore);
  EXPECT_EQ(again.error, Error::kNone);
  EXPECT_EQ(again.topic->id, made.topic->id);
  restore.origins[3] = origin;
  EXPECT_EQ(Create(restore).error, Error::kTopicAlreadyExists);
  restore.name = "b";
  EXPECT_EQ(Create(restore).error, Error::kUnknownTopic);
}

TEST_F(CleanupTest, RestoreAfterAnEpoch_ElectsAboveItAndKeepsItsOrigin) {
  TopicCreation restore = Creation("a");
  restore.after_epoch = Epoch(700);
  EXPECT_EQ(Create(restore).field, "after_epoch");
  restore.origins = {OffsetAndEpoch{Offset(500), Epoch(9)}};
  for (const Epoch invalid : {Epoch(-1), kEpochLimit}) {
    restore.after_epoch = invalid;
    EXPECT_EQ(Create(restore).field, "after_epoch");
  }
  restore.after_epoch = Epoch(700);
  const PartitionId id = Spread(restore);
  cluster_.RunFor(seconds(3));
  ASSERT_NE(cluster_.LeaderOf(id), nullptr);
  EXPECT_GT(cluster_.LeaderOf(id)->Find(id)->election().epoch, Epoch(700));
  EXPECT_EQ(CatalogOf(leader()).FindPartition(id)->origin, restore.origins[0]);
  EXPECT_EQ(CatalogOf(leader()).FindPartition(id)->life, PartitionLife::kCreated);
}

TEST_F(CleanupTest, C189_RestoredPartitionWithoutALeader_StaysCreatingAcrossAFold) {
  for (MiniNode* node : cluster_.Up()) {
    if (node == &leader()) continue;
    node->on_call = [](auto& call) { return !std::holds_alternative<shard::BirthCall>(call); };
  }
  TopicCreation restore = Creation("a");
  restore.origins = {OffsetAndEpoch{Offset(500), Epoch(9)}};
  const PartitionId id = Spread(restore);
  Fold();
  observer().on_call = nullptr;
  const auto births = Watch<shard::BirthCall>();
  Restart(4);
  EXPECT_TRUE(births->at(0).initial_voters.has_value());
  EXPECT_EQ(births->at(0).origin, restore.origins[0]);
  EXPECT_EQ(CatalogOf(leader()).FindPartition(id)->life, PartitionLife::kCreating);
}

TEST_F(CleanupTest, C188_RunningNodeBelowTheStart_BuriesNothingWhileItLoads) {
  const PartitionId kept = Spread(Retained("kept"));
  const PartitionId gone = Spread(Creation("again"));
  const auto burials = Watch<shard::BuryCall>();
  observer().isolated = true;
  cluster_.RunFor(seconds(5));
  ASSERT_EQ(Alter("kept", {{"retention.ms", "5000"}}).error, Error::kNone);
  ASSERT_EQ(cluster_.Delete("again").error, Error::kNone);
  const TopicId again = Create(Creation("again")).topic->id;
  Fold();
  observer().isolated = false;
  const CatalogView& view = observer().controller().view();
  ASSERT_TRUE(cluster_.RunUntil([&] { return !view.CaughtUp(); }));
  ASSERT_TRUE(cluster_.RunUntil([&] {
    EXPECT_TRUE(burials->empty() || view.CaughtUp());
    EXPECT_NE(view.FindTopic("kept"), nullptr);
    return view.CaughtUp();
  }));
  ASSERT_EQ(burials->size(), 1u);
  EXPECT_EQ(burials->at(0).partition, gone);
  EXPECT_EQ(view.FindTopic(gone.topic), nullptr);
  EXPECT_EQ(view.FindTopic("again")->id, again);
  EXPECT_EQ(view.FindTopic(kept.topic)->policy.retention_ms, 5000);
  EXPECT_EQ(view.FindTopic(kept.topic)->partitions.size(), 1u);
}

TEST_F(CleanupTest, DeletedTopics_LeaveNothingForTheNextStart) {
  Spread(Creation("kept"));
  Fold();
  const uint64_t size = leader().FindStart(kMetadataPartition)->image.size;
  for (int i = 0; i < 40; ++i)
    ASSERT_EQ(cluster_.Create(absl::StrCat("t", i), 1, 4).error, Error::kNone);
  Offset last;
  for (int i = 0; i < 40; ++i) last = cluster_.Delete(absl::StrCat("t", i)).catalog_offset;
  ASSERT_TRUE(cluster_.RunUntil([&] { return ImageEnd(observer()) > last; }));
  EXPECT_LT(observer().FindStart(kMetadataPartition)->image.size, size + 20);
  Settle();
  const Offset end = ImageEnd(leader());
  Restart(4);
  EXPECT_EQ(observer().found_tombstones(), 0u);
  EXPECT_EQ(ShortFormOf(CatalogOf(observer()).next_topic_id()), TopicId(43));
  cluster_.RunFor(seconds(3));
  EXPECT_EQ(ImageEnd(leader()), end) << "records that were folded away must not count again";
}

TEST_F(CleanupTest, NewDirectory_LearnsTheStartsOfOthersFromTheImage) {
  const DirectoryId retired = observer().key().directory;
  observer().Stop();
  Fold();
  observer().Wipe(DirectoryId{9, 9});
  observer().Start();
  Settle();
  EXPECT_TRUE(observer().starts().Find(retired).registered.has_value());
}

TEST_F(CleanupTest, QuarantinedCatalog_IsLoadedFromAnotherNodeAndThenRefilled) {
  const PartitionId kept = Spread(Creation("kept"));
  const PartitionId gone = Spread(Creation("gone"));
  Fold();
  Settle();
  observer().PreventRefills();
  // Damages a piece of the head, and later one of the image.
  observer().on_answer = [next = observer().on_answer,
                          count = 0](shard::LaneResponse& response) mutable {
    next(response);
    auto* answer = std::get_if<shard::SnapshotAnswer>(&response.body);
    if (answer == nullptr || answer->entries.at(0).bytes.empty()) return;
    if (++count == 2 || count == 25) answer->entries[0].bytes[0] ^= 1;
  };
  DamageCatalogOfObserver();
  ASSERT_EQ(cluster_.Delete("gone").error, Error::kNone);
  Settle();
  EXPECT_TRUE(observer().Find(kMetadataPartition)->quarantine().has_value());
  EXPECT_FALSE(observer().HasReplica(gone));

  const auto burials = Watch<shard::BuryCall>();
  observer().on_answer = nullptr;
  ASSERT_TRUE(cluster_.RunUntil(
      [&] { return !observer().Find(kMetadataPartition)->quarantine().has_value(); }));
  cluster_.RunFor(seconds(2));
  EXPECT_TRUE(observer().HasReplica(Spread(Creation("later"))));
  EXPECT_TRUE(observer().HasReplica(kept));
  EXPECT_TRUE(burials->empty());
}

TEST_F(CleanupTest, DamagedImageOfTheCatalog_DoesNotStopTheNode) {
  const PartitionId kept = Spread(Creation("kept"));
  Fold();
  Settle();
  const ImageId image = observer().FindStart(kMetadataPartition)->image;
  ASSERT_TRUE(observer().disk().simulated_images().Damage(kMetadataPartition, image));
  Restart(4);
  EXPECT_EQ(observer().failure(), "");
  EXPECT_TRUE(observer().HasReplica(kept));
}

}  // namespace

}  // namespace quorum::controller
