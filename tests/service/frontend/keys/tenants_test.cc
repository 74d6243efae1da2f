// The counters of tenants, and the topic setting tenant.bytes.

#include "service/frontend/keys/table/tenants.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/plant.h"
#include "service/frontend/keys/table/table_size.h"
#include "service/rpc/call_error.h"
#include "tests/service/frontend/keys/key_cluster.h"

namespace quorum::sim {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr size_t kTenantLimit = 10'000;

std::vector<std::string> NamesAndKeys(const std::vector<frontend::TenantSize>& tenants) {
  std::vector<std::string> rows;
  rows.reserve(tenants.size());
  for (const auto& tenant : tenants) rows.push_back(absl::StrCat(tenant.name, "=", tenant.keys));
  return rows;
}

// One partition, whose table may take ten times the limit of a tenant. KeyCluster::Fill writes as
// the tenant k.
class TenantCluster : public KeyCluster {
 public:
  explicit TenantCluster(std::optional<size_t> limit = kTenantLimit, bool leases = false)
      : KeyCluster(Options()),
        id(Create("t", leases, 0,
                  {{"key.partitioner", "prefix"},
                   {"tenant.bytes", limit.has_value() ? absl::StrCat(*limit) : "-1"}})) {}

  // Through a follower, as all calls below.
  Answer<v1::PutResponse> Put(const std::string& key, size_t value_bytes, int ttl_seconds = 0) {
    return Call(Beside(id), PutOf("t", key, std::string(value_bytes, 'v'), ttl_seconds));
  }
  std::string Write(const v1::TxnRequest& txn) {
    return Await(Send<v1::TxnResponse>(Beside(id), txn)).reason();
  }
  // Adds keys to the tenant k until one is refused, and returns their number.
  int FillUp(size_t value_bytes, int ttl_seconds = 0) {
    int count = 0;
    while (count < 1'000 && Put(absl::StrCat("k/", count), value_bytes, ttl_seconds).status->ok()) {
      ++count;
    }
    return count;
  }
  int CountFailedLists(const std::string& prefix) {
    v1::ListRequest request = ListOf("t");
    request.set_prefix(prefix);
    int failed = 0;
    for (int n = 1; n <= 3; ++n) failed += Call(n, request).response.entries().empty() ? 1 : 0;
    return failed;
  }
  struct Report : TopicKeyStats::Partition {
    std::vector<frontend::TenantSize> largest_tenants;
  };
  // After a refresh of the leader's table.
  Report Table() {
    const int leader = LeaderOf(id);
    Call(leader, ListOf("t"));
    return {stats(leader).topics.at(0).partitions.at(0),
            node(leader).Frontend().LargestTenants(id)};
  }

  const PartitionId id;

