#include "service/controller/catalog/catalog.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "base/prng.h"
#include "base/topics/topic_config.h"
#include "base/topics/topic_name.h"
#include "service/controller/catalog/catalog_records.h"
#include "service/controller/catalog/placement.h"

namespace quorum::controller {
namespace {

ReplicaKey Key(int id) { return ReplicaKey{NodeId(id), DirectoryId{7, static_cast<uint64_t>(id)}}; }

PartitionPlan Plan(uint64_t topic, uint32_t index, PartitionLife life) {
  PartitionPlan plan;
  plan.id = PartitionId{TopicId(topic), index};
  plan.assignment = {Key(1), Key(2), Key(3)};
  plan.life = life;
  return plan;
}

TEST(CatalogTest, DeletedTopic_RemovesItsPartitionsAndItsIdIsNotReused) {
  Catalog catalog;
  EXPECT_TRUE(catalog.Apply(Offset(0), Topic{TopicId(2), "a", 2, 3}));
  EXPECT_TRUE(catalog.Apply(Offset(1), Plan(2, 0, PartitionLife::kCreating)));
  EXPECT_TRUE(catalog.Apply(Offset(2), Plan(2, 1, PartitionLife::kCreating)));
  EXPECT_TRUE(catalog.Apply(Offset(3), TopicDeletion{TopicId(2), "a"}));
  EXPECT_EQ(catalog.FindTopic("a"), nullptr);
  EXPECT_TRUE(catalog.partitions().empty());
  EXPECT_EQ(catalog.next_topic_id(), TopicId(3));
  EXPECT_FALSE(catalog.Apply(Offset(4), Plan(2, 0, PartitionLife::kCreating)));
  EXPECT_TRUE(catalog.partitions().empty())
      << "a late record of a deleted topic must not restore it";
}

TEST(CatalogTest, NextIds_NeverFall) {
  Catalog catalog;
  EXPECT_EQ(catalog.next_producer_id(), 0);
  EXPECT_TRUE(catalog.Apply(Offset(0), NextIds{TopicId(9), 500}));
  // A version without producers writes records like this one.
  EXPECT_TRUE(catalog.Apply(Offset(1), NextIds{TopicId(10), 0}));
  EXPECT_EQ(catalog.next_topic_id(), TopicId(10));
  EXPECT_EQ(catalog.next_producer_id(), 500);
  EXPECT_TRUE(catalog.Apply(Offset(2), NextIds{TopicId(3), 501}));
  EXPECT_EQ(catalog.next_topic_id(), TopicId(10));
  EXPECT_EQ(catalog.next_producer_id(), 501);
}

TEST(CatalogTest, SecondTopicOfAName_ChangesNothing) {
  Catalog catalog;
  EXPECT_TRUE(catalog.Apply(Offset(0), Topic{TopicId(2), "a", 1, 1}));
  EXPECT_FALSE(catalog.Apply(Offset(1), Topic{TopicId(3), "a", 1, 1}));
  EXPECT_EQ(catalog.FindTopic("a")->id, TopicId(2));
  EXPECT_EQ(catalog.topics().size(), 1u);
}

TEST(CatalogTest, CreatedPartition_NeverGoesBackToCreating) {
  Catalog catalog;
  ASSERT_TRUE(catalog.Apply(Offset(0), Topic{TopicId(2), "a", 1, 3}));
  ASSERT_TRUE(catalog.Apply(Offset(1), Plan(2, 0, PartitionLife::kCreating)));
  PartitionPlan marked = catalog.partitions().begin()->second;
  marked.life = PartitionLife::kCreated;
  ASSERT_TRUE(catalog.Apply(Offset(9), marked));
  EXPECT_FALSE(catalog.Apply(Offset(10), Plan(2, 0, PartitionLife::kCreating)));
  const PartitionPlan* plan = catalog.FindPartition(PartitionId{TopicId(2), 0});
  EXPECT_EQ(plan->life, PartitionLife::kCreated);
  EXPECT_EQ(plan->created_at, Offset(1));
  EXPECT_EQ(plan->version, Offset(0)) << "it still has its first assignment";
}

TEST(CatalogTest, TopicNewerThanTheCatalog_IsNotDeleted) {
  Catalog catalog;
  ASSERT_TRUE(catalog.Apply(Offset(1), Topic{TopicId(3), "a", 1, 1}));
  EXPECT_FALSE(catalog.IsDeleted(kMetadataPartition.topic));
  EXPECT_TRUE(catalog.IsDeleted(TopicId(2)));
  EXPECT_FALSE(catalog.IsDeleted(TopicId(3)));
  EXPECT_FALSE(catalog.IsDeleted(TopicId(4)));
}

void ApplyFields(size_t index, const RecordFields& fields, Catalog* catalog) {
  const auto record = DecodeCatalogRecord(fields);
  ASSERT_TRUE(record.ok()) << record.status();
  if (!record->has_value()) return;
  ASSERT_TRUE(catalog->Apply(Offset(static_cast<int64_t>(index) + 1), **record)) << *fields.key;
}

// A random log as controllers write it, first at level 0 and then at level 1.
class History {
 public:
  explicit History(uint64_t seed) : prng_(seed) {
    for (int step = 0; step < 20; ++step) Step();
    Add(ClusterLevel{1});
    for (int step = 0; step < 25; ++step) Step();
  }

