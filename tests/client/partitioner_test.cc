#include "client/partitioner.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/admin.h"
#include "client/get.h"
#include "client/quorum_client.h"
#include "tests/client/fake_node.h"
#include "tests/client/vectors.h"

namespace quorum::client {
namespace {

// The numbers are those of testMurmur2 in Kafka's UtilsTest.java.
TEST(PartitionerTest, Murmur2_AgreesWithKafka) {
  const auto as_in_java = [](const char* key) { return static_cast<int32_t>(Murmur2(key)); };
  EXPECT_EQ(as_in_java("21"), -973932308);
  EXPECT_EQ(as_in_java("foobar"), -790332482);
  EXPECT_EQ(as_in_java("a-little-bit-long-string"), -985981536);
  EXPECT_EQ(as_in_java("a-little-bit-longer-string"), -1486304829);
  EXPECT_EQ(as_in_java("lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8"), -58897971);
  EXPECT_EQ(as_in_java("abc"), 479470107);
}

TEST(PartitionerTest, PartitionOfKey_DropsTheSignBit) {
  // 2^31 - 973932308 = 1173551340.
  EXPECT_EQ(PartitionOfKey("21", 1000), 340u);
  EXPECT_EQ(PartitionOfKey("abc", 1000), 107u);
  EXPECT_EQ(PartitionOfKey("", 1), 0u);
}

std::string PercentDecoded(const std::string& encoded) {
  std::string bytes;
  for (size_t at = 0; at < encoded.size(); ++at) {
    if (encoded[at] != '%') {
      bytes += encoded[at];
      continue;
    }
    bytes += static_cast<char>(std::strtol(encoded.substr(at + 1, 2).c_str(), nullptr, 16));
    at += 2;
  }
  return bytes;
}

TEST(PartitionerTest, Prefix_AgreesWithTheSharedCases) {
  const std::vector<std::vector<std::string>> rows = ReadVectorRows("prefix_partitioner.txt");
  ASSERT_FALSE(rows.empty());
  for (const std::vector<std::string>& row : rows) {
    ASSERT_EQ(row.size(), 4u);
    const std::string key = PercentDecoded(row[0]);
    EXPECT_EQ(absl::StrCat(PartitionUnder(KeyPartitioner::kPrefix, key, 64)), row[2]) << row[0];
    EXPECT_EQ(absl::StrCat(PartitionUnder(KeyPartitioner::kPrefix, key, 1000)), row[3]) << row[0];
    EXPECT_EQ(absl::StrCat(PartitionOfKey(PercentDecoded(row[1]), 1000)), row[3]) << row[0];
  }
}

TEST(PartitionerTest, GetKey_FollowsThePartitionerOfItsTopic) {
  FakeNode node;
  ClientOptions options;
  options.bootstrap = {node.address()};
  const QuorumClient client(options);
  v1::GetResponse absent;
  absent.set_next_offset(1);
  SetAnswer(node.get, absent);
  for (const std::string setting : {"", "none", "murmur2", "prefix"}) {
    v1::DescribeTopicResponse described;
    Topic& topic = *described.mutable_topic();
    topic.set_partition_count(1000);
    if (!setting.empty()) (*topic.mutable_config())["key.partitioner"] = setting;
    SetAnswer(node.describe_topic, described);
    const Result<KeyState> state = GetKey(client, {"tenants", "acme/db1"});
    ASSERT_TRUE(state.ok()) << state.error().ToString();
    EXPECT_EQ(state.value().partition.index,
              PartitionOfKey(setting == "prefix" ? "acme" : "acme/db1", 1000))
        << setting;
  }
}

}  // namespace
}  // namespace quorum::client
