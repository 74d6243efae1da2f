#include "base/log/compressed_form.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "base/log/record_batch.h"
#include "base/log/record_codec.h"
#include "base/prng.h"
#include "base/wire.h"
#include "quorum/v1/record.pb.h"

namespace quorum {
namespace {

constexpr PartitionId kPartition{TopicId(7), 3};

RecordBatch BatchOf(const std::string& value) {
  RecordsBuilder builder;
  builder.Add({"key", value, {}, std::nullopt});
  return RecordBatch::Seal(kPartition, Offset(40), Epoch(3), builder.Finish(1'000));
}

std::string Events() {
  std::string text;
  for (int i = 0; i < 60; ++i)
    absl::StrAppend(&text, R"({"order":)", i * 7'919, R"(,"state":"paid"})");
  return text;
}

std::string RandomBytes(size_t size) {
  Prng prng(1);
  std::string bytes(size, '\0');
  for (char& byte : bytes) byte = static_cast<char>(prng.Next());
  return bytes;
}

std::string FormOf(const std::string& frame) {
  std::string form;
  wire::AddBytes(v1::RecordBatch::kZstdFieldNumber, frame, &form);
  return form;
}

// A frame of RFC 8878 with this header, whose only block has `content` uncompressed.
std::string FrameOf(const std::string& header, absl::string_view content) {
  const size_t block = content.size() << 3 | 1;
  const std::string head = {static_cast<char>(block), static_cast<char>(block >> 8), '\0'};
  return absl::StrCat("\x28\xb5\x2f\xfd", header, head, content);
}

// The header of a single segment, whose size takes four bytes.
std::string Declaring(size_t size) {
  std::string header = "\xa0";
  for (int shift = 0; shift < 32; shift += 8) header += static_cast<char>(size >> shift);
  return header;
}

bool IsDamage(const std::string& form) {
  return absl::IsDataLoss(RecordBatch::Parse(kPartition, form).status());
}

TEST(CompressedFormTest, ParseGivesBothFormsBack) {
  const RecordBatch plain = BatchOf(Events());
  const RecordBatch sealed = plain.Compressed();
  ASSERT_LT(sealed.stored_bytes().size(), plain.size() / 2);
  const RecordBatch parsed = RecordBatch::Parse(kPartition, sealed.stored_bytes()).value();
  EXPECT_EQ(parsed.bytes(), plain.bytes());
  EXPECT_EQ(parsed.stored_bytes(), sealed.stored_bytes());
  EXPECT_EQ(parsed.memory_size(), plain.size() + sealed.stored_bytes().size());
  EXPECT_EQ(parsed.Plain().stored_bytes(), plain.bytes());
  EXPECT_FALSE(RecordBatch::Parse({kPartition.topic, 4}, sealed.stored_bytes()).ok());
  v1::RecordBatch message;
  ASSERT_TRUE(message.ParseFromString(std::string(sealed.stored_bytes())));
  EXPECT_EQ(FormOf(message.zstd()), sealed.stored_bytes());
}

TEST(CompressedFormTest, ABatchStaysPlainUnlessItSavesAnEighthAndCanBeRead) {
  EXPECT_FALSE(BatchOf(RandomBytes(9'000) + std::string(1'000, 'v')).Compressed().is_compressed());
  EXPECT_TRUE(BatchOf(RandomBytes(8'000) + std::string(2'000, 'v')).Compressed().is_compressed());
  EXPECT_TRUE(CompressedFormOf(std::string(kUncompressedBytesMax, 'v')).has_value());
  EXPECT_FALSE(CompressedFormOf(std::string(kUncompressedBytesMax + 1, 'v')).has_value());
}

// A frame has bits without a meaning, so not every flip is noticed.
TEST(CompressedFormTest, NoFlippedBitOrCutGivesOtherRecords) {
  const RecordBatch batch = BatchOf(Events()).Compressed();
  const std::string form(batch.stored_bytes());
  for (size_t bit = 0; bit < 8 * form.size(); ++bit) {
    std::string flipped = form;
    flipped[bit / 8] = static_cast<char>(flipped[bit / 8] ^ 1 << bit % 8);
    const auto parsed = RecordBatch::Parse(kPartition, flipped);
    ASSERT_TRUE(!parsed.ok() || parsed->bytes() == batch.bytes()) << bit;
  }
  for (size_t size = 1; size < form.size(); ++size)
    ASSERT_TRUE(IsDamage(form.substr(0, size))) << size;
}

TEST(CompressedFormTest, OnlyOneFrameWithItsRightSizeIsABatch) {
  const RecordBatch batch = BatchOf("value");
  const std::string frame = FrameOf(Declaring(batch.size()), batch.bytes());
  ASSERT_TRUE(RecordBatch::Parse(kPartition, FormOf(frame)).ok());
  EXPECT_TRUE(IsDamage(FormOf(FrameOf(std::string(2, '\0'), batch.bytes())))) << "no size";
  for (const size_t size : {batch.size() - 1, batch.size() + 1, kUncompressedBytesMax + 1}) {
    EXPECT_TRUE(IsDamage(FormOf(FrameOf(Declaring(size), batch.bytes())))) << size;
  }
  EXPECT_TRUE(IsDamage(FormOf(frame + FrameOf(Declaring(0), ""))));
  EXPECT_TRUE(IsDamage(FormOf(frame) + FormOf(frame)));
  const std::string nested = FormOf(FrameOf(Declaring(FormOf(frame).size()), FormOf(frame)));
  EXPECT_FALSE(RecordBatch::Parse(kPartition, nested).ok());
}

}  // namespace
}  // namespace quorum