  std::vector<RecordFields> log;
  Catalog catalog;

 private:
  uint32_t Below(uint32_t limit) { return static_cast<uint32_t>(prng_.Next() % limit); }

  void Add(const CatalogRecord& record) {
    log.push_back(EncodeCatalogRecord(record));
    ApplyFields(log.size() - 1, log.back(), &catalog);
  }

  void Create(const std::string& name, bool old) {
    const Topic topic{catalog.next_topic_id(), name, 1 + Below(2), 3};
    Add(topic);
    for (uint32_t index = 0; index < topic.partition_count; ++index) {
      PartitionPlan plan = Plan(topic.id.value(), index, PartitionLife::kCreating);
      if (!old && Below(2) == 0) plan.origin = OffsetAndEpoch{Offset(70), Epoch(4)};
      Add(plan);
    }
    Add(NextIds{catalog.next_topic_id(), catalog.next_producer_id() + Below(9)});
  }

  void Step() {
    const bool old = catalog.format_level() == 0;
    const std::string name = absl::StrCat("t", Below(4));
    if (catalog.FindTopic(name) == nullptr) return Create(name, old);
    Topic topic = *catalog.FindTopic(name);
    const uint32_t kind = Below(old ? 3 : 6);
    if (kind == 0) {
      Add(TopicDeletion{topic.id, old ? name : ""});
      for (uint32_t index = 0; index < topic.partition_count; ++index) {
        log.push_back(EncodePartitionTombstone(PartitionId{topic.id, index}));
      }
    } else if (kind == 1) {
      PartitionPlan plan = *catalog.FindPartition({topic.id, Below(topic.partition_count)});
      plan.life = PartitionLife::kCreated;
      if (old) plan.created_at = Offset(0);
      Add(plan);
    } else if (kind == 2) {
      const ReplicaKey key{NodeId(1), DirectoryId{7, Below(3)}};
      Add(Directory{key.directory, key.id, {{}, {Incarnation(log.size()), 5}}, {}});
      Add(Broker{key, Incarnation(log.size()), {}, "", catalog.format_level()});
    } else if (kind == 3 && !catalog.kept_deletions().empty()) {
      Add(TopicDeletion{*catalog.kept_deletions().begin(), ""});
    } else {
      topic.policy = {CleanupPolicy::Kind::kDelete};
      if (Below(2) == 0) topic.policy.retention_ms = Below(1000);
      Add(topic);
    }
  }

