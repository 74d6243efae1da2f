// How the position `next_` moves. Normally it only grows, to the offset after a delivered record or
// to the next offset that the server names. The server's value can be higher, because the log also
// holds records that are not delivered, such as those of the system. StepBack undoes that. A Reset
// moves it back too: it stays at 0 until the snapshot is complete.

#include "client/cpp/read/tail_cursor.h"

#include <google/protobuf/util/time_util.h>

#include <algorithm>
#include <utility>

namespace quorum::client {
namespace {

// The server may be broken, so its offsets are checked.
std::optional<Offset> ValidOffset(bool present, int64_t value) {
  if (!present || value < 0 || Offset(value) >= kOffsetLimit) return std::nullopt;
  return Offset(value);
}

std::optional<Epoch> ValidEpoch(int64_t value) {
  if (value < 1 || Epoch(value) >= kEpochLimit) return std::nullopt;
  return Epoch(value);
}

// An offset without a topic id may stem from another topic, even if the first stream tells an id.
bool AsksForRestoredOffsets(const TailSpec& spec) {
  return spec.restored_offsets &&
         (spec.topic_id.has_value() || !std::holds_alternative<Offset>(spec.start));
}

std::optional<Offset> FirstOffsetIn(const v1::TailResponse::Records& message) {
  for (const v1::RecordBatch& batch : message.batches()) {
    const auto base = ValidOffset(batch.has_base_offset(), batch.base_offset());
    if (batch.control() || !base.has_value() || batch.records().empty()) continue;
    return *base + static_cast<int64_t>(batch.records(0).offset_delta());
  }
  return std::nullopt;
}

}  // namespace

TailCursor::TailCursor(TailSpec spec)
    : spec_(std::move(spec)), records_left_(spec_.max_records), topic_id_(spec_.topic_id) {
  if (const Offset* offset = std::get_if<Offset>(&spec_.start)) {
    next_ = *offset;
    last_epoch_ = spec_.last_epoch;
    delivered_ = spec_.last_used.value_or(TailPosition{*offset, last_epoch_});
  }
}

v1::TailRequest TailCursor::NextRequest() {
  stream_high_watermark_.reset();
  held_reset_.reset();
  restored_end_.reset();
  v1::TailRequest request;
  request.set_topic(spec_.partition.topic);
  request.set_partition(spec_.partition.index);
  request.set_stale_ok(spec_.stale_ok);
  request.set_restored_offsets(AsksForRestoredOffsets(spec_));
  if (topic_id_.has_value()) request.set_topic_id(*topic_id_);
  if (spec_.min_offset.has_value()) request.set_min_offset(spec_.min_offset->value());
  const bool asks_leader = spec_.linearizable || (spec_.until_high_watermark && !spec_.stale_ok);
  if (asks_leader && first_high_watermark_.has_value()) {
    // A later stream needs no leader, because the first one has told how far its node must be.
    request.set_min_offset(std::max(request.min_offset(), first_high_watermark_->value()));
  } else {
    request.set_linearizable(spec_.linearizable);
  }
  if (snapshot_end_.has_value() && !resume_token_.empty()) {
    request.set_resume_token(resume_token_);
  } else if (next_.has_value()) {
    request.set_offset(next_->value());
  } else if (const auto* time = std::get_if<TailFromTime>(&spec_.start)) {
    request.set_timestamp_ms(time->timestamp_ms);
  } else if (std::holds_alternative<TailFromEarliest>(spec_.start)) {
    request.set_earliest(true);
  } else {
    request.set_latest(true);
  }
  if (last_epoch_.has_value()) request.set_last_epoch(last_epoch_->value());
  // If both end conditions are set, the server gets only this one, and the cursor counts the
  // records.
  if (spec_.until_high_watermark) {
    request.set_until_high_watermark(true);
  } else if (records_left_.has_value()) {
    request.set_max_records(*records_left_);
  }
  *request.mutable_progress_interval() =
      google::protobuf::util::TimeUtil::NanosecondsToDuration(spec_.progress_interval.count());
  return request;
}

std::optional<TailEvent> TailCursor::Accept(v1::TailResponse response) {
  if (done_) return std::nullopt;
  if (response.reset().has_snapshot() && response.reset().kind() == v1::SNAPSHOT_KIND_RESTORED &&
      AsksForRestoredOffsets(spec_)) {
    held_reset_ = std::move(response);
    return std::nullopt;
  }
  if (response.has_reset()) held_reset_.reset();
  if (held_reset_.has_value()) ReleaseReset(response);
  if (held_reset_.has_value() && !response.has_progress()) return std::nullopt;
  // A token that came with a held reset must not continue the snapshot before it.
  if (response.has_reset() || (!held_reset_.has_value() && !response.resume_token().empty())) {
    resume_token_ = response.resume_token();
  }
  message_epoch_ = ValidEpoch(response.last_epoch());
  switch (response.message_case()) {
    case v1::TailResponse::kRecords:
      return AcceptRecords(std::move(*response.mutable_records()));
    case v1::TailResponse::kProgress:
      return AcceptProgress(response.progress());
    case v1::TailResponse::kReset:
      return AcceptReset(response.reset());
    case v1::TailResponse::kSnapshotPiece:
      if (!snapshot_end_.has_value()) return std::nullopt;
      return TailSnapshotPiece{std::move(*response.mutable_snapshot_piece()->mutable_data())};
    case v1::TailResponse::kSnapshotEnd:
      return AcceptSnapshotEnd();
    // Only for requests with `as_text`, which this client does not make.
    case v1::TailResponse::kTextRecords:
    case v1::TailResponse::MESSAGE_NOT_SET:
      return std::nullopt;
  }
  return std::nullopt;
}

void TailCursor::ReleaseReset(const v1::TailResponse& next) {
  const std::optional<Offset> first = FirstOffsetIn(next.records());
  if (!first.has_value() && !next.has_snapshot_piece() && !next.has_snapshot_end()) return;
  const v1::TailResponse held = *std::exchange(held_reset_, std::nullopt);
  resume_token_ = held.resume_token();
  message_epoch_ = ValidEpoch(held.last_epoch());
  std::optional<TailReset> reset = AcceptReset(held.reset());
  if (!reset.has_value()) return;
  if (!first.has_value() || !next.records().has_next_offset()) {
    preceding_.emplace_back(*reset);
    return;
  }
  // A reader may collect a snapshot aside until its end, and save each position that it is given.
  // So the snapshot must end before the first record that has a position.
  restored_end_ = TailPosition{reset->offset, last_epoch_};
  reset->offset = *first;
  snapshot_end_.reset();
  next_ = first;
  last_epoch_.reset();
  delivered_ = TailPosition{*first, std::nullopt};
  preceding_.emplace_back(*reset);
  preceding_.emplace_back(TailSnapshotEnd(*first, topic_id_));
}

void TailCursor::StreamEnded() {
  if (!spec_.until_high_watermark || done_) return;
  if (snapshot_end_.has_value() || held_reset_.has_value()) return;
  // The node may know a lower high watermark than the node of the first stream. Then its stream
  // ended too early.
  done_ =
      !end_.has_value() || !stream_high_watermark_.has_value() || *stream_high_watermark_ >= *end_;
}

bool TailCursor::StepBack() {
  if (snapshot_end_.has_value() || !delivered_.has_value() || delivered_->offset >= *next_) {
    return false;
  }
  next_ = delivered_->offset;
  last_epoch_ = delivered_->epoch;
  // The recovered log may be shorter than these, so the next stream tells them again.
  end_.reset();
  first_high_watermark_.reset();
  return true;
}

std::optional<Error> TailCursor::AfterEnd(Error status) {
  if (status.code == google::rpc::OK) {
    StreamEnded();
    if (done_) return std::nullopt;
    return ClientError(google::rpc::UNAVAILABLE, "the stream ended too early");
  }
  if (status.reason != v1::ERROR_REASON_RECORDS_LOST || !StepBack()) return status;
  return ClientError(google::rpc::UNAVAILABLE,
                     "a disaster recovery lost records; checking whether any was delivered");
}

TailEvent TailCursor::LastEvent(const Error* error) const {
  if (error == nullptr) return TailEnd{next_offset(), topic_id_, last_epoch()};
  return TailFailure{*error, next_offset(), topic_id_, last_epoch()};
}

void TailCursor::NoteReplayEnd(Offset end) {
  if (!replay_end_.has_value()) replay_end_ = end;
}

std::optional<TailReplayed> TailCursor::TakeReplayed() {
  if (told_replayed_ || !replay_end_.has_value() || !next_.has_value()) return std::nullopt;
  if (snapshot_end_.has_value() || *next_ < *replay_end_) return std::nullopt;
  told_replayed_ = true;
  return TailReplayed{*replay_end_, *next_};
}

std::optional<TailEvent> TailCursor::AcceptRecords(v1::TailResponse::Records message) {
  NoteHighWatermark(ValidOffset(message.has_high_watermark(), message.high_watermark()));
  TailRecords event;
  for (v1::RecordBatch& batch : *message.mutable_batches()) {
    // Only a part of a batch lacks the checksum, and a part that goes on ends its message.
    if (batch.has_crc() || !event.records.empty())
      event.batch_starts.push_back(event.records.size());
    TakeBatch(&batch, &event);
    event.cut = !batch.has_crc();
  }
  // If the tail has reached its end, the server's position may lie after records that were dropped
  // here.
  const auto next = ValidOffset(message.has_next_offset(), message.next_offset());
  if (next.has_value() && !done_) AdvanceTo(*next, message_epoch_);
  if (event.records.empty()) return std::nullopt;
  event.next_offset = *next_offset();
  event.topic_id = topic_id_;
  event.in_snapshot = snapshot_end_.has_value();
  event.last_epoch = last_epoch();
  event.cut = event.cut && !event.in_snapshot && !restored_end_.has_value() &&
              *next_ == event.records.back().offset + 1 &&
              next_->value() < message.high_watermark();
  return event;
}

void TailCursor::TakeBatch(v1::RecordBatch* batch, TailRecords* out) {
  for (TailRecord& record : TakeRecords(batch)) {
    const Offset offset = record.offset;
    if (next_.has_value() && offset < *next_) continue;
    // A snapshot may end above the tail's end. It is delivered whole, because a part of it is the
    // state at no offset.
    if (end_.has_value() && offset >= *end_ && !snapshot_end_.has_value()) done_ = true;
    if (done_) return;
    out->records.push_back(std::move(record));
    if (records_left_.has_value() && --*records_left_ <= 0) done_ = true;
    delivered_.reset();
    AdvanceTo(offset + 1, ValidEpoch(batch->leader_epoch()));
  }
}

std::optional<TailEvent> TailCursor::AcceptSnapshotEnd() {
  if (const std::optional<TailPosition> end = std::exchange(restored_end_, std::nullopt)) {
    AdvanceTo(end->offset, end->epoch);
    TailProgress event;
    event.high_watermark = stream_high_watermark_;
    event.next_offset = next_;
    event.topic_id = topic_id_;
    event.last_epoch = last_epoch_;
    return event;
  }
  if (!snapshot_end_.has_value()) return std::nullopt;
  delivered_.reset();
  AdvanceTo(*std::exchange(snapshot_end_, std::nullopt), last_epoch_);
  return TailSnapshotEnd{*next_, topic_id_, last_epoch_};
}

std::optional<TailEvent> TailCursor::AcceptProgress(const v1::TailResponse::Progress& message) {
  if (!topic_id_.has_value() && message.has_topic_id()) topic_id_ = message.topic_id();
  TailProgress event;
  event.topic_id = topic_id_;
  event.high_watermark = ValidOffset(message.has_high_watermark(), message.high_watermark());
  if (message.has_leader_epoch()) event.leader_epoch = Epoch(message.leader_epoch());
  event.caught_up = message.caught_up();
  if (message.has_stalled()) event.stalled = message.stalled().reason();
  // A node that names no position may still be catching up, so its watermark is not the tail's end.
  if (message.has_next_offset()) NoteHighWatermark(event.high_watermark);
  const auto next = ValidOffset(message.has_next_offset(), message.next_offset());
  if (next.has_value()) AdvanceTo(*next, message_epoch_);
  event.next_offset = next_offset();
  event.last_epoch = last_epoch();
  return event;
}

std::optional<TailReset> TailCursor::AcceptReset(const v1::TailResponse::Reset& message) {
  const auto& snapshot = message.snapshot();
  const auto offset = message.has_snapshot()
                          ? ValidOffset(snapshot.has_end_offset(), snapshot.end_offset())
                          : ValidOffset(message.has_start_offset(), message.start_offset());
  if (!offset.has_value()) return std::nullopt;
  TailReset event{message.has_snapshot(), *offset};
  last_epoch_ = message_epoch_;
  restored_end_.reset();
  if (event.snapshot) {
    event.kind = message.kind();
    event.size_bytes = message.size_bytes();
    snapshot_end_ = offset;
    // The records of the snapshot keep their own offsets, which lie below the reader's position.
    next_ = Offset(0);
  } else {
    event.last_epoch = message_epoch_;
    next_ = offset;
    delivered_ = TailPosition{*offset, message_epoch_};
    snapshot_end_.reset();
  }
  return event;
}

void TailCursor::NoteHighWatermark(std::optional<Offset> high_watermark) {
  if (!high_watermark.has_value()) return;
  stream_high_watermark_ = high_watermark;
  if (!first_high_watermark_.has_value()) first_high_watermark_ = high_watermark;
  if (spec_.until_high_watermark && !end_.has_value()) end_ = high_watermark;
}

void TailCursor::AdvanceTo(Offset offset, std::optional<Epoch> epoch) {
  if (snapshot_end_.has_value()) return;
  // An epoch is right only with its own offset, so a step without one forgets the old one.
  const bool moves = !next_.has_value() || offset > *next_;
  if (moves || (offset == *next_ && epoch.has_value())) last_epoch_ = epoch;
  next_ = next_.has_value() ? std::max(*next_, offset) : offset;
  if (!delivered_.has_value() || delivered_->offset == *next_) {
    delivered_ = TailPosition{*next_, last_epoch_};
  }
  if (end_.has_value() && *next_ >= *end_) done_ = true;
}

bool TailDelivery::Accept(v1::TailResponse response, std::function<void()> on_room) {
  const size_t bytes = response.SpaceUsedLong();
  std::optional<TailEvent> event = cursor.Accept(std::move(response));
  // These events are small, so they may exceed the receiver's limit.
  for (TailEvent& preceding : cursor.TakePreceding()) Give(std::move(preceding));
  const bool room = !event.has_value() || Give(std::move(*event), bytes, std::move(on_room));
  TellReplayed();
  return room;
}

void TailDelivery::NoteReplayEnd(Offset end) {
  cursor.NoteReplayEnd(end);
  TellReplayed();
}

// This event and the last one are small and come once, so they may exceed the receiver's limit.
void TailDelivery::TellReplayed() {
  if (ended) return;
  if (const std::optional<TailReplayed> replayed = cursor.TakeReplayed()) Give(*replayed);
}

void TailDelivery::Finish(const Error* error) {
  ended = true;
  Give(cursor.LastEvent(error));
}

bool IsBehindAfter(const v1::TailResponse& message) {
  if (!message.has_progress()) {
    return !message.has_records() || !message.resume_token().empty() ||
           message.records().next_offset() < message.records().high_watermark();
  }
  const v1::TailResponse::Progress& progress = message.progress();
  return !progress.has_stalled() && progress.next_offset() < progress.high_watermark();
}

bool RestartsTailTimeout(const Error& status) {
  return IsStall(status) || status.reason == v1::ERROR_REASON_RECORDS_LOST;
}

std::vector<TailRecord> TakeRecords(v1::RecordBatch* batch) {
  std::vector<TailRecord> records;
  const auto base = ValidOffset(batch->has_base_offset(), batch->base_offset());
  if (batch->control() || !base.has_value()) return records;
  records.reserve(static_cast<size_t>(batch->records_size()));
  for (v1::Record& record : *batch->mutable_records()) {
    const size_t delta = record.has_offset_delta() ? record.offset_delta() : records.size();
    TailRecord& taken = records.emplace_back();
    taken.offset = *base + static_cast<int64_t>(delta);
    taken.leader_epoch = Epoch(batch->leader_epoch());
    taken.timestamp_ms =
        record.has_timestamp_ms() ? record.timestamp_ms() : batch->base_timestamp_ms();
    taken.record = std::move(record);
  }
  return records;
}

}  // namespace quorum::client
