#include "client/partitioner.h"

#include <gtest/gtest.h>

#include <cstdint>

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

}  // namespace
}  // namespace quorum::client
