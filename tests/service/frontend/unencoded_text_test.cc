// Text that was taken for base64 must be recognized, and other bytes must rarely be mistaken for
// it.

#include "service/frontend/write/unencoded_text.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "base/prng.h"

namespace quorum::frontend {
namespace {

// Returns the bytes that a tool makes of the text when it takes it for base64.
std::string Decoded(const std::string& text) {
  std::string bytes;
  EXPECT_TRUE(absl::WebSafeBase64Unescape(text, &bytes)) << text;
  return bytes;
}

google::protobuf::RepeatedPtrField<v1::Record> Records(
    const std::vector<std::pair<std::string, std::string>>& pairs) {
  google::protobuf::RepeatedPtrField<v1::Record> records;
  for (const auto& [key, value] : pairs) {
    v1::Record* record = records.Add();
    if (!key.empty()) record->set_key(key);
    record->set_value(value);
  }
  return records;
}

TEST(LooksUnencodedTest, WordsNumbersAndNames) {
  for (const char* text :
       {"test", "foo", "k1", "v1", "true", "null", "1234", "Test", "order-17", "order_created",
        "orderCreated", "deadbeef", "550e8400-e29b-41d4-a716-446655440000"}) {
    if (std::string(text).size() % 4 == 1) continue;  // Not valid as base64: tools refuse it.
    EXPECT_TRUE(LooksUnencoded(Decoded(text))) << text;
  }
}

TEST(LooksUnencodedTest, TextThatWasEncodedIsNot) {
  for (const char* text : {"v1", "hello world", "Grüße", "{\"a\":1}", "\n"}) {
    EXPECT_FALSE(LooksUnencoded(text)) << text;
  }
  EXPECT_FALSE(LooksUnencoded(""));
}

TEST(LooksUnencodedTest, BinaryNumbersAreNot) {
  for (uint64_t number = 1; number < 16'000'000; number += 997) {
    std::string four;
    std::string eight;
    for (int shift = 56; shift >= 0; shift -= 8) {
      const char byte = static_cast<char>(number >> shift);
      eight.push_back(byte);
      if (shift < 32) four.push_back(byte);
    }
    EXPECT_FALSE(LooksUnencoded(four)) << number;
    EXPECT_FALSE(LooksUnencoded(eight)) << number;
  }
}

// Returns how many of 100,000 random values of that size are taken for unencoded text.
int FalseAlarms(size_t size) {
  Prng prng(size);
  int alarms = 0;
  for (int i = 0; i < 100'000; ++i) {
    std::string bytes;
    for (size_t at = 0; at < size; ++at) bytes.push_back(static_cast<char>(prng.Below(256)));
    alarms += LooksUnencoded(bytes) ? 1 : 0;
  }
  return alarms;
}

TEST(LooksUnencodedTest, RandomBytesAreHardlyEver) {
  EXPECT_LT(FalseAlarms(4), 8'000);
  EXPECT_LT(FalseAlarms(8), 500);
  EXPECT_LT(FalseAlarms(12), 50);
  EXPECT_LT(FalseAlarms(16), 10);
  EXPECT_EQ(FalseAlarms(32), 0);
}

TEST(FindUnencodedTextTest, TellsTheField) {
  const auto value = FindUnencodedText(Records({{"", Decoded("test")}}));
  ASSERT_TRUE(value.has_value());
  EXPECT_EQ(value->field, "records.value");
  EXPECT_EQ(value->bytes, "\xb5\xeb\x2d");
  EXPECT_EQ(FindUnencodedText(Records({{"", "v1"}, {Decoded("key1"), "v1"}}))->field,
            "records.key");
}

TEST(FindUnencodedTextTest, AnotherFieldShowsThatTheCallerEncodes) {
  const std::string typed = Decoded("test");
  EXPECT_FALSE(FindUnencodedText(Records({{"counter", typed}})).has_value()) << "encoded text";
  EXPECT_FALSE(FindUnencodedText(Records({{"", typed}, {"", "\xff\xfe\xfd\xfc"}})).has_value());
  EXPECT_FALSE(FindUnencodedText(Records({{std::string("\0\0\0\7", 4), typed}})).has_value());
  EXPECT_TRUE(FindUnencodedText(Records({{"k1", typed}})).has_value()) << "too short to show it";
}

TEST(FindUnencodedTextTest, LongBatchesAreWrittenByPrograms) {
  const std::vector<std::pair<std::string, std::string>> many(17, {"", Decoded("test")});
  EXPECT_FALSE(FindUnencodedText(Records(many)).has_value());
}

}  // namespace
}  // namespace quorum::frontend
