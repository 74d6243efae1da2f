#include "service/frontend/consume/partition_consumer.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/wire.h"
#include "service/frontend/consume/consume_errors.h"
#include "service/rpc/call_deadline.h"

namespace quorum::frontend {
namespace {

constexpr int64_t kBatchRecordsDefault = 1'000;
// The most that a partition gets in advance.
constexpr size_t kAheadBatchesMax = 16;
constexpr size_t kAheadBytesMax = size_t{2} << 20;
// A smaller batch travels faster than a position commits.
constexpr size_t kOverlappingBytesMin = 64 << 10;
constexpr Duration kRestartPauseFirst = std::chrono::milliseconds(100);
constexpr Duration kRestartPauseMax = std::chrono::seconds(10);
// A partition that has not failed for so long begins with the first pause again.
constexpr Duration kRestartPauseReset = std::chrono::minutes(1);

Duration StoreIntervalOf(const v1::ConsumeRequest& first) {
  return *DecodeDuration(first.store_interval());
}

}  // namespace

PartitionConsumer::PartitionConsumer(ConsumeContext& context, const Resume::Claim& claim,
                                     Origin origin, ConsumeBackoff& backoff)
    : context_(context),
      grant_(claim.grant),
      origin_(origin),
      backoff_(backoff),
      is_stopped_(claim.is_set_aside || origin == Origin::kAcked),
      gives_up_(origin == Origin::kAcked),
      is_set_aside_(claim.is_set_aside) {}

PartitionConsumer::~PartitionConsumer() { Report(); }

int64_t PartitionConsumer::records_max() const {
  return context_.first.max_records() > 0 ? context_.first.max_records() : kBatchRecordsDefault;
}

const Obstacle& PartitionConsumer::obstacle() const {
  const Obstacle* of_feed = feed_.has_value() ? feed_->obstacle() : nullptr;
  return of_feed != nullptr && of_feed->since < stored_.obstacle().since ? *of_feed
                                                                         : stored_.obstacle();
}

bool PartitionConsumer::IsThrottled() const {
  const grpc::Status& status = stored_.obstacle().status;
  return !is_stopped_ && !status.ok() && MetadataText(RpcStatusOf(status), "principal").has_value();
}

void PartitionConsumer::Adopt(const Ack& batch) {
  if (is_set_aside_ || Awaits(batch)) return;
  const auto later = std::find_if(unanswered_.begin(), unanswered_.end(), [&](const auto& other) {
    return other.ack.next.offset > batch.next.offset;
  });
  // Its time is unknown, so it does not resize the next batch.
  unanswered_.insert(later, {batch, /*records=*/0, /*bytes=*/0, context_.Now()});
  resumes_at_ = unanswered_.back().ack.next;
  limit_ = std::clamp<int64_t>(batch.next.offset - batch.first_offset, 1, records_max());
}

bool PartitionConsumer::Awaits(const Ack& batch) const {
  return std::any_of(unanswered_.begin(), unanswered_.end(),
                     [&](const auto& one) { return one.ack.next.offset == batch.next.offset; });
}

void PartitionConsumer::OnAck(const Ack& batch, std::optional<Duration> handler_time) {
  if (!Awaits(batch)) return;
  const MonoTime now = context_.Now();
  const auto end = std::find_if(unanswered_.begin(), unanswered_.end(), [&](const auto& other) {
    return other.ack.next.offset > batch.next.offset;
  });
  const Unanswered last = *std::prev(end);
  const Duration took = now - std::max(answered_at_, unanswered_.front().sent_at);
  if (last.records > 0)
    Resize(last.records, handler_time.value_or(took / (end - unanswered_.begin())));
  unanswered_.erase(unanswered_.begin(), end);
  answered_at_ = now;
  // All partitions are due at the same times, so that their stores share requests and fsyncs. An
  // ack of an earlier stream has waited long enough.
  const Duration interval = last.records > 0 ? StoreIntervalOf(context_.first) : Duration::zero();
  if (!unstored_.has_value()) store_due_ = RoundUp(now, interval);
  unstored_ = last.ack.next;
  unstored_base_ = last.records > 0 ? std::nullopt : std::optional(last.ack.base_offset);
  has_handled_ = true;
}

// A stop or a rebalance repeats a batch that outlasts the group's timeout.
void PartitionConsumer::Resize(int64_t records, Duration took) {
  const int64_t before = limit_;
  if (records == 1) single_ = took;
  Duration time_max = context_.timeout;
  if (context_.first.has_batch_time_max()) {
    time_max = std::min(time_max, *DecodeDuration(context_.first.batch_time_max()));
  }
  limit_ = took <= std::max(time_max / 3, 2 * single_)
               ? std::max(limit_, std::min(2 * records, records_max()))
               : std::max<int64_t>(records / 2, 1);
  is_growing_ = limit_ > before;
}

void PartitionConsumer::ForgetFrom(const Ack& batch) {
  std::erase_if(unanswered_,
                [&](const auto& other) { return other.ack.next.offset >= batch.next.offset; });
}

void PartitionConsumer::OnFailed(const Ack& batch, const v1::ConsumeRequest::Failure& failure) {
  if (!Awaits(batch)) return;
  ForgetFrom(batch);
  // A stop says nothing about the record.
  Fail(HandlerFailed(context_.first, batch, failure.message(),
                     /*advises_skip=*/!context_.is_leaving && !failure.blameless()));
}

void PartitionConsumer::OnReturned(const Ack& batch) {
  if (!Awaits(batch)) return;
  ForgetFrom(batch);
  Stop();
  gives_up_ = true;
}

void PartitionConsumer::OnRevoked() {
  Stop();
  gives_up_ = true;
  if (std::exchange(is_revoked_, true) || unanswered_.empty()) return;
  v1::ConsumeResponse::Grant& revoked = *context_.response.add_revoked();
  revoked.set_partition(grant_.partition);
  revoked.set_token(grant_.token);
}

void PartitionConsumer::Finish(const grpc::Status& outcome) {
  if (is_stopped_) return;
  if (!outcome.ok()) return Fail(outcome);
  Stop();
}

void PartitionConsumer::Fail(const grpc::Status& problem) {
  if (SeverityOf(problem) == Severity::kOfStream) return context_.End(problem);
  Stop();
  gives_up_ = gives_up_ || !context_.first.until_end();
  problems_.push_back(problem);
}

void PartitionConsumer::Stop() {
  is_stopped_ = true;
  context_.wake();
}

void PartitionConsumer::Advance(std::optional<int64_t> end) {
  const MonoTime now = context_.Now();
  if (feed_.has_value()) FollowFeed();
  if (is_stopped_ || context_.is_leaving) {
    loader_.reset();
    feed_.reset();
  } else if (end.has_value() && !feed_.has_value() && !loader_.has_value()) {
    if (now < backoff_.until) {
      context_.WakeAt(backoff_.until);
    } else {
      Open(*end);
    }
  }
  if (unstored_.has_value() && !is_storing_) {
    const bool is_last = (is_stopped_ || context_.is_leaving) && unanswered_.empty();
    if (now >= store_due_ || is_last) {
      Store();
    } else {
      context_.WakeAt(store_due_);
    }
  }
  // A repair must start at the right place, so the position is stored first.
  if (IsDrained()) Report();
}

void PartitionConsumer::Open(int64_t end) {
  stored_.Load(loader_.emplace(context_.calls)).Start([this, end](const auto& loaded) {
    context_.wake();
    if (!loaded.has_value()) return Fail(loaded.error());
    std::optional<GroupPosition> start = *loaded;
    lacks_position_ = !start.has_value() && !resumes_at_.has_value();
    if (resumes_at_.has_value() && !(start.has_value() && start->Covers(*resumes_at_))) {
      start = resumes_at_;
    }
    feed_.emplace(context_, grant_.partition, start, end);
  });
}

void PartitionConsumer::FollowFeed() {
  // Without a position, records could expire unnoticed.
  if (lacks_position_ && feed_->position().has_value() && !is_storing_) {
    lacks_position_ = false;
    Await(stored_.StoreFirst(storer_, *feed_->position()));
    if (!feed_.has_value()) return;
  }
  const std::optional<grpc::Status> outcome = feed_->outcome();
  if (outcome.has_value())
    Finish(ExplainRead(context_.first, grant_.partition, feed_->position(), *outcome));
}

void PartitionConsumer::Store() {
  if (!unstored_.has_value() || is_storing_) return;
  Await(stored_.Store(storer_, *std::exchange(unstored_, std::nullopt), unstored_base_));
}

void PartitionConsumer::Await(Task<grpc::Status> store) {
  is_storing_ = true;
  std::move(store).Start([this](const grpc::Status& status) {
    is_storing_ = false;
    context_.wake();
    if (status.ok() && has_handled_) backoff_ = {};
    if (status.ok()) return;
    if (status.error_code() == grpc::StatusCode::ALREADY_EXISTS) {
      // Another stream has stored the first position. No batch has left, so reading starts again.
      loader_.reset();
      return feed_.reset();
    }
    if (HasReason(RpcStatusOf(status), v1::ERROR_REASON_CONDITION_FAILED)) return OnRevoked();
    Fail(Reworded(status,
                  "cannot store the position in the group's topic: " + status.error_message()));
  });
}

void PartitionConsumer::Report() {
  if (problems_.empty() || origin_ == Origin::kAcked) return;
  for (const grpc::Status& status : std::exchange(problems_, {})) {
    v1::ConsumeResponse::Problem& problem = *context_.response.add_problems();
    problem.set_partition(grant_.partition);
    *problem.mutable_status() = RpcStatusOf(status);
  }
  is_set_aside_ = context_.first.until_end();
  context_.is_token_due = true;
  const MonoTime now = context_.Now();
  const Duration pause = now > backoff_.until + kRestartPauseReset ? Duration() : backoff_.pause;
  backoff_.pause = std::clamp(2 * pause, kRestartPauseFirst, kRestartPauseMax);
  backoff_.until = now + backoff_.pause;
}

size_t PartitionConsumer::UnansweredBytes() const {
  size_t bytes = 0;
  for (const Unanswered& batch : unanswered_) bytes += batch.bytes;
  return bytes;
}

bool PartitionConsumer::WantsBatch() const {
  if (!feed_.has_value() || is_stopped_) return false;
  // The node stores an ack even if its client crashes. So a large batch may travel during the
  // commit of the one before it, and two repeat only if that commit fails too.
  const bool overlaps = has_handled_ && !unstored_.has_value() && feed_->records() > 0 &&
                        NextBytes() >= kOverlappingBytesMin;
  if (is_storing_ && !overlaps) return false;
  if (unanswered_.empty()) return true;
  if (StoreIntervalOf(context_.first) == Duration::zero() || is_growing_) return false;
  // Small batches in advance would only delay the larger ones that arrive meanwhile.
  const bool is_full = feed_->records() >= limit_ || feed_->has_backlog();
  return is_full && unanswered_.size() < std::min(kAheadBatchesMax, static_cast<size_t>(limit_)) &&
         UnansweredBytes() < kAheadBytesMax;
}

size_t PartitionConsumer::NextBytes() const {
  const int64_t records = feed_->records();
  return feed_->bytes() * static_cast<size_t>(std::min(limit_, records)) /
         static_cast<size_t>(records);
}

void PartitionConsumer::AddBatch(EncodedFields* response) {
  const FeedBatch cut = feed_->Take(limit_);
  const Ack ack{context_.resume.group_id, grant_, cut.first_offset, cut.next, stored_.offset()};
  unanswered_.push_back({ack, cut.records, cut.wire.bytes, context_.Now()});
  v1::ConsumeResponse::Batch batch;
  batch.set_next_offset(cut.next.offset);
  if (const auto watermark = feed_->high_watermark()) batch.set_high_watermark(*watermark);
  batch.set_partition(grant_.partition);
  batch.set_ack(context_.tokens.Format(ack));
  batch.set_leader_epoch(grant_.leader_epoch);
  batch.set_token(grant_.token);
  batch.set_topic_id(cut.next.topic_id);
  batch.set_group_id(ack.group_id);
  batch.set_producer_id(grant_.producer_id);
  batch.set_producer_epoch(grant_.producer_epoch);
  std::string head;
  wire::AddBytesPrefix(v1::ConsumeResponse::kBatchesFieldNumber,
                       batch.ByteSizeLong() + cut.wire.bytes, &head);
  response->Add(grpc::Slice(head + batch.SerializeAsString()));
  for (const grpc::Slice& slice : cut.wire.slices) response->Add(slice);
}

}  // namespace quorum::frontend
