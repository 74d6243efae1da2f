// A Reader on a restored log, against the plain list of its records.

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/log/record_codec.h"
#include "base/log/record_image.h"
#include "base/prng.h"
#include "service/frontend/read/reader.h"
#include "service/frontend/read/tail_codec.h"
#include "service/rpc/call_error.h"

namespace quorum::frontend {
namespace {

constexpr Epoch kRestoredEpoch(1'009);

class RestoredReadTest : public testing::Test {
 protected:
  struct Got {
    std::vector<int64_t> offsets;
    std::vector<v1::TailResponse> messages;
    bool was_reset = false;
    std::string error;
  };

  // The image has a batch of three records at 10, 20, and so on. Its epoch is the offset's tenth,
  // doubled. The log above it has no records of clients.
  void Restore(int64_t batches, size_t value_bytes, const std::string& application = "") {
    RecordImageBuilder builder;
    if (!application.empty()) builder.AddApplication(application);
    for (int64_t number = 1; number <= batches; ++number) {
      RecordsBuilder records;
      RecordFields record;
      record.value = std::string(value_bytes, 'v');
      for (int i = 0; i < 3; ++i) records.Add(record);
      const RecordBatch batch = RecordBatch::Seal(PartitionId(), Offset(10 * number),
                                                  Epoch(2 * number), records.Finish(1));
      std::vector<RecordView> views;
      ASSERT_TRUE(ViewRecords(batch.bytes(), &views).ok());
      for (const RecordView& view : views) {
        ASSERT_TRUE(builder.Add(view).ok());
        offsets_.push_back(view.offset.value());
      }
    }
    bytes_ = builder.Finish();
    image_ = {ImageKind::kRestored, Offset(10 * batches + 8), bytes_.size(), DigestOf(bytes_)};
  }

  static v1::TailRequest From(int64_t offset, int64_t last_epoch = 0) {
    v1::TailRequest request;
    request.set_topic("orders");
    request.set_topic_id(2);
    request.set_partition(0);
    request.set_offset(offset);
    request.set_last_epoch(last_epoch);
    request.set_until_high_watermark(true);
    request.set_restored_offsets(true);
    return request;
  }

  template <typename Status>
  Status Replica() const {
    Status status;
    status.hint.epoch = Epoch(kRestoredEpoch.value() + 1);
    status.image = image_;
    status.high_watermark = status.exposed = image_.end;
    return status;
  }

  Reader::Action Serve(Reader& reader, const Reader::Action& action, Got* got) {
    if (action.kind == Reader::Action::kDescribe) {
      auto replica = Replica<shard::PartitionDescription>();
      replica.image_epoch = kRestoredEpoch;
      return reader.Step(Reader::Described{replica, false}, MonoTime());
    }
    if (action.kind == Reader::Action::kReadLog) {
      SharedRead read{Replica<shard::ReadResult>()};
      read.result.below_log_start = reader.NextRead().from < image_.end;
      read.result.next = std::max(reader.NextRead().from, image_.end);
      return reader.Step(Reader::LogRead{read, true}, MonoTime());
    }
    if (action.kind == Reader::Action::kReadImage) {
      const shard::ReadImageCall call = reader.plan().NextImageRead(/*max_bytes=*/1);
      shard::ReadImageResult read{shard::SnapshotError::kNone,
                                  bytes_.substr(call.position, call.max_bytes)};
      bytes_read_ += read.bytes.size();
      return reader.Step(Reader::ImageRead{read}, MonoTime());
    }
    EXPECT_EQ(action.kind, Reader::Action::kSend);
    if (action.kind != Reader::Action::kSend) return {Reader::Action::kEnd};
    v1::TailResponse& message = got->messages.emplace_back();
    EXPECT_TRUE(message.ParseFromString(FlatBytes(action.message->bytes)));
    got->was_reset |= message.has_reset();
    for (const v1::RecordBatch& batch : message.records().batches()) {
      for (const v1::Record& record : batch.records()) {
        got->offsets.push_back(batch.base_offset() + record.offset_delta());
      }
    }
    return reader.Step(Reader::Sent{}, MonoTime());
  }

  Got Read(const v1::TailRequest& request) {
    Reader reader(CheckTail(request).value(), memory_, MonoTime(), &index_);
    Got got;
    Reader::Action action;
    while (action.kind != Reader::Action::kEnd) action = Serve(reader, action, &got);
    if (const auto info = ErrorInfoOf(RpcStatusOf(action.status))) got.error = info->reason();
    return got;
  }

  std::vector<int64_t> OffsetsIn(int64_t from, int64_t end, size_t most = SIZE_MAX) const {
    std::vector<int64_t> found;
    for (const int64_t offset : offsets_) {
      if (offset >= from && offset < end && found.size() < most) found.push_back(offset);
    }
    return found;
  }

  MemoryBudget memory_{size_t{1} << 30};
  RestoredIndex index_;
  std::vector<int64_t> offsets_;
  std::string bytes_;
  ImageId image_;
  size_t bytes_read_ = 0;
};

TEST_F(RestoredReadTest, AnyRangeHasExactlyItsRecordsAndNoReset) {
  Restore(20, 900);
  Prng prng(1);
  for (int round = 0; round < 500; ++round) {
    const int64_t from = prng.Between(10, image_.end.value());
    const int64_t end = prng.Between(from, image_.end.value());
    const auto most = static_cast<size_t>(prng.Between(1, 9));
    v1::TailRequest request = From(from);
    std::vector<int64_t> wanted = OffsetsIn(from, INT64_MAX);
    if (round % 3 == 1) {
      request.set_end_offset(end);
      wanted = OffsetsIn(from, end);
    } else if (round % 3 == 2 && wanted.size() >= most) {
      request.set_max_records(static_cast<int64_t>(most));
      wanted.resize(most);
    }
    SCOPED_TRACE(request.ShortDebugString());
    const Got got = Read(request);
    ASSERT_EQ(got.offsets, wanted);
    ASSERT_EQ(got.error, "");
    for (const v1::TailResponse& message : got.messages) {
      ASSERT_TRUE(message.has_progress() || message.records().has_next_offset());
      ASSERT_EQ(message.resume_token(), "");
    }
  }
}

TEST_F(RestoredReadTest, EachReportedPositionResumesAtTheNextRecord) {
  Restore(20, 900);
  v1::TailRequest earliest = From(0);
  earliest.set_earliest(true);
  for (const v1::TailRequest& request : {earliest, From(10)}) {
    const Got whole = Read(request);
    EXPECT_EQ(whole.was_reset, request.has_earliest());
    int positions = 0;
    for (const v1::TailResponse& message : whole.messages) {
      if (!message.has_records()) continue;
      ++positions;
      EXPECT_EQ(message.resume_token().empty(), request.has_offset());
      const v1::RecordBatch& last = *message.records().batches().rbegin();
      const int64_t next = last.base_offset() + last.records().rbegin()->offset_delta() + 1;
      ASSERT_EQ(message.last_epoch(), last.leader_epoch());
      EXPECT_EQ(Read(From(message.records().next_offset(), message.last_epoch())).offsets,
                OffsetsIn(next, INT64_MAX));
    }
    EXPECT_GT(positions, 5);
  }
}

TEST_F(RestoredReadTest, AnEpochMustLieBetweenThoseOfTheRecordsAround) {
  Restore(3, 10);
  const auto accepted = [this](int64_t offset) {
    std::string epochs;
    for (const int64_t epoch : {1, 2, 3, 4, 5, 6, 7, 1'009, 1'010}) {
      const Got got = Read(From(offset, epoch));
      EXPECT_TRUE(got.error.empty() || (got.error == "RECORDS_LOST" && got.offsets.empty()));
      if (got.error.empty()) absl::StrAppend(&epochs, epoch, " ");
    }
    return epochs;
  };
  EXPECT_EQ(accepted(10), "1 2 ");
  EXPECT_EQ(accepted(21), "4 ");
  EXPECT_EQ(accepted(25), "4 5 6 ");
  EXPECT_EQ(accepted(35), "6 7 1009 ");
}

TEST_F(RestoredReadTest, EveryOtherReaderIsResetAsBefore) {
  Restore(3, 10);
  std::vector<v1::TailRequest> requests(3, From(21));
  requests[0].set_offset(9);
  requests[1].clear_topic_id();
  requests[2].clear_restored_offsets();
  for (const v1::TailRequest& request : requests) {
    const Got got = Read(request);
    EXPECT_TRUE(got.was_reset);
    EXPECT_EQ(got.offsets, offsets_);
  }
  image_.kind = ImageKind::kFold;
  EXPECT_TRUE(Read(From(21)).was_reset);
}

TEST_F(RestoredReadTest, AnImageWithBytesOfAnApplicationHasNoPositions) {
  Restore(3, 10, "state");
  const Got got = Read(From(21));
  EXPECT_TRUE(got.was_reset);
  EXPECT_EQ(got.offsets, offsets_);
  for (const v1::TailResponse& message : got.messages) {
    EXPECT_FALSE(message.records().has_next_offset());
  }
}

TEST_F(RestoredReadTest, PagingScansOnlyFromTheLastRememberedEntry) {
  Restore(200, 20'000);
  for (int64_t offset = 1'991; offset > 10; offset -= 330) {
    v1::TailRequest request = From(offset, offset / 10 * 2);
    request.set_max_records(1);
    bytes_read_ = 0;
    ASSERT_EQ(Read(request).offsets, std::vector<int64_t>{offset});
    const bool is_first = offset == 1'991;
    EXPECT_EQ(bytes_read_ > 2 * RestoredIndex::kBytesPerEntry, is_first) << offset;
  }
}

}  // namespace
}  // namespace quorum::frontend
