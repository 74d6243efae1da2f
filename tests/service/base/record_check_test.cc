// IsRecord: which bytes every reader can parse. record_codec_test.cc has the malformed records, and
// proto_agreement_test.cc compares the check with protobuf.

#include "service/base/log/record_check.h"

#include <gtest/gtest.h>

#include <string>

#include "service/base/log/record_batch.h"
#include "service/base/log/record_codec.h"
#include "service/base/wire.h"

namespace quorum {
namespace {

constexpr PartitionId kPartition{TopicId(7), 3};

TEST(RecordCheck, Utf8_FollowsTheStandard) {
  for (const std::string& text : {
           std::string(),
           std::string("plain\0text", 10),
           std::string("\xc2\x80"),
           std::string("\xdf\xbf"),
           std::string("\xe0\xa0\x80"),
           std::string("\xed\x9f\xbf"),
           std::string("\xef\xbf\xbf"),
           std::string("\xf0\x90\x80\x80"),
           std::string("\xf4\x8f\xbf\xbf"),
       }) {
    EXPECT_TRUE(IsUtf8(text)) << testing::PrintToString(text);
  }
  for (const std::string& text : {
           "\x80",              // A continuation without a beginning.
           "\xc1\xbf",          // Overlong.
           "\xe0\x9f\xbf",      // Overlong.
           "\xf0\x8f\xbf\xbf",  // Overlong.
           "\xed\xa0\x80",      // A surrogate.
           "\xf4\x90\x80\x80",  // Above U+10FFFF.
           "\xf5\x80\x80\x80",
           "\xff",
           "a\xc2",  // Cut short.
           "\xe1\x80",
           "\xc2z",
       }) {
    EXPECT_FALSE(IsUtf8(text)) << testing::PrintToString(text);
  }
}

TEST(RecordCheck, ABatchWithAMalformedRecord_ParsesButIsNotReadable) {
  RecordsBuilder builder;
  builder.Add(RecordFields{});
  builder.Add(RecordFields{});
  const BatchDraft sound = builder.Finish(1);
  BatchDraft torn = sound;
  torn.records.clear();
  // The size of the key says 127 bytes, but none follow.
  for (int i = 0; i < 2; ++i)
    wire::AddBytes(kRecordsField, std::string("\x0a\x7f", 2), &torn.records);
  for (const BatchDraft& draft : {sound, torn}) {
    const RecordBatch sealed = RecordBatch::Seal(kPartition, Offset(4), Epoch(1), draft);
    const auto parsed = RecordBatch::Parse(kPartition, sealed.bytes());
    ASSERT_TRUE(parsed.ok()) << parsed.status();
    EXPECT_EQ(IsReadable(*parsed), draft.records == sound.records);
    EXPECT_EQ(parsed->next_offset(), Offset(6));
  }
}

}  // namespace
}  // namespace quorum