 private:
  static SimOptions Options() {
    SimOptions options = CalmKeyOptions();
    options.keys.table_memory = 10 * kTenantLimit;
    return options;
  }
};

TEST(TenantsTest, ATenantEndsAtTheFirstSlashAfterTheFirstByte) {
  frontend::Tenants tenants;
  for (const char* key : {"a/", "a/b/c", "/a/b", "a", "/a", "/", ""}) tenants.ResizeRow(key, 0, 10);
  EXPECT_THAT(NamesAndKeys(tenants.Largest()), ElementsAre("=4", "a=2", "/a=1"));
  tenants.ResizeRow(std::string(1'000, 'n') + "/", 0, 100);
  EXPECT_EQ(tenants.Largest().front().name, std::string(256, 'n'));
}

TEST(TenantsTest, TheLargestFiveFollowEachChangeAndEmptyCountersGo) {
  frontend::Tenants tenants;
  std::map<std::string, size_t> rows;
  const auto resize = [&](const std::string& key, size_t bytes) {
    tenants.ResizeRow(key, rows[key], bytes);
    rows[key] = bytes;
    return NamesAndKeys(tenants.Largest());
  };
  for (size_t i = 1; i <= 6; ++i) resize(absl::StrCat(i, "/x"), 10 * i);
  EXPECT_THAT(resize("2/y", 30), ElementsAre("6=1", "2=2", "5=1", "4=1", "3=1"));
  EXPECT_THAT(resize("6/x", 5), ElementsAre("2=2", "5=1", "4=1", "3=1", "1=1"));
  EXPECT_THAT(resize("5/x", 0), ElementsAre("2=2", "4=1", "3=1", "1=1", "6=1"));
  EXPECT_EQ(tenants.BytesOf("2"), 50u);
  EXPECT_EQ(tenants.bytes(), 5 * frontend::Tenants::CounterBytes("1"));
  for (const auto& [key, bytes] : rows) resize(key, 0);
  EXPECT_THAT(resize("absent/x", 0), IsEmpty());
  EXPECT_EQ(tenants.bytes(), 0u);
}

TEST(TenantsTest, ATableAndItsEstimateCountTheCounters) {
  TenantCluster cluster;
  ASSERT_EQ(cluster.Put("a/1", 10).reason(), "OK");
  ASSERT_EQ(cluster.Put("a/1", 100).reason(), "OK");
  const size_t counter = frontend::Tenants::CounterBytes("a");
  const auto table = cluster.Table();
  EXPECT_EQ(table.bytes, table.largest_tenants.at(0).bytes + counter);

  frontend::TableSize estimate;
  const auto apply = [&estimate](const char* key, std::optional<absl::string_view> value) {
    estimate.Apply({{}, {}, 0, key, value, {}});
    return estimate.bytes();
  };
  const size_t row = apply("a/1", "") - counter;
  EXPECT_EQ(apply("a/2", ""), 2 * row + counter);
  EXPECT_EQ(apply("b/1", ""), 3 * row + 2 * counter);
  EXPECT_EQ(apply("a/1", std::nullopt), 2 * row + 2 * counter);
  EXPECT_EQ(apply("a/2", std::nullopt), row + counter);
}

TEST(TenantsTest, WithoutALimitOneTenantStopsItsNeighboursAndIsNamed) {
  TenantCluster cluster(/*limit=*/std::nullopt);
  ASSERT_EQ(cluster.Put("a/db", 10).reason(), "OK");
  ASSERT_EQ(cluster.Fill("t", 0, 200, 1'000), "OK");
  EXPECT_EQ(cluster.CountFailedLists("a/"), 3);
  const auto table = cluster.Table();
  EXPECT_TRUE(table.too_large);
  EXPECT_EQ(table.keys, 0u);
  EXPECT_EQ(table.largest_tenants.at(0).name, "k");
}

// With empty values, nearly all of the memory is the overhead of the rows.
TEST(TenantsTest, NeighboursListAndWriteBesideATenantAtItsLimit) {
  for (const size_t value_bytes : {size_t{0}, size_t{1'000}}) {
    TenantCluster cluster;
    ASSERT_EQ(cluster.Put("a/db", 10).reason(), "OK");
    const int count = cluster.FillUp(value_bytes);
    EXPECT_GT(count, 5);
    EXPECT_EQ(cluster.Write(KeyCluster::Batch("t", count, count + 100, 2'000)), "QUOTA_EXCEEDED");
    for (int i = 0; i < count; ++i) cluster.Put(absl::StrCat("k/", i), 5'000);
    EXPECT_EQ(cluster.CountFailedLists("a/"), 0);
    EXPECT_EQ(cluster.Put("a/new", 5'000).reason(), "OK");
    const auto table = cluster.Table();
    EXPECT_THAT(NamesAndKeys(table.largest_tenants), ElementsAre(absl::StrCat("k=", count), "a=2"));
    EXPECT_LE(table.largest_tenants.at(0).bytes, 2 * kTenantLimit);
  }
}

TEST(TenantsTest, ValuesGrowUpToTwiceTheLimitAndAlwaysShrink) {
  TenantCluster cluster;
  ASSERT_EQ(cluster.FillUp(1'000), 8);
  const auto refused = cluster.Put("k/new", 1'000);
  ASSERT_EQ(refused.reason(), "QUOTA_EXCEEDED");
  EXPECT_THAT(refused.status->error_message(), HasSubstr("tenant.bytes=10000"));
  EXPECT_EQ(MetadataText(RpcStatusOf(*refused.status), "tenant"), "k");
  EXPECT_EQ(cluster.Put("k/0", 11'000).reason(), "OK");
  EXPECT_EQ(cluster.Put("k/1", 2'000).reason(), "QUOTA_EXCEEDED");
  EXPECT_EQ(cluster.CountStored(cluster.id, std::string(2'000, 'v')), 0);
  EXPECT_EQ(cluster.Put("k/new", 0).reason(), "QUOTA_EXCEEDED");
  EXPECT_EQ(cluster.Put("k/0", 10'999).reason(), "OK");
}

TEST(TenantsTest, ATxnCountsForEachTenantWithItsDeletes) {
  TenantCluster cluster;
  ASSERT_EQ(cluster.FillUp(1'000), 8);
  ASSERT_EQ(cluster.Put("k/0", 5'000).reason(), "OK");
  ASSERT_EQ(cluster.Put("a/db", 5'000).reason(), "OK");
  v1::TxnRequest rename = KeyCluster::Batch("t", 9, 10, 1'000);
  rename.add_deletes()->set_key("a/db");
  EXPECT_EQ(cluster.Write(rename), "QUOTA_EXCEEDED");
  rename.mutable_deletes(0)->set_key("k/absent");
  EXPECT_EQ(cluster.Write(rename), "QUOTA_EXCEEDED");
  rename.mutable_deletes(0)->set_key("k/1");
  EXPECT_EQ(cluster.Write(rename), "OK");
}

TEST(TenantsTest, DeletesMakeRoom) {
  ExpectOnlyPlantFails(Plant::kTenantCounterIgnoresDeletes, [] {
    TenantCluster cluster;
    const int count = cluster.FillUp(1'000);
    EXPECT_EQ(cluster.Fill("t", 0, count, std::nullopt), "OK");
    return count > 0 && cluster.FillUp(1'000) == count;
  });
}

TEST(TenantsTest, AFullTenantRenewsItsLeasesAndGainsTheRoomOfExpiredOnes) {
  TenantCluster cluster(kTenantLimit, /*leases=*/true);
  ASSERT_EQ(cluster.FillUp(1'000, /*ttl_seconds=*/20), 8);
  EXPECT_EQ(cluster.Put("k/0", 1'000, 600).reason(), "OK");
  cluster.RunFor(std::chrono::seconds(30));
  EXPECT_EQ(cluster.Put("k/new", 4'000, 600).reason(), "OK");
  EXPECT_THAT(NamesAndKeys(cluster.Table().largest_tenants), ElementsAre("k=2"));
}

TEST(TenantsTest, TheLimitHoldsAfterTheTablesAreLoadedAgain) {
  TenantCluster cluster;
  ASSERT_EQ(cluster.FillUp(1'000), 8);
  for (int n = 1; n <= 3; ++n) cluster.node(n).Crash(/*power_cut=*/false);
  for (int n = 1; n <= 3; ++n) cluster.node(n).Start();
  cluster.RunFor(std::chrono::seconds(8));
  EXPECT_EQ(cluster.Put("k/new", 1'000).reason(), "QUOTA_EXCEEDED");
}

}  // namespace
}  // namespace quorum::sim
