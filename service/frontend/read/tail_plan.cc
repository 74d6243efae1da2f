#include "service/frontend/read/tail_plan.h"

#include <algorithm>
#include <chrono>
#include <expected>
#include <utility>

#include "base/log/record_check.h"
#include "service/frontend/read/message_budget.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/rpc/call_deadline.h"

namespace quorum::frontend {
namespace {

constexpr Duration kProgressIntervalMin = std::chrono::milliseconds(100);

std::optional<CallError> CheckRange(const char* field, int64_t value) {
  static_assert(kOffsetLimit.value() == kEpochLimit.value());
  if (value >= 0 && Offset(value) < kOffsetLimit) return std::nullopt;
  return InvalidField(field, "must be in [0, 2^62)");
}

std::expected<TailStart, CallError> ReadToken(const v1::TailRequest& request) {
  TailStart start;
  const std::optional<ImagePlace> place = DecodeResumeToken(request.resume_token());
  if (!place.has_value()) {
    return std::unexpected(
        InvalidField("resume_token", "is corrupt: pass it on unchanged, or start at earliest"));
  }
  if (place->partition.index != request.partition() ||
      (request.has_topic_id() && place->partition.topic != TopicId(request.topic_id()))) {
    return std::unexpected(InvalidField("resume_token", "belongs to another partition"));
  }
  start.from = TailStart::From::kToken;
  start.place = *place;
  start.topic_id = place->partition.topic;
  return start;
}

std::expected<TailStart, CallError> ReadStart(const v1::TailRequest& request) {
  if (request.has_resume_token()) return ReadToken(request);
  TailStart start;
  if (request.has_offset()) {
    if (auto error = CheckRange("offset", request.offset())) return std::unexpected(*error);
    start.from = TailStart::From::kOffset;
    start.offset = Offset(request.offset());
  } else if (request.has_earliest()) {
    if (!request.earliest()) return std::unexpected(InvalidField("earliest", "must be true"));
  } else if (request.has_latest()) {
    if (!request.latest()) return std::unexpected(InvalidField("latest", "must be true"));
    start.from = TailStart::From::kLatest;
  } else if (request.has_timestamp_ms()) {
    if (request.timestamp_ms() < 0)
      return std::unexpected(InvalidField("timestamp_ms", "must be at least 0"));
    start.from = TailStart::From::kTime;
    start.timestamp_ms = request.timestamp_ms();
  } else {
    return std::unexpected(InvalidField(
        "start", "one of offset, earliest, latest, timestamp_ms and resume_token is required"));
  }
  return start;
}

std::optional<CallError> CheckBounds(const v1::TailRequest& request) {
  if (auto error = CheckRange("last_epoch", request.last_epoch())) return error;
  if (request.last_epoch() > 0 && !request.has_offset() && !request.has_resume_token()) {
    return InvalidField("last_epoch", "needs the offset or the resume_token that it belongs to");
  }
  if (request.has_max_records() && request.max_records() < 1) {
    return InvalidField("max_records", "must be at least 1");
  }
  if (request.has_until_high_watermark() && !request.until_high_watermark()) {
    return InvalidField("until_high_watermark", "must be true");
  }
  if (auto error = CheckRange("end_offset", request.end_offset())) return error;
  return CheckRange("min_offset", request.min_offset());
}

}  // namespace

std::expected<TailStart, CallError> CheckTail(const v1::TailRequest& request) {
  if (request.topic().empty()) return std::unexpected(InvalidField("topic", "is required"));
  if (!request.has_partition()) return std::unexpected(MissingIndex("partition"));
  auto read = ReadStart(request);
  if (!read) return read;
  if (auto error = CheckBounds(request)) return std::unexpected(*error);
  TailStart start = *std::move(read);
  if (request.has_progress_interval()) {
    start.progress_interval = DecodeDuration(request.progress_interval()).value_or(Duration(0));
    if (start.progress_interval < kProgressIntervalMin) {
      return std::unexpected(InvalidField("progress_interval", "must be at least 0.1s"));
    }
  }
  if (request.has_topic_id()) start.topic_id = TopicId(request.topic_id());
  start.last_epoch = Epoch(request.last_epoch());
  start.min_offset = Offset(request.min_offset());
  start.partition.index = request.partition();
  start.as_text = request.as_text();
  // Offsets of two topics look alike, so whoever carries one over must name the restored topic.
  const bool has_place = request.has_offset() ? request.has_topic_id() : !request.has_latest();
  start.restored_offsets = request.restored_offsets() && has_place;
  const bool needs_watermark = request.has_latest() || request.has_until_high_watermark();
  start.linearizable = request.linearizable() || (needs_watermark && !AcceptsStale(request));
  start.stale_ok = request.stale_ok();
  start.no_forward = request.no_forward();
  start.forwarded = request.has_forwarded_by();
  if (request.has_max_records()) start.records_max = request.max_records();
  start.until_high_watermark = request.has_until_high_watermark();
  if (request.has_end_offset()) start.end = Offset(request.end_offset());
  return start;
}

Offset CommittedEnd(const shard::ReplicaStatus& replica) {
  return std::max({replica.high_watermark.value_or(Offset(0)), replica.exposed, replica.image.end});
}

bool TailPlan::Begin(const shard::ReplicaStatus& replica) {
  const bool needs_watermark =
      start_.from == TailStart::From::kLatest || start_.until_high_watermark;
  if (needs_watermark && !replica.high_watermark.has_value()) return false;
  if (replica.exposed < start_.min_offset) return false;
  const Offset committed = CommittedEnd(replica);
  phase_ = Phase::kLog;
  switch (start_.from) {
    case TailStart::From::kOffset:
      next_ = start_.offset;
      break;
    case TailStart::From::kEarliest:
      next_ = replica.image.end;
      if (replica.image.kind != ImageKind::kEmpty) NeedReset();
      break;
    case TailStart::From::kLatest:
      next_ = committed;
      break;
    case TailStart::From::kTime:
      next_ = start_.offset;
      skips_older_ = true;
      if (replica.IsCompactedBefore(start_.timestamp_ms)) {
        next_ = std::max(next_, replica.image.end);
      } else if (replica.image.end > Offset(0) && next_ <= replica.image.end) {
        // No older batch in the log proves that no record of that time is gone.
        NeedReset();
      }
      break;
    case TailStart::From::kToken:
      cursor_.emplace(start_.place);
      phase_ = Phase::kImage;
      break;
  }
  has_offset_ = phase_ == Phase::kLog;
  end_ = start_.until_high_watermark ? committed : start_.end;
  // Otherwise the page would chase the writers.
  if (start_.page.has_value() && start_.page->whole_log) end_ = replica.exposed;
  return true;
}

OffsetAndEpoch TailPlan::position() const {
  if (phase_ != Phase::kNew) return OffsetAndEpoch{next_, last_epoch_};
  const bool in_image = start_.from == TailStart::From::kToken;
  return OffsetAndEpoch{in_image ? start_.place.image.end : start_.offset, last_epoch_};
}

bool TailPlan::ended() const {
  if (phase_ == Phase::kImage && !has_offset_) return RecordsLeft() <= 0 && !cursor_->done();
  if (phase_ != Phase::kLog && phase_ != Phase::kImage) return false;
  return RecordsLeft() <= 0 || (end_.has_value() && next_ >= *end_);
}

bool TailPlan::MustWaitAfter(const shard::ReadResult& read) const {
  if (ended() || (end_.has_value() && *end_ <= read.exposed)) return false;
  const auto has_records = [this](const RecordBatch& batch) {
    return !batch.control() && batch.next_offset() > next_;
  };
  if (std::any_of(read.batches.begin(), read.batches.end(), has_records)) return false;
  return std::max(next_, read.next) >= read.exposed;
}

v1::TailResponse::Reset TailPlan::Reset(const ImageId& image, Epoch epoch) {
  last_epoch_ = epoch;
  skips_older_ = may_seek_ = false;
  seek_.reset();
  restored_position_.reset();
  // A whole log has an empty image at 0. A reader that comes from the image of another replica gets
  // it as a snapshot, because it must discard its state.
  if (image.kind != ImageKind::kEmpty || image.end == Offset(0)) {
    cursor_.emplace(ImagePlace{start_.partition, image});
    phase_ = Phase::kImage;
    has_offset_ = false;
    return AnnounceImage(image);
  }
  EnterLog(image.end);
  v1::TailResponse::Reset reset;
  reset.set_start_offset(image.end.value());
  return reset;
}

bool TailPlan::StayIn(const ImageId& adopted) {
  if (cursor_.has_value() && cursor_->place().image == adopted) {
    phase_ = Phase::kImage;
  } else if (seek_.has_value() && seek_->place().image == adopted) {
    phase_ = Phase::kSeek;
  }
  return phase_ != Phase::kResetDue;
}

bool TailPlan::Seek(RestoredIndex* index, const ImageId& image, Epoch epoch) {
  const bool has_records = image.kind == ImageKind::kRestored && image.size > 0;
  if (!start_.restored_offsets || !may_seek_ || !has_offset_ || !has_records ||
      next_ >= image.end) {
    return false;
  }
  may_seek_ = false;
  seek_.emplace(index, start_.partition, image, position(), epoch);
  phase_ = Phase::kSeek;
  return true;
}

RestoredSeek::Result TailPlan::TakeSought(const std::string& bytes) {
  const RestoredSeek::Result result = seek_->Take(bytes);
  if (result == RestoredSeek::Result::kFound) {
    cursor_.emplace(seek_->place(), end_.value_or(kOffsetLimit));
    image_epoch_ = seek_->end_epoch();
    phase_ = Phase::kImage;
  } else if (result == RestoredSeek::Result::kNeedsReset) {
    NeedReset();
  }
  if (phase_ != Phase::kSeek) seek_.reset();
  return result;
}

shard::ReadImageCall TailPlan::NextImageRead(size_t max_bytes) const {
  return seek_.has_value() ? seek_->NextRead() : cursor_->NextRead(max_bytes);
}

size_t TailPlan::pending_image_bytes() const {
  return seek_.has_value() ? seek_->pending_bytes() : cursor_->pending_bytes();
}

ImagePage TailPlan::TakeImage(std::string bytes) {
  ImagePage page = cursor_->Take(std::move(bytes), RecordsLeft(), MessageBudget(start_.as_text));
  records_sent_ += page.records;
  const bool is_restored =
      cursor_->place().image.kind == ImageKind::kRestored && !cursor_->met_application();
  if (!start_.restored_offsets || !is_restored) return page;
  if (has_offset_) {
    if (page.records > 0) last_epoch_ = page.next.epoch;
    next_ = page.reaches_end ? *end_ : std::max(next_, page.next.offset);
    restored_position_ = position();
  } else if (page.records > 0) {
    restored_position_ = page.next;
  }
  return page;
}

void TailPlan::LeaveImage() {
  const Offset image_end = cursor_->place().image.end;
  // A reader that has entered the image must not be taken beyond its own end.
  if (has_offset_ && end_.value_or(kOffsetLimit) < image_end) return EnterLog(*end_);
  if (has_offset_) last_epoch_ = image_epoch_;
  EnterLog(image_end);
}

void TailPlan::EnterLog(Offset offset) {
  cursor_.reset();
  restored_position_.reset();
  phase_ = Phase::kLog;
  next_ = offset;
  has_offset_ = true;
  continues_ = true;
}

std::string TailPlan::ResumeToken() const {
  return cursor_.has_value() && !has_offset_ ? EncodeResumeToken(cursor_->place()) : "";
}

TailRecords TailPlan::Take(const shard::ReadResult& read) {
  TailRecords taken;
  const Offset end = end_.value_or(kOffsetLimit);
  MessageBudget room(start_.as_text);
  continues_ = true;
  // The replica skips control records that it has deleted.
  if (read.batches.empty()) next_ = std::max(next_, std::min(read.next, end));
  for (const RecordBatch& batch : read.batches) {
    if (ended()) break;
    if (batch.next_offset() <= next_) continue;
    if (!IsReadable(batch)) {
      // The batches before it are sent first.
      if (taken.batches.empty()) taken.unreadable = batch.base_offset();
      break;
    }
    const Offset first = std::max(batch.base_offset(), next_);
    const int64_t wanted = RecordsLeft();
    skips_older_ = skips_older_ && batch.base_timestamp_ms() < start_.timestamp_ms;
    Offset last = std::min(batch.next_offset(), end);
    if (!batch.control() && last - first > wanted) last = first + wanted;
    const bool sends = !batch.control() && !skips_older_ && first < last;
    if (sends) {
      last = first + room.TakeRecords(batch.bytes(), first - batch.base_offset(), last - first);
      if (last == first) break;
    }
    next_ = last;
    last_epoch_ = batch.epoch();
    if (!sends) continue;
    records_sent_ += last - first;
    taken.count += last - first;
    TailBatch& added = taken.batches.emplace_back();
    if (first == batch.base_offset() && last == batch.next_offset()) {
      // A message may wait for long, and the budget counts only its plain bytes.
      added.whole = batch.Plain();
    } else {
      added.cut = CutBatch(batch.bytes(), first - batch.base_offset(), last - first);
    }
    if (last < batch.next_offset()) break;
  }
  taken.next = next_;
  taken.last_epoch = last_epoch_;
  return taken;
}

bool TailPlan::WantsAllOf(const shard::ReadResult& read) const {
  if (read.batches.empty() || skips_older_) return false;
  const Offset last = read.batches.back().next_offset();
  return last < end_.value_or(kOffsetLimit) && last - next_ < RecordsLeft();
}

void TailPlan::Follow(const TailRecords& taken) {
  continues_ = true;
  next_ = taken.next;
  last_epoch_ = taken.last_epoch;
  records_sent_ += taken.count;
}

void TailPlan::Resume(v1::TailRequest* request) const {
  if (cursor_.has_value() && !has_offset_) {
    request->set_resume_token(ResumeToken());
  } else if (has_offset_ && !skips_older_) {
    request->set_offset(next_.value());
  }
  const bool placed = request->has_offset() || request->has_resume_token();
  request->clear_last_epoch();
  if (placed && last_epoch_ > Epoch(0)) request->set_last_epoch(last_epoch_.value());
  request->clear_linearizable();
  if (start_.min_offset > Offset(0)) request->set_min_offset(start_.min_offset.value());
  if (start_.records_max.has_value()) {
    request->set_max_records(*start_.records_max - records_sent_);
  } else if (end_.has_value()) {
    // Replaces until_high_watermark by the offset that it stood for on this node. The other node
    // may know a lower watermark, with which the stream would end too early.
    request->set_end_offset(end_->value());
  }
}

bool TailPlan::IsCaughtUp(const shard::ReplicaStatus& replica) const {
  if (phase_ != Phase::kLog || replica.loading || next_ < start_.min_offset) return false;
  return replica.high_watermark.has_value() && next_ >= *replica.high_watermark;
}

}  // namespace quorum::frontend
