#include "base/key_hash.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <fstream>
#include <sstream>
#include <string>

#include "absl/strings/numbers.h"

namespace quorum {
namespace {

std::string Decoded(const std::string& text) {
  std::string bytes;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '%') {
      uint32_t byte = 0;
      EXPECT_TRUE(absl::SimpleHexAtoi(text.substr(i + 1, 2), &byte)) << text;
      bytes += static_cast<char>(byte);
      i += 2;
    } else {
      bytes += text[i];
    }
  }
  return bytes;
}

TEST(KeyHashTest, ThePrefixPartitionerAgreesWithTheSharedCases) {
  std::ifstream file("tests/vectors/prefix_partitioner.txt");
  int cases = 0;
  for (std::string line; std::getline(file, line);) {
    if (line[0] == '#') continue;
    std::string key;
    std::string component;
    uint32_t of_64 = 0;
    uint32_t of_1000 = 0;
    ASSERT_TRUE(std::istringstream(line) >> key >> component >> of_64 >> of_1000) << line;
    EXPECT_EQ(FirstComponent(Decoded(key)), Decoded(component)) << line;
    EXPECT_EQ(PartitionOfKey(KeyPartitioner::kPrefix, Decoded(key), 64), of_64) << line;
    EXPECT_EQ(PartitionOfKey(KeyPartitioner::kPrefix, Decoded(key), 1'000), of_1000) << line;
    ++cases;
  }
  EXPECT_GT(cases, 0);
}

}  // namespace
}  // namespace quorum