  Prng prng_;
};

// Every fact of a catalog.
std::string Facts(const Catalog& catalog) {
  std::string facts = absl::StrCat(catalog.next_topic_id().value(), " ", catalog.next_producer_id(),
                                   " ", catalog.format_level(), " ", catalog.has_retention(), " ",
                                   catalog.CountLiveRecords());
  const auto add = [&](const auto& records) {
    for (const auto& [id, record] : records) facts += "\n" + *EncodeCatalogRecord(record).value;
  };
  add(catalog.brokers());
  add(catalog.directories());
  add(catalog.topics());
  add(catalog.partitions());
  for (const auto& [name, id] : catalog.names()) absl::StrAppend(&facts, name, "=", id.value());
  for (const auto& [id, plan] : catalog.partitions())
    absl::StrAppend(&facts, " ", plan.version.value());
  return facts;
}

TEST(CatalogTest, C187_FoldAtAnyOffset_GivesTheSameCatalogInAnyOrderOfKeys) {
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    const History history(seed);
    const std::vector<RecordFields>& log = history.log;
    std::map<std::string, size_t> live;
    for (size_t last = 0; last < log.size(); ++last) {
      live[*log[last].key] = last;
      if (!log[last].value.has_value()) live.erase(*log[last].key);
      // A fold may only end with a batch, and a deletion is one batch with its partitions.
      const RecordFields& next = log[(last + 1) % log.size()];
      if (!next.value.has_value() && next.key->front() == 'p') continue;
      std::vector<size_t> by_key;
      for (const auto& [key, index] : live) by_key.push_back(index);
      std::vector<size_t> by_offset = by_key;
      std::sort(by_offset.begin(), by_offset.end());
      for (const std::vector<size_t>& image : {by_offset, by_key}) {
        Catalog folded;
        for (const size_t index : image) ApplyFields(index, log[index], &folded);
        ASSERT_EQ(folded.CountLiveRecords(), image.size());
        for (size_t i = last + 1; i < log.size(); ++i) ApplyFields(i, log[i], &folded);
        ASSERT_EQ(Facts(folded), Facts(history.catalog)) << "seed " << seed << " at " << last;
      }
    }
  }
}

TEST(CatalogRecordsTest, SettingsAndOriginsOutOfRange_AreErrors) {
  PartitionPlan plan = Plan(2, 0, PartitionLife::kCreating);
  plan.origin = OffsetAndEpoch{Offset(5), Epoch(0)};
  EXPECT_FALSE(DecodeCatalogRecord(EncodeCatalogRecord(plan)).ok());
  Topic topic{TopicId(2), "a", 1, 1};
  topic.policy.segment_bytes = 0;
  EXPECT_FALSE(DecodeCatalogRecord(EncodeCatalogRecord(topic)).ok());
}

TEST(TopicConfigTest, Settings_SurviveTheirTextAndChangeOneByOne) {
  const CleanupPolicy policy{CleanupPolicy::Kind::kDelete, 0, 7, 4096};
  EXPECT_EQ(*topics::ParseTopicConfig(topics::FormatTopicConfig(policy)), policy);
  EXPECT_EQ(*topics::ParseTopicConfig(topics::FormatTopicConfig({})), CleanupPolicy());
  EXPECT_EQ(*topics::ParseTopicConfig({{"retention.ms", "-1"}, {"segment.bytes", ""}}, policy),
            (CleanupPolicy{CleanupPolicy::Kind::kDelete, std::nullopt, 7}));
  EXPECT_EQ(*topics::ParseTopicConfig({{"cleanup.policy", "delete"}}, policy), policy);
  EXPECT_EQ(topics::ParseTopicConfig({{"cleanup.policy", "none"}}, policy)->retention_bytes,
            std::nullopt);
}

TEST(TopicConfigTest, CompactionLag_NeedsCompactAndIsNamedOnlyIfSet) {
  const std::string name = "max.compaction.lag.ms";
  const CleanupPolicy plain{CleanupPolicy::Kind::kCompact};
  const CleanupPolicy policy =
      *topics::ParseTopicConfig({{"cleanup.policy", "compact"}, {name, "5"}});
  EXPECT_EQ(policy.compaction_lag_ms, 5);
  EXPECT_NE(policy, plain);
  EXPECT_EQ(*topics::ParseTopicConfig(topics::FormatTopicConfig(policy)), policy);
  EXPECT_EQ(topics::FormatTopicConfig(plain).count(name), 0u);
  for (const char* none : {"", "-1", "9223372036854775807"}) {
    EXPECT_EQ(*topics::ParseTopicConfig({{name, none}}, policy), plain) << none;
  }
  for (const char* bad : {"0", "-2", "7d", "3153600000001"}) {
    EXPECT_THAT(std::string(topics::ParseTopicConfig({{name, bad}}, plain).status().message()),
                testing::HasSubstr(name + " must be a whole number in [1, 3153600000000]"));
  }
  EXPECT_EQ(
      topics::ParseTopicConfig({{"cleanup.policy", "delete"}, {name, "5"}}).status().message(),
      "max.compaction.lag.ms needs cleanup.policy=compact, but the policy is delete");
}

TEST(CatalogRecordsTest, CompactionLag_IsStoredAndChecked) {
  Topic topic{TopicId(2), "a", 1, 1, {CleanupPolicy::Kind::kCompact}};
  topic.policy.compaction_lag_ms = kPolicyMsMax;
  const auto decoded = DecodeCatalogRecord(EncodeCatalogRecord(topic));
  ASSERT_TRUE(decoded.ok() && decoded->has_value());
  EXPECT_EQ(std::get<Topic>(**decoded).policy, topic.policy);
  for (const int64_t bad : {int64_t{0}, kPolicyMsMax + 1}) {
    topic.policy.compaction_lag_ms = bad;
    EXPECT_FALSE(DecodeCatalogRecord(EncodeCatalogRecord(topic)).ok()) << bad;
  }
}

TEST(TopicConfigTest, BadSetting_IsNamed) {
  const topics::TopicConfig::value_type settings[] = {{"cleanup.policy", "compact,delete"},
                                                      {"retention", "1"},
                                                      {"retention.ms", "-2"},
                                                      {"retention.ms", "7d"},
                                                      {"retention.ms", " 1"},
                                                      {"retention.ms", "3153600000001"},
                                                      {"retention.bytes", std::string(9000, '9')},
                                                      {"segment.bytes", "4095"},
                                                      {"segment.bytes", "-1"}};
  for (const auto& setting : settings) {
    const auto parsed = topics::ParseTopicConfig({setting}, {CleanupPolicy::Kind::kDelete});
    EXPECT_THAT(std::string(parsed.status().message()), testing::HasSubstr(setting.first));
    EXPECT_LT(parsed.status().message().size(), 300u);
  }
  EXPECT_EQ(topics::ParseTopicConfig({{"retention.ms", "5"}}).status().message(),
            "retention.ms needs cleanup.policy=delete, but the policy is none");
}

TEST(CatalogRecordsTest, EveryKindSurvivesItsBytes) {
  Broker broker{Key(4), Incarnation(9), {{"client", "host:1"}, {"peer", "host:2"}}, "1.0"};
  const CatalogRecord records[] = {broker, Topic{TopicId(5), "orders", 7, 3},
                                   Plan(5, 6, PartitionLife::kCreated),
                                   TopicDeletion{TopicId(5), "orders"}, NextIds{TopicId(6), 3000}};
  const char* keys[] = {"broker/4", "topic/5", "partition/5/6", "topic/5", "next-id"};
  const auto next_ids = DecodeCatalogRecord(EncodeCatalogRecord(records[4]));
  EXPECT_EQ(std::get<NextIds>(**next_ids).producer, 3000);
  for (size_t i = 0; i < 5; ++i) {
    const RecordFields fields = EncodeCatalogRecord(records[i]);
    EXPECT_EQ(fields.key, keys[i]);
    const auto decoded = DecodeCatalogRecord(fields);
    ASSERT_TRUE(decoded.ok()) << decoded.status();
    ASSERT_TRUE(decoded->has_value());
    EXPECT_EQ((*decoded)->index(), records[i].index());
    EXPECT_EQ(EncodeCatalogRecord(**decoded), fields);
  }
}

TEST(CatalogRecordsTest, UnreadableRecord_IsAnError) {
  RecordFields fields = EncodeCatalogRecord(NextIds{TopicId(6), 3000});
  fields.value = "\xff\xff";
  EXPECT_EQ(DecodeCatalogRecord(fields).status().code(), absl::StatusCode::kDataLoss);
  fields.value = std::string("\x08\x02", 2);
  EXPECT_EQ(DecodeCatalogRecord(fields).status().code(), absl::StatusCode::kUnimplemented);
  fields.value = std::string("\x08\x01", 2);
  EXPECT_EQ(DecodeCatalogRecord(fields).status().code(), absl::StatusCode::kUnimplemented);
  const auto tombstone = DecodeCatalogRecord(EncodePartitionTombstone(PartitionId{TopicId(5), 1}));
  ASSERT_TRUE(tombstone.ok());
  EXPECT_FALSE(tombstone->has_value());
}

TEST(PlacementTest, ReplicasAndLeadersAreSpread) {
  for (int nodes = 1; nodes <= 7; ++nodes) {
    std::vector<ReplicaKey> live;
    for (int id = 1; id <= nodes; ++id) live.push_back(Key(id));
    for (uint32_t replicas = 1; replicas <= static_cast<uint32_t>(nodes); ++replicas) {
      std::map<NodeId, NodeLoad> load;
      for (const auto& assignment : Place(live, 42, replicas, {})) {
        ASSERT_EQ(assignment.size(), replicas);
        EXPECT_EQ(std::set<ReplicaKey>(assignment.begin(), assignment.end()).size(), replicas);
        for (const ReplicaKey& key : assignment) ++load[key.id].replicas;
        ++load[assignment.front().id].leaders;
      }
      const double fair_replicas = 42.0 * replicas / nodes;
      const double fair_leaders = 42.0 / nodes;
      for (const auto& [id, carried] : load) {
        EXPECT_NEAR(static_cast<double>(carried.replicas), fair_replicas, 1.0)
            << nodes << '/' << replicas;
        EXPECT_NEAR(static_cast<double>(carried.leaders), fair_leaders, 2.0)
            << nodes << '/' << replicas;
      }
    }
  }
}

TEST(PlacementTest, ALoadedNodeGetsNoReplica) {
  const std::map<NodeId, NodeLoad> load = {{NodeId(1), NodeLoad{100, 50}}};
  for (const auto& assignment : Place({Key(1), Key(2), Key(3)}, 10, 2, load)) {
    for (const ReplicaKey& key : assignment) EXPECT_NE(key.id, NodeId(1));
  }
}

TEST(TopicNameTest, NamesAreSafeEverywhere) {
  EXPECT_EQ(topics::FindTopicNameFault("orders.v1_a-B"), "");
  EXPECT_EQ(topics::FindTopicNameFault(std::string(249, 'a')), "");
  for (const std::string& bad :
       {std::string(), std::string(250, 'a'), std::string("."), std::string(".."),
        std::string("a/b"), std::string("a b"), std::string("a\n"), std::string("a\0b", 3),
        std::string("__a"), std::string("\xc3\xa4")}) {
    EXPECT_NE(topics::FindTopicNameFault(bad), "") << bad;
  }
}

}  // namespace
}  // namespace quorum::controller
