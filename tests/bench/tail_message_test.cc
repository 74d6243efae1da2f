#include "tests/bench/tail_message.h"

#include <grpcpp/support/slice.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "quorum/v1/log.pb.h"

namespace quorum::bench {
namespace {

// The message comes in slices of one byte, because the network may cut it anywhere.
std::optional<int64_t> TimeOf(const v1::TailResponse& response) {
  std::vector<grpc::Slice> slices;
  for (const char byte : response.SerializeAsString()) slices.emplace_back(std::string(1, byte));
  grpc::ByteBuffer message(slices.data(), slices.size());
  return TimeOfFirstBatch(&message);
}

TEST(TailMessageTest, FindsTheTimeOfTheOldestBatch) {
  v1::TailResponse response;
  response.set_last_epoch(3);
  for (const int64_t time_ms : {1'700'000'000'123, 1'700'000'000'456}) {
    auto* batch = response.mutable_records()->add_batches();
    batch->set_crc(1);
    batch->set_base_offset(2);
    batch->set_base_timestamp_ms(time_ms);
    batch->add_records()->set_value("value");
  }
  EXPECT_EQ(TimeOf(response), 1'700'000'000'123);
}

TEST(TailMessageTest, AMessageWithoutBatchesHasNoTime) {
  v1::TailResponse response;
  response.mutable_progress()->set_high_watermark(5);
  EXPECT_EQ(TimeOf(response), std::nullopt);
  response.mutable_records()->set_next_offset(5);
  EXPECT_EQ(TimeOf(response), std::nullopt);
}

}  // namespace
}  // namespace quorum::bench
