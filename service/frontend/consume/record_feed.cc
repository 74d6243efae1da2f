#include "service/frontend/consume/record_feed.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/wire.h"
#include "service/frontend/consume/consume_errors.h"
#include "service/frontend/read/tail_codec.h"
#include "service/frontend/read/text_records.h"
#include "service/rpc/wire_rope.h"

namespace quorum::frontend {
namespace {

using WireBatch = v1::ConsumeResponse::Batch;

// Fewer bytes cost less as a copy than as a reference.
constexpr size_t kSharedBytesMin = 4 << 10;
// The most that a record grows as text, by its offset, epoch and time.
constexpr size_t kTextGrowthBytes = 40;

absl::string_view ViewOf(const grpc::Slice& slice) {
  return {reinterpret_cast<const char*>(slice.begin()), slice.size()};
}

int64_t OffsetOfRecord(const v1::RecordBatch& header, absl::string_view record) {
  wire::Reader reader(record);
  for (wire::Field field; reader.Next(&field);) {
    if (field.number == v1::Record::kOffsetDeltaFieldNumber) {
      return header.base_offset() + wire::ToSigned(field.value);
    }
  }
  return header.base_offset();
}

// The bytes of `whole` up to the end of `part`, which lies inside it.
size_t BytesThrough(absl::string_view whole, absl::string_view part) {
  return static_cast<size_t>(part.data() + part.size() - whole.data());
}

void AddAsText(const v1::RecordBatch& header, absl::string_view encoded, std::string* into) {
  v1::Record record;
  CHECK(record.ParseFromString(encoded));
  wire::AddBytes(WireBatch::kTextRecordsFieldNumber,
                 TextRecordOf(header, std::move(record)).SerializeAsString(), into);
}

}  // namespace

RecordFeed::RecordFeed(ConsumeContext& context, uint32_t partition,
                       std::optional<GroupPosition> position, int64_t end)
    : context_(context), partition_(partition), end_(end), position_(position), fetched_(position) {
  if (end_ != Resume::kUnknownEnd) topic_id_ = context_.resume.topic_id;
  if (position.has_value() && position->topic_id > 0) topic_id_ = position->topic_id;
}

bool RecordFeed::MayFetch() {
  if (is_fetching_ || outcome_.has_value()) return false;
  if (context_.Now() >= reopens_at_) return true;
  context_.WakeAt(reopens_at_);
  return false;
}

void RecordFeed::Fetch() {
  is_fetching_ = true;
  if (tail_.has_value()) return tail_->Next();
  snapshot_end_.reset();
  tail_.emplace(context_.calls, NextRequest(),
                InnerHooks{[this](const grpc::Slice& bytes) { OnMessage(bytes); },
                           [this](const grpc::Status& status) { OnEnd(status); }});
}

v1::TailRequest RecordFeed::NextRequest() const {
  const v1::ConsumeRequest& first = context_.first;
  v1::TailRequest request;
  request.set_topic(first.topic());
  request.set_partition(partition_);
  if (topic_id_ > 0) request.set_topic_id(topic_id_);
  if (end_ != Resume::kUnknownEnd) request.set_end_offset(end_);
  // An offset without a topic id may be one of the topic before its restore.
  request.set_restored_offsets(!fetched_.has_value() || fetched_->topic_id > 0);
  if (fetched_.has_value()) {
    request.set_offset(fetched_->offset);
    request.set_last_epoch(fetched_->last_epoch);
  } else if (first.has_timestamp_ms()) {
    request.set_timestamp_ms(first.timestamp_ms());
  } else if (first.latest() && partition_ < context_.resume.partition_count) {
    request.set_latest(true);
  } else {
    request.set_earliest(true);
  }
  return request;
}

void RecordFeed::OnMessage(const grpc::Slice& bytes) {
  is_fetching_ = false;
  context_.wake();
  const v1::TailResponse outline = OutlineOf(ViewOf(bytes));
  if (outline.has_progress()) return OnProgress(outline);
  if (outline.has_reset()) return OnReset(outline.reset());
  if (outline.has_snapshot_end()) return snapshot_end_.reset();
  if (!outline.records().has_next_offset()) {
    // These records have no positions, so each failure would have to begin the snapshot again.
    return Stop(RecordsMissing(absl::StrCat(
        "the group has no position, and a snapshot has replaced the records below offset ",
        snapshot_end_.value_or(0))));
  }
  if (outline.records().has_high_watermark()) high_watermark_ = outline.records().high_watermark();
  has_backlog_ = outline.records().next_offset() < high_watermark_;
  OnRecords(std::make_shared<const grpc::Slice>(bytes));
}

void RecordFeed::OnProgress(const v1::TailResponse& message) {
  const v1::TailResponse::Progress& progress = message.progress();
  topic_id_ = progress.topic_id();
  has_backlog_ = !progress.caught_up() && !progress.has_stalled();
  if (progress.has_high_watermark()) high_watermark_ = progress.high_watermark();
  if (progress.has_stalled()) {
    obstacle_.Note({grpc::StatusCode::FAILED_PRECONDITION, progress.stalled().reason()},
                   context_.Now());
  } else if (progress.caught_up()) {
    obstacle_ = {};
  }
  // An earlier position could lie below the first record, and would then be gone after a restore.
  const bool is_idle = progress.caught_up() || progress.next_offset() >= end_;
  if (!position_.has_value() && is_idle && progress.has_next_offset()) {
    position_ = fetched_ = GroupPosition{topic_id_, progress.next_offset(), message.last_epoch()};
  }
}

void RecordFeed::OnReset(const v1::TailResponse::Reset& reset) {
  const int64_t end = reset.snapshot().end_offset();
  if (position_.has_value()) {
    return Stop(RecordsMissing(
        reset.has_snapshot()
            ? absl::StrCat("a snapshot stands for the records below offset ", end)
            : absl::StrCat("the records below offset ", reset.start_offset(), " were removed")));
  }
  if (!reset.has_snapshot()) return;
  snapshot_end_ = end;
  const v1::ConsumeRequest& first = context_.first;
  const auto input = context_.parts.catalog.FindTopic(first.topic());
  const bool is_compacted = input != nullptr && input->policy.kind == CleanupPolicy::Kind::kCompact;
  if (!is_compacted || NextRequest().has_earliest()) return;
  context_.response.add_warnings(
      absl::StrCat("the group has no position in ", first.topic(), ":", partition_,
                   ", and starts behind the snapshot, which holds no changes, at offset ", end));
  fetched_ = GroupPosition{topic_id_, end, 0};
  tail_.reset();
}

void RecordFeed::OnRecords(const std::shared_ptr<const grpc::Slice>& message) {
  obstacle_ = {};
  wire::Reader outer(ViewOf(*message));
  for (wire::Field records; outer.Next(&records);) {
    if (records.number != v1::TailResponse::kRecordsFieldNumber) continue;
    wire::Reader inner(records.content);
    for (wire::Field batch; inner.Next(&batch);) {
      if (batch.number == v1::TailResponse::Records::kBatchesFieldNumber)
        AddRun(message, batch.content);
    }
  }
  Resize(bytes_);
}

void RecordFeed::AddRun(const std::shared_ptr<const grpc::Slice>& message,
                        absl::string_view batch) {
  std::string header;
  absl::string_view first;
  absl::string_view last;
  size_t record_bytes = 0;
  int64_t count = 0;
  wire::Reader reader(batch);
  for (wire::Field field; reader.Next(&field);) {
    if (field.number != v1::RecordBatch::kRecordsFieldNumber) {
      CopyField(field, &header);
      continue;
    }
    if (count++ == 0) first = field.content;
    last = field.content;
    record_bytes += DelimitedSize(last.size());
  }
  if (count == 0) return;
  const size_t begin = BytesThrough(batch, first) - DelimitedSize(first.size());
  CHECK_EQ(begin + record_bytes, BytesThrough(batch, last)) << "The records are not adjacent.";
  Run& run = runs_.emplace_back(message, v1::RecordBatch(), batch.substr(begin, record_bytes));
  CHECK(run.header.ParseFromString(header));
  run.header.clear_crc();
  const int64_t epoch = run.header.leader_epoch();
  // Each epoch begins with a control record, so the record before has the same epoch.
  if (!position_.has_value()) position_ = {topic_id_, OffsetOfRecord(run.header, first), epoch};
  fetched_ = {topic_id_, OffsetOfRecord(run.header, last) + 1, epoch};
  records_ += count;
  bytes_ += record_bytes;
}

void RecordFeed::OnEnd(const grpc::Status& status) {
  is_fetching_ = false;
  has_backlog_ = false;
  tail_.reset();
  context_.wake();
  if (status.ok() && end_ != Resume::kUnknownEnd) {
    // Only control records lie below the end.
    if (!position_.has_value()) position_ = GroupPosition{topic_id_, end_, 0};
    return Stop(status);
  }
  if (SeverityOf(status) == Severity::kOfStream) return context_.End(status);
  if (!status.ok() && SeverityOf(status) == Severity::kOfPartition) return Stop(status);
  obstacle_.Note(status, context_.Now());
  reopens_at_ = context_.Now() + context_.RetryPause();
}

void RecordFeed::Stop(const grpc::Status& outcome) {
  outcome_ = outcome;
  has_backlog_ = false;
  tail_.reset();
}

FeedBatch RecordFeed::Take(int64_t records_max) {
  const bool as_text = context_.first.as_text();
  FeedBatch cut;
  std::string copied;
  size_t room = kConsumeBatchBytes;
  size_t taken_bytes = 0;
  for (bool is_full = false; !runs_.empty() && !is_full;) {
    Run& run = runs_.front();
    absl::string_view last;
    uint32_t count = 0;
    wire::Reader reader(run.records);
    for (wire::Field field; reader.Next(&field); ++count, ++cut.records, last = field.content) {
      const size_t size = field.content.size() + (as_text || count == 0 ? kTextGrowthBytes : 0);
      is_full = cut.records == records_max || (cut.records > 0 && size > room);
      if (is_full) break;
      room -= std::min(room, size);
      if (cut.records == 0) cut.first_offset = OffsetOfRecord(run.header, field.content);
      if (as_text) AddAsText(run.header, field.content, &copied);
    }
    if (count == 0) break;
    const absl::string_view taken = run.records.substr(0, BytesThrough(run.records, last));
    cut.next = {topic_id_, OffsetOfRecord(run.header, last) + 1, run.header.leader_epoch()};
    if (!as_text) {
      run.header.set_record_count(count);
      const std::string header = run.header.SerializeAsString();
      wire::AddBytesPrefix(WireBatch::kRecordBatchesFieldNumber, header.size() + taken.size(),
                           &copied);
      copied += header;
      if (taken.size() < kSharedBytesMin) {
        copied += taken;
      } else {
        const size_t end = BytesThrough(ViewOf(*run.message), taken);
        cut.wire.Add(grpc::Slice(std::exchange(copied, {})));
        cut.wire.Add(run.message->sub(end - taken.size(), end));
      }
    }
    taken_bytes += taken.size();
    run.records.remove_prefix(taken.size());
    if (run.records.empty()) runs_.pop_front();
  }
  cut.wire.Add(grpc::Slice(copied));
  position_ = cut.next;
  records_ -= cut.records;
  Resize(bytes_ - taken_bytes);
  return cut;
}

void RecordFeed::Drop() {
  if (records_ == 0) return;
  tail_.reset();
  outcome_.reset();
  runs_.clear();
  is_fetching_ = false;
  has_backlog_ = true;
  fetched_ = position_;
  records_ = 0;
  Resize(0);
}

void RecordFeed::Resize(size_t bytes) {
  bytes_ = bytes;
  const size_t held = bytes + runs_.size() * sizeof(Run);
  context_.buffered_bytes += held - charge_.bytes();
  charge_ = context_.parts.memory.Hold(MemoryUse::kRecords, held);
}

}  // namespace quorum::frontend
