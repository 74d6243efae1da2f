#include "client/producer_batch.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <deque>
#include <memory>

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

}  // namespace
}  // namespace quorum::client
