#include "tests/client/quorumctl/fake_topic.h"

#include <algorithm>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"

namespace quorum::client {
namespace {

v1::RecordBatch BatchAt(const FakePartition& log, int64_t offset) {
  v1::RecordBatch batch = RecordsMessage(offset, offset, log.latest).records().batches(0);
  batch.set_base_timestamp_ms(log.times.at(offset));
  return batch;
}

int64_t OffsetOfTime(const FakePartition& log, int64_t time_ms) {
  for (const auto& [offset, appended_ms] : log.times) {
    if (appended_ms < time_ms) continue;
    if (offset >= log.earliest) return offset;
    if (log.has_snapshot) return 0;
  }
  return log.latest;
}

v1::TailResponse::Reset SnapshotOf(const FakePartition& log) {
  v1::TailResponse::Reset reset;
  reset.mutable_snapshot()->set_end_offset(log.earliest);
  reset.set_kind(v1::SNAPSHOT_KIND_COMPACTED);
  return reset;
}

v1::TailResponse ProgressAt(const FakePartition& log, int64_t next) {
  v1::TailResponse message;
  message.mutable_progress()->set_topic_id(FakeTopic::kId);
  message.mutable_progress()->set_high_watermark(log.latest);
  message.mutable_progress()->set_next_offset(next);
  message.mutable_progress()->set_caught_up(next >= log.latest);
  return message;
}

}  // namespace

FakeTopic::FakeTopic(FakeNode* node) {
  node->describe_topic.Always([this](auto*, const auto&, v1::DescribeTopicResponse* answer) {
    answer->mutable_topic()->set_name("orders");
    answer->mutable_topic()->set_topic_id(kId);
    answer->mutable_topic()->set_partition_count(static_cast<uint32_t>(partitions.size()));
    return grpc::Status::OK;
  });
  node->list_offsets.Always([this](auto*, const auto& request, auto* answer) {
    List(request, answer);
    return grpc::Status::OK;
  });
  node->read.Always(
      [this](auto*, const auto& request, auto* answer) { return Read(request, answer); });
  node->tail.Always([this](auto* context, const v1::TailRequest& request, TailWriter writer) {
    Send(request, writer);
    return request.until_high_watermark() ? grpc::Status::OK : HangUntilCancelled(context);
  });
}

void FakeTopic::List(const v1::ListOffsetsRequest& request, v1::ListOffsetsResponse* answer) const {
  auto* topic = answer->add_topics();
  topic->set_topic("orders");
  topic->set_topic_id(kId);
  const auto& asked = request.topics(0).partitions();
  for (uint32_t index = 0; index < partitions.size(); ++index) {
    if (!asked.empty() && asked[0] != index) continue;
    const FakePartition& log = partitions[index];
    auto* entry = topic->add_partitions();
    entry->set_partition(index);
    entry->set_earliest_offset(log.earliest);
    entry->set_latest_offset(log.latest);
    if (request.has_timestamp_ms()) {
      entry->set_timestamp_offset(OffsetOfTime(log, request.timestamp_ms()));
    }
  }
}

grpc::Status FakeTopic::Read(const v1::ReadRequest& request, v1::ReadResponse* answer) const {
  const FakePartition& log = partitions.at(request.partition());
  int64_t from = request.offset();
  if (request.has_resume_token()) {
    CHECK(absl::SimpleAtoi(request.resume_token(), &from));
  } else if (from < log.earliest && log.has_snapshot) {
    *answer->mutable_snapshot_begin() = SnapshotOf(log);
    from = 0;
  } else if (from < log.earliest) {
    if (request.has_offset()) return ToStatus({google::rpc::OUT_OF_RANGE, "OFFSET_OUT_OF_RANGE"});
    from = log.earliest;
  }
  const int64_t end =
      std::max(log.earliest, request.has_end_offset() ? request.end_offset() : log.latest);
  const auto record = log.times.lower_bound(from);
  int64_t next = end;
  if (record != log.times.end() && record->first < end) {
    *answer->add_batches() = BatchAt(log, record->first);
    next = record->first + 1;
  }
  answer->set_high_watermark(log.latest);
  answer->set_topic_id(kId);
  if (next < log.earliest) {
    answer->set_resume_token(absl::StrCat(next));
  } else {
    answer->set_next_offset(next);
  }
  return grpc::Status::OK;
}

void FakeTopic::Send(const v1::TailRequest& request, TailWriter writer) const {
  const FakePartition& log = partitions.at(request.partition());
  const auto send = [&](int64_t from, int64_t end) {
    for (const auto& [offset, time_ms] : log.times) {
      if (offset < from || offset >= end) continue;
      v1::TailResponse message;
      *message.mutable_records()->add_batches() = BatchAt(log, offset);
      if (offset >= log.earliest) message.mutable_records()->set_next_offset(offset + 1);
      writer->Write(message);
    }
  };
  int64_t from = request.has_latest() ? log.latest : request.offset();
  if (request.has_timestamp_ms()) from = OffsetOfTime(log, request.timestamp_ms());
  v1::TailResponse message;
  if (from < log.earliest && log.has_snapshot) {
    *message.mutable_reset() = SnapshotOf(log);
    writer->Write(message);
    send(0, log.earliest);
    message.mutable_snapshot_end()->set_next_offset(log.earliest);
    writer->Write(message);
  } else if (from < log.earliest && !request.has_earliest()) {
    message.mutable_reset()->set_start_offset(log.earliest);
    writer->Write(message);
  }
  from = std::max(from, log.earliest);
  writer->Write(ProgressAt(log, from));
  send(from, log.latest);
  writer->Write(ProgressAt(log, std::max(from, log.latest)));
}

}  // namespace quorum::client
