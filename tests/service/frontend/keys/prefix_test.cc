// Topics with key.partitioner=prefix, in which the keys of one tenant share a partition.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/key_hash.h"
#include "quorum/v1/history.pb.h"
#include "quorum/v1/log.pb.h"
#include "tests/service/frontend/keys/key_cluster.h"

namespace quorum::sim {
namespace {

using std::chrono::seconds;
using ::testing::ElementsAre;

constexpr uint32_t kPartitions = 6;

uint32_t HomeOf(const std::string& key) {
  return PartitionOfKey(KeyPartitioner::kPrefix, key, kPartitions);
}

// A key of the tenant whose whole text hashes to another partition.
std::string StrayKeyOf(const std::string& tenant) {
  for (int number = 0;; ++number) {
    std::string key = absl::StrCat(tenant, "/", number);
    if (PartitionOfKey(KeyPartitioner::kMurmur2, key, kPartitions) != HomeOf(key)) return key;
  }
}

TopicId CreateTenants(KeyCluster& cluster, uint32_t replicas = 0,
                      uint32_t partitions = kPartitions) {
  return cluster
      .Create("tenants", /*leases=*/false, replicas,
              {{"key.partitioner", "prefix"}, {"history.ms", "3600000"}}, partitions)
      .topic;
}

template <typename Entries>
std::vector<std::string> KeysOf(const Entries& entries) {
  std::vector<std::string> keys;
  for (const v1::KeyEntry& entry : entries) keys.push_back(entry.key());
  return keys;
}

Answer<v1::ListResponse> List(KeyCluster& cluster, int node, const std::string& prefix) {
  v1::ListRequest request = ListOf("tenants");
  request.set_prefix(prefix);
  return cluster.Call(node, request);
}

TEST(PrefixTest, OneTxnCoversAllKeysOfATenantAndNoOther) {
  KeyCluster cluster;
  CreateTenants(cluster);
  v1::TxnRequest txn;
  txn.set_topic("tenants");
  for (const std::string& key :
       {std::string("acme"), std::string("acme/db1/status"), StrayKeyOf("acme")}) {
    v1::TxnRequest::Put& put = *txn.add_puts();
    put.set_key(key);
    put.set_value("v");
  }
  const auto stored = cluster.Await(cluster.Send<v1::TxnResponse>(1, txn));
  ASSERT_EQ(stored.reason(), "OK");
  EXPECT_EQ(stored.response.entries(2).partition(), HomeOf("acme"));
  ASSERT_NE(HomeOf("acme"), HomeOf("a"));
  txn.mutable_puts(1)->set_key("a/db1");
  EXPECT_EQ(cluster.Await(cluster.Send<v1::TxnResponse>(1, txn)).reason(), "INVALID_REQUEST");
}

TEST(PrefixTest, GetAndAppendOfTheLogUseTheFirstComponent) {
  KeyCluster cluster;
  CreateTenants(cluster);
  const std::string key = StrayKeyOf("acme");
  const uint32_t stray = PartitionOfKey(KeyPartitioner::kMurmur2, key, kPartitions);
  v1::AppendRequest append;
  append.set_topic("tenants");
  append.add_records()->set_key(key);
  append.mutable_records(0)->set_value("v");
  append.set_partition(stray);
  EXPECT_EQ(cluster.Await(cluster.Send<v1::AppendResponse>(1, append)).reason(), "INVALID_REQUEST");
  append.set_partition(HomeOf(key));
  ASSERT_EQ(cluster.Await(cluster.Send<v1::AppendResponse>(1, append)).reason(), "OK");
  v1::GetRequest get;
  get.set_topic("tenants");
  get.set_key(key);
  get.set_partition_count(kPartitions);
  EXPECT_EQ(cluster.Await(cluster.Send<v1::GetResponse>(2, get)).response.record().value(), "v");
  get.set_partition(stray);
  EXPECT_EQ(cluster.Await(cluster.Send<v1::GetResponse>(2, get)).reason(), "INVALID_REQUEST");
}

TEST(PrefixTest, APrefixWithinTheFirstComponentVisitsAllPartitions) {
  ExpectOnlyPlantFails(Plant::kOpenComponentHasOnePartition, [] {
    KeyCluster cluster;
    CreateTenants(cluster);
    for (const char* root : {"acme", "/acme"}) {
      for (int i = 0; i < 10; ++i)
        cluster.Call(1, PutOf("tenants", absl::StrCat(root, i, "/"), "v"));
    }
    return List(cluster, 2, "acme").response.entries_size() == 10 &&
           List(cluster, 2, "/").response.entries_size() == 10;
  });
}

TEST(PrefixTest, ATenantIsServedWhileAnotherPartitionHasNoMajority) {
  KeyCluster cluster;
  const TopicId topic = CreateTenants(cluster, /*replicas=*/1);
  const int home = cluster.LeaderOf({topic, HomeOf("acme")});
  cluster.node(home % 3 + 1).Pause(seconds(60));
  const int caller = (home + 1) % 3 + 1;
  cluster.RunFor(seconds(10));
  v1::WatchRequest request = WatchOf("tenants", "acme/");
  const Mirror& mirror = cluster.Watch(caller, request);
  cluster.RunUntil([&] { return mirror.synced; });
  for (const char* key : {"acme/c", "acme/a", "acme/b/status"}) {
    ASSERT_EQ(cluster.Call(caller, PutOf("tenants", key, "v")).reason(), "OK");
  }
  EXPECT_THAT(KeysOf(List(cluster, caller, "acme/").response.entries()),
              ElementsAre("acme/a", "acme/b/status", "acme/c"));
  v1::HistoryRequest past;
  past.set_topic("tenants");
  past.set_prefix("acme/");
  EXPECT_THAT(
      KeysOf(cluster.Await(cluster.Send<v1::HistoryResponse>(caller, past)).response.entries()),
      ElementsAre("acme/c", "acme/a", "acme/b/status"));
  EXPECT_THAT(KeysOf(mirror.entries), ElementsAre("acme/c", "acme/a", "acme/b/status"));
  EXPECT_NE(List(cluster, caller, "acme").reason(), "OK");
  cluster.RunFor(seconds(60));
}

TEST(PrefixTest, ATenantCanBeListedInATopicOfMoreThan256Partitions) {
  KeyCluster cluster;
  CreateTenants(cluster, /*replicas=*/1, /*partitions=*/257);
  ASSERT_EQ(cluster.Call(1, PutOf("tenants", "acme/db", "v")).reason(), "OK");
  EXPECT_THAT(KeysOf(List(cluster, 1, "acme/").response.entries()), ElementsAre("acme/db"));
  EXPECT_EQ(List(cluster, 1, "acme").reason(), "INVALID_REQUEST");
}

TEST(PrefixTest, TheCommittedOffsetOfAnotherPartitionStoresNoRetryTwice) {
  ExpectOnlyPlantFails(Plant::kForeignCommittedOffsetCounts, [] {
    SimOptions options = CalmKeyOptions();
    options.producers.table_max = 2;
    KeyCluster cluster(options);
    const PartitionId home{CreateTenants(cluster), HomeOf("acme")};
    const auto commit_of = [&home](const std::string& value, int64_t id) {
      v1::CommitRequest request;
      request.mutable_txn()->set_topic("tenants");
      request.mutable_txn()->set_topic_id(home.topic.value());
      request.mutable_txn()->add_puts()->set_key("acme/db");
      request.mutable_txn()->mutable_puts(0)->set_value(value);
      request.mutable_producer()->set_producer_id(kKeyStampIds + id);
      request.mutable_producer()->set_producer_epoch(0);
      request.mutable_producer()->set_base_sequence(0);
      return request;
    };
    v1::CommitRequest mine = commit_of("mine", 0);
    EXPECT_EQ(cluster.Call(1, mine).reason(), "OK");
    v1::KeyEntry last;
    for (int id = 1; id <= 3; ++id)
      last = cluster.Call(1, commit_of("other", id)).response.txn().entries(0);
    // A longer partition had reached this position before the first attempt.
    mine.set_retry(true);
    mine.set_committed_offset(last.offset() + 1);
    mine.set_committed_epoch(last.leader_epoch());
    const std::set<std::string> reasons = {cluster.Call(cluster.Beside(home), mine).reason(),
                                           cluster.Call(cluster.LeaderOf(home), mine).reason()};
    return cluster.CountStored(home, "mine") == 1 &&
           reasons == std::set<std::string>{"COMMIT_UNKNOWN"};
  });
}

}  // namespace
}  // namespace quorum::sim
