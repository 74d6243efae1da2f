#include "service/frontend/read/tail_relay.h"

#include <chrono>
#include <utility>

#include "base/plant.h"
#include "service/frontend/read/reading.h"
#include "service/frontend/read/tail_codec.h"
#include "service/rpc/call_deadline.h"

namespace quorum::frontend {
namespace {

// While the client is busy with one message, so many small ones of the link may wait for it.
constexpr size_t kRelayQueueMax = 8;
constexpr size_t kRelayQueuedBytesMax = 8 << 10;
// How long a tail stays on its own stream after it has overflowed, and after a link has refused it.
constexpr Duration kOverflowPause = std::chrono::seconds(1);
constexpr Duration kRefusalPause = std::chrono::seconds(30);

// Makes `request` ask for the messages behind `message`.
void ResumeBehind(const v1::TailResponse& message, v1::TailRequest* request) {
  if (!message.resume_token().empty()) {
    request->set_resume_token(message.resume_token());
    // Only the reset names the epoch of a snapshot.
    if (!message.has_reset()) return;
  } else if (message.records().has_next_offset()) {
    request->set_offset(message.records().next_offset());
  } else if (message.text_records().has_next_offset()) {
    request->set_offset(message.text_records().next_offset());
  } else if (message.has_snapshot_end()) {
    request->set_offset(message.snapshot_end().next_offset());
  } else if (message.has_reset()) {
    request->set_offset(message.reset().start_offset());
  } else if (message.progress().has_next_offset() && !request->has_timestamp_ms()) {
    // Until its first record, a tail with a start time still skips older batches.
    request->set_offset(message.progress().next_offset());
  } else {
    return;
  }
  request->clear_last_epoch();
  if (message.has_last_epoch()) request->set_last_epoch(message.last_epoch());
}

}  // namespace

TailRelay::TailRelay(ClientParts& parts, RelayLinks& links, std::shared_ptr<const Caller> caller,
                     v1::TailRequest request, std::shared_ptr<TailSink> sink, OnEnd on_end)
    : parts_(parts),
      links_(links),
      caller_(std::move(caller)),
      sink_(std::move(sink)),
      on_end_(std::move(on_end)),
      progress_interval_(ProgressIntervalOf(request)),
      request_(std::move(request)) {
  request_.set_forwarded_by(parts.self.self.id.value());
  request_.set_cluster_id(parts.self.cluster_id);
  // A tail of a TailMany has no heartbeat by default.
  EncodeDuration(progress_interval_, request_.mutable_progress_interval());
  // Only the other node knows where these tails end, so they cannot be resumed from here.
  if (request_.has_max_records() || request_.has_until_high_watermark()) joins_after_ = kNever;
}

void TailRelay::OnSent() {
  const auto go_on = [self = shared_from_this()] {
    {
      MutexLock lock(&self->mutex_);
      self->client_waits_ = true;
    }
    self->GoOn();
  };
  bool needs_reservation = false;
  {
    MutexLock lock(&mutex_);
    needs_reservation = is_behind_ && link_ == nullptr;
  }
  needs_reservation ? sink_->AwaitReservation(go_on) : go_on();
}

void TailRelay::GoOn(shard::Stall stall) {
  std::shared_ptr<const TailMessage> message;
  std::optional<grpc::Status> end;
  std::shared_ptr<RelayCall> call;
  {
    MutexLock lock(&mutex_);
    if (cancelled_ || !client_waits_) return;
    if (!queue_.empty()) {
      message = std::move(queue_.front());
      queue_.pop_front();
    } else if (end_.has_value()) {
      end = end_;
    } else if (call_ == nullptr && link_ == nullptr) {
      call = call_ = NewCall(stall);
      reading_ = true;
    } else if (call_ != nullptr && !std::exchange(reading_, true)) {
      call_->Next(silence_max_.has_value() ? parts_.clock.Now() + *silence_max_ : kNever);
    }
    client_waits_ = message == nullptr && !end.has_value();
  }
  if (message != nullptr) sink_->Send(std::move(message));
  if (end.has_value()) on_end_(*end);
  if (call != nullptr) call->Start();
}

std::shared_ptr<RelayCall> TailRelay::NewCall(shard::Stall stall) {
  const std::shared_ptr<TailRelay> self = shared_from_this();
  const uint64_t source = source_;
  return std::make_shared<RelayCall>(
      parts_, caller_, request_, stall, /*resumes=*/source > 0,
      RelayCall::Hooks{
          [self, source](const grpc::ByteBuffer& message, NodeId node, PeerChannel& channel) {
            self->OnOwnMessage(source, message, node, channel);
          },
          [self, source](const grpc::Status& status) { self->OnSourceEnd(source, status); }});
}

void TailRelay::OnOwnMessage(uint64_t source, const grpc::ByteBuffer& message, NodeId node,
                             PeerChannel& channel) {
  v1::TailResponse outline = OutlineOf(FlatBytes(message));
  const bool is_current = outline.progress().caught_up() && !outline.progress().has_stalled();
  {
    MutexLock lock(&mutex_);
    if (source != source_) return;
    reading_ = false;
    const bool joins = is_current && parts_.clock.Now() >= joins_after_;
    // The interval of the heartbeats begins again on the link, so the client gets this one.
    if (joins && progress_interval_ < kNoHeartbeat) kept_progress_.clear();
    Keep(message, std::move(outline));
    if (joins) JoinLink(node, channel);
  }
  GoOn();
}

void TailRelay::JoinLink(NodeId node, PeerChannel& channel) {
  if (Planted(Plant::kRelayResumesLate) && request_.has_offset()) {
    request_.set_offset(request_.offset() + 1);
  }
  const std::shared_ptr<TailRelay> self = shared_from_this();
  const uint64_t source = source_ + 1;
  std::shared_ptr<void> link =
      links_.Add(node, channel, PrincipalOf(caller_.get()), request_,
                 {[self, source](absl::string_view bytes) { self->OnLinkMessage(source, bytes); },
                  [self, source](const grpc::Status& end) { self->OnSourceEnd(source, end); }});
  if (link == nullptr) return;
  LeaveSource();
  link_ = std::move(link);
  link_has_begun_ = false;
}

void TailRelay::OnLinkMessage(uint64_t source, absl::string_view message) {
  v1::TailResponse outline = OutlineOf(message);
  const bool has_room = outline.has_progress() || sink_->TakesRecords();
  {
    MutexLock lock(&mutex_);
    if (source != source_) return;
    link_has_begun_ = true;
    const bool may_wait = queue_.size() < kRelayQueueMax && message.size() <= kRelayQueuedBytesMax;
    if (has_room && (may_wait || (client_waits_ && queue_.empty()))) {
      const grpc::Slice copy(message.data(), message.size());
      Keep(grpc::ByteBuffer(&copy, 1), std::move(outline));
    } else {
      LeaveSource();
      joins_after_ = parts_.clock.Now() + kOverflowPause;
    }
  }
  GoOn();
}

void TailRelay::OnSourceEnd(uint64_t source, const grpc::Status& status) {
  {
    MutexLock lock(&mutex_);
    if (source != source_) return;
    if (link_ == nullptr || link_has_begun_) {
      end_ = status;
    } else {
      // The link is full, or the replica takes no new readers.
      joins_after_ = parts_.clock.Now() + kRefusalPause;
    }
    LeaveSource();
  }
  GoOn();
}

void TailRelay::Keep(const grpc::ByteBuffer& message, v1::TailResponse outline) {
  ResumeBehind(outline, &request_);
  bool expects_bulk = outline.has_reset();
  std::string progress;
  if (outline.has_progress()) {
    expects_bulk = !outline.progress().caught_up() && !outline.progress().has_stalled();
    outline.mutable_progress()->clear_as_of();
    progress = outline.SerializeAsString();
  }
  if (outline.has_reset() || outline.has_progress()) is_behind_ = expects_bulk;
  silence_max_ = expects_bulk ? std::nullopt : std::optional(RelaySilenceMax(message.Length()));
  const MonoTime now = parts_.clock.Now();
  // Half a heartbeat early, because the next chance may be too late for the client.
  const bool due = now - kept_at_ + kRelayHeartbeat / 2 >= progress_interval_ ||
                   progress_interval_ <= kRelayHeartbeat;
  if (!progress.empty() && progress == kept_progress_ && !due) return;
  kept_at_ = now;
  kept_progress_ = std::move(progress);
  queue_.push_back(std::make_shared<TailMessage>(parts_.memory, message));
}

void TailRelay::LeaveSource() {
  ++source_;
  if (call_ != nullptr) std::exchange(call_, nullptr)->Cancel();
  link_.reset();
}

void TailRelay::Cancel() {
  MutexLock lock(&mutex_);
  cancelled_ = true;
  LeaveSource();
  queue_.clear();
}

}  // namespace quorum::frontend
