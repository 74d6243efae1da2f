#include "client/cpp/append/producer_batch.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <deque>
#include <memory>
#include <string>

namespace quorum::client {
namespace {

// How many of so many appends of 1 KiB form the first batch.
size_t LoneBatchOf(size_t appends) {
  std::deque<PendingAppendPointer> queue;
  while (queue.size() < appends)
    queue.emplace_back(std::make_shared<PendingAppend>())->bytes = 1024;
  return TakeBatch(LoneBatchBytesMax(512 << 10, queue), &queue)->appends.size();
}

TEST(ProducerBatchTest, OnlyALargeQueueThatFitsIntoOneBatchIsHalved) {
  EXPECT_EQ(LoneBatchOf(256), 256u);
  EXPECT_EQ(LoneBatchOf(258), 129u);
  EXPECT_EQ(LoneBatchOf(512), 256u);
  EXPECT_EQ(LoneBatchOf(2'000), 512u);
}

TEST(ProducerBatchTest, EncodedRecordsAreThoseOfProtobuf) {
  AppendSpec spec{{"orders", 0}, {v1::Record(), RecordOf("k", std::string(20'000, 'v'))}};
  v1::AppendRequest request;
  for (const v1::Record& record : spec.records) *request.add_records() = record;
  EXPECT_EQ(TakeEncodedRecords(WireBytes(spec), &spec), request.SerializeAsString());
  EXPECT_TRUE(spec.records.empty());
}

}  // namespace
}  // namespace quorum::client
