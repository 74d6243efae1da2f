// IsRecord: which bytes every reader can parse. record_codec_test.cc has the malformed records, and
// proto_agreement_test.cc compares the check with protobuf.

#include "base/log/record_check.h"

#include <gtest/gtest.h>

#include <string>

#include "base/log/record_batch.h"
#include "base/log/record_codec.h"
#include "base/wire.h"

namespace quorum {
namespace {

constexpr PartitionId kPartition{TopicId(7), 3};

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
