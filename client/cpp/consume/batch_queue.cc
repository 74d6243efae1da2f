#include "client/cpp/consume/batch_queue.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"

namespace quorum::client {
namespace {

constexpr size_t kConsumedBatchBytes = size_t{1} << 20;

size_t PayloadBytes(const v1::Record& record) {
  size_t bytes = record.key().size() + record.value().size();
  for (const v1::Header& header : record.headers()) {
    bytes += header.name().size() + header.value().size();
  }
  return bytes;
}

}  // namespace

void BatchQueue::Accept(TailEvent event) {
  if (failure_.has_value() || has_reached_end_ || snapshot_end_.has_value()) return;
  if (auto* records = std::get_if<TailRecords>(&event)) {
    AcceptRecords(*records);
  } else if (const auto* progress = std::get_if<TailProgress>(&event)) {
    AcceptProgress(*progress);
  } else if (const auto* failed = std::get_if<TailFailure>(&event)) {
    failure_ = failed->error;
  } else if (const auto* reset = std::get_if<TailReset>(&event)) {
    reset_offset_ = reset->offset;
    if (start_.has_value()) {
      failure_ = PositionRemovedError(reset->offset, reset->kind);
    } else if (skips_snapshot_ && reset->snapshot) {
      snapshot_end_ = GroupPosition{topic_id_, reset->offset, std::nullopt};
    }
  }
}

void BatchQueue::AcceptRecords(TailRecords& event) {
  if (event.in_snapshot) {
    // These records have no positions, so each failure or compaction would restart them all.
    failure_ = ClientError(
        google::rpc::OUT_OF_RANGE,
        absl::StrCat(
            "the group has no position, and a snapshot has replaced the records below offset ",
            reset_offset_.value()));
    return;
  }
  if (!start_.has_value()) {
    // Each epoch begins with a control record, so the record before has the same epoch.
    const TailRecord& first = event.records.front();
    start_ = GroupPosition{event.topic_id, first.offset, first.leader_epoch};
  }
  has_reached_end_ = end_.has_value() && event.next_offset >= *end_;
  for (TailRecord& record : event.records) {
    if (end_.has_value() && record.offset >= *end_) break;
    bytes_ += PayloadBytes(record.record);
    records_.push_back(std::move(record));
  }
}

// The first progress of a whole log names offset 0. That lies below the first record, so it would
// be gone after a restore.
void BatchQueue::AcceptProgress(const TailProgress& event) {
  topic_id_ = event.topic_id;
  if (!event.next_offset.has_value()) return;
  has_reached_end_ = end_.has_value() && *event.next_offset >= *end_;
  if (!start_.has_value() && (has_reached_end_ || (event.caught_up && event.stalled.empty()))) {
    start_ = GroupPosition{event.topic_id, *event.next_offset, event.last_epoch};
  }
}

bool BatchQueue::HasFullBatch(size_t records_max) const {
  return records_.size() >= records_max || bytes_ >= kConsumedBatchBytes;
}

std::vector<TailRecord> BatchQueue::Take(size_t records_max) {
  std::vector<TailRecord> batch;
  batch.reserve(std::min(records_max, records_.size()));
  size_t bytes = 0;
  while (!records_.empty() && batch.size() < records_max && bytes < kConsumedBatchBytes) {
    bytes += PayloadBytes(records_.front().record);
    batch.push_back(std::move(records_.front()));
    records_.pop_front();
  }
  bytes_ -= bytes;
  return batch;
}

}  // namespace quorum::client
