// A stream has no loop. Each step starts one asynchronous operation, and its completion starts the
// next step:
//
//   Open -> Begin -> Describe -> OnDescribed -> Read -> OnRead -> GoOn -> Send -> OnSent
//                                                ^                                  |
//                                                +----------------------------------+
//
// GoOn decides whether there is anything to send. If not, it reads again at once. That does not
// keep the node busy, because the read waits in the shard until there are new records, until the
// epoch or the watermark changes, or for two seconds.
//
// Inside an image, ReadImage and OnImageRead take the place of Read and OnRead. Whenever the
// replica lacks something, the stream goes back to Describe. OnDescribed then chooses between a
// reset, a relay and a wait.
//
// The client, the shard, a timer, or another node can end the stream at any moment, each on its own
// thread. So every completion first asks HasEnded.

#include "service/frontend/read/partition_tail.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "service/frontend/read/reading.h"
#include "service/frontend/read/stall_error.h"
#include "service/frontend/read/tail_codec.h"
#include "service/frontend/routing/await_catalog.h"
#include "service/frontend/routing/current_catalog.h"
#include "service/frontend/routing/leader_watermark.h"
#include "service/frontend/routing/time_search.h"
#include "service/frontend/routing/topic_ids.h"
#include "service/rpc/call_deadline.h"
#include "service/rpc/call_error.h"
#include "service/transport/runtime/workers.h"

namespace quorum::transport {
namespace {

// How often the stream asks a replica again that cannot serve it yet.
constexpr Duration kDescribePause = std::chrono::milliseconds(50);
// A shard answers no call of a replica whose role is not synced. So it counts as stuck if an answer
// takes this long, or if it comes so much later than a stall was due.
constexpr Duration kShardAnswerMax = kReadMax + std::chrono::milliseconds(1'500);
constexpr Duration kStallAnswerMax = std::chrono::milliseconds(500);

CallError ErrorOf(raft::RaftError error) {
  if (error == raft::RaftError::kThrottled) return Throttled("this node has too many reads to do");
  return ReplicaFailed();
}

// Returns the facts that a progress message names.
shard::ReadResult StandingOf(const shard::PartitionDescription& description) {
  shard::ReadResult standing;
  standing.high_watermark = description.high_watermark;
  standing.hint = description.hint;
  standing.loading = description.loading;
  standing.as_of = description.as_of;
  standing.currency = description.currency;
  return standing;
}

}  // namespace

PartitionTail::PartitionTail(ClientParts& parts, TailFeeds& feeds, v1::TailRequest request,
                             CallOptions options, std::shared_ptr<TailOutlet> outlet)
    : parts_(parts),
      feeds_(feeds),
      watch_(std::make_shared<AnswerWatch>(parts.clock)),
      outlet_(std::move(outlet)),
      entered_(std::move(options)),
      request_(std::move(request)) {
  // Completions of the stream may outlive the call.
  entered_.context = nullptr;
  entered_.cancelled = nullptr;
}

void PartitionTail::Open() {
  std::optional<CallError> error;
  std::optional<TailStart> start = CheckTail(request_, &error);
  if (error.has_value()) {
    End(error->ToGrpc());
    return;
  }
  if (!parts_.memory.Take(MemoryUse::kRecords, 1)) {
    End(NoMemoryForReaders().ToGrpc());
    return;
  }
  plan_.emplace(*start);
  if (start->topic_id.has_value()) request_.set_topic_id(start->topic_id->value());
  AwaitCatalog(
      parts_, Options(),
      [self = shared_from_this()] {
        return self->parts_.catalog.FindTopic(self->request_.topic()) != nullptr;
      },
      [self = shared_from_this()] { self->SettleTopicId(); });
}

CallOptions PartitionTail::Options() {
  CallOptions options = entered_;
  options.may_forward = true;
  options.deadline = LongestWait(parts_, entered_);
  options.cancelled = [self = shared_from_this()] { return self->HasEnded(); };
  return options;
}

void PartitionTail::SettleTopicId() {
  if (HasEnded()) return;
  SettleTopicIds(parts_, Options(), IsAheadOfCatalog(parts_, request_.topic(), TopicIdIn(request_)),
                 [self = shared_from_this()](const CallOptions& options) { self->Begin(options); });
}

std::variant<FoundPartition, CallError> PartitionTail::Find(const CallOptions& options) const {
  return WithTopicId(parts_, options, request_.topic(), TopicIdIn(request_),
                     LookUp(parts_, request_.topic(), request_.partition()));
}

void PartitionTail::Begin(const CallOptions& options) {
  if (HasEnded()) return;
  const std::variant<FoundPartition, CallError> found = Find(options);
  if (const auto* unknown = std::get_if<CallError>(&found)) {
    End(unknown->ToGrpc());
    return;
  }
  partition_ = std::get<FoundPartition>(found).id;
  // From here on the stream belongs to this topic, also on other nodes.
  request_.set_topic_id(partition_.topic.value());
  last_message_ = parts_.clock.Now();
  if (!request_.linearizable()) return Describe();
  AskLeaderWatermark(parts_, options, request_.topic(), partition_,
                     [self = shared_from_this()](const grpc::Status& status, Offset watermark) {
                       if (!status.ok()) return self->End(status);
                       self->plan_->RaiseMinOffset(watermark);
                       if (!self->HasEnded()) self->Describe();
                     });
}

uint64_t PartitionTail::ExpectAnswer() {
  const MonoTime now = parts_.clock.Now();
  MonoTime due = now + kShardAnswerMax;
  if (stalls_at_ > now && stalls_at_ < due - kStallAnswerMax) due = stalls_at_ + kStallAnswerMax;
  return watch_->Expect(due, [self = shared_from_this()] {
    if (!self->MustEnd()) self->Leave(shard::Stall::kDiskStuck);
  });
}

template <typename Call>
void PartitionTail::Post(Call call) {
  const uint64_t ticket = ExpectAnswer();
  auto done = std::move(call.done);
  call.done = [watch = watch_, ticket, done = std::move(done)](auto result) {
    if (watch->Claim(ticket)) done(std::move(result));
  };
  if (!parts_.shards.ForPartition(partition_).Post(std::move(call))) {
    End(Throttled("this node has too much to do").ToGrpc());
  }
}

bool PartitionTail::MustEnd() {
  if (HasEnded()) return true;
  const std::optional<CallError> error = RefuseCall(parts_, "");
  if (error.has_value()) End(error->ToGrpc());
  return error.has_value();
}

bool PartitionTail::EndIfTopicIsGone() {
  // Looked up by id, because a new topic may have the same name.
  if (parts_.catalog.FindTopic(partition_.topic) != nullptr) return false;
  const std::variant<FoundPartition, CallError> found = Find(Options());
  const auto* error = std::get_if<CallError>(&found);
  if (error != nullptr) End(error->ToGrpc());
  return error != nullptr;
}

void PartitionTail::Describe() {
  seen_.reset();
  shard::DescribeCall call;
  call.partition = partition_;
  call.done = [self = shared_from_this()](const shard::PartitionDescription& description) {
    self->OnDescribed(description);
  };
  Post(std::move(call));
}

void PartitionTail::OnDescribed(const shard::PartitionDescription& description) {
  if (MustEnd() || EndIfTopicIsGone()) return;
  if (description.error == raft::RaftError::kUnknownTopicOrPartition) {
    RelayWithoutReplica();
    return;
  }
  if (description.quarantine.has_value()) {
    RelayOr(ErrorOf(raft::RaftError::kBrokerNotAvailable));
    return;
  }
  if (description.error != raft::RaftError::kNone) {
    End(ErrorOf(description.error).ToGrpc());
    return;
  }
  stalls_at_ = description.currency.stalls_at;
  exposed_ = description.exposed;
  // A relay would not help here, because the other replicas wait for the same upload.
  if (description.image.IsAwaited()) return Stall(description, v1::ERROR_REASON_RESTORING);
  if (description.loading) return RelayOrStall(description, ReplicaLoading());
  if (plan_->phase() == TailPlan::Phase::kNew && IsOutsider(parts_, description)) {
    return RelayOrStall(description, ReplicaOutside());
  }
  if (plan_->phase() == TailPlan::Phase::kNew && !FindStart(description)) return;
  if (plan_->phase() == TailPlan::Phase::kLog) return Read();
  const shard::ReadResult standing = StandingOf(description);
  if (plan_->HasEpochNews(standing)) return SendProgress(standing);
  if (plan_->phase() == TailPlan::Phase::kImage) return ReadImage();
  if (plan_->StayIn(description.image)) return RelayOrStall(description, ReplicaLoading());
  v1::TailResponse message;
  *message.mutable_reset() = plan_->Reset(partition_, description.image, description.image_epoch);
  SendWithPosition(std::move(message));
}

bool PartitionTail::FindStart(const shard::PartitionDescription& description) {
  const TailStart& start = plan_->start();
  if (start.from == TailStart::From::kTime && !searched_) {
    const auto done = [self = shared_from_this()](std::optional<Offset> found) {
      if (self->HasEnded()) return;
      if (!found.has_value()) return self->DescribeLater();
      self->searched_ = true;
      self->plan_->NoteSearch(*found);
      self->Describe();
    };
    SearchTime(parts_.shards.ForPartition(partition_),
               {partition_, start.timestamp_ms, description.image.end, description.exposed, done});
    return false;
  }
  if (plan_->Begin(description)) return true;
  if (HandleStall(StandingOf(description))) return false;
  if (IsProgressDue()) {
    SendProgress(StandingOf(description));
  } else if (description.exposed < start.min_offset) {
    shard::ReadCall call = AwaitNews(partition_, description, plan_->position(), ReadDeadline());
    call.done = [self = shared_from_this()](const shard::ReadResult& read) {
      if (self->EndIfPositionIsRefused(read)) return;
      if (read.error != raft::RaftError::kNone) return self->DescribeLater();
      if (!self->HasEnded()) self->Describe();
    };
    Post(std::move(call));
  } else {
    DescribeLater();
  }
  return false;
}

void PartitionTail::DescribeLater() {
  RunAfter(kDescribePause, [self = shared_from_this()] {
    if (!self->HasEnded()) self->Describe();
  });
}

// A node that relays this stream can still choose another replica before the first message.
void PartitionTail::RelayOrStall(const shard::PartitionDescription& description,
                                 const CallError& error) {
  const bool elsewhere = request_.has_forwarded_by() ? !has_sent_ : !request_.no_forward();
  if (elsewhere) return RelayOr(error);
  Stall(description, v1::ERROR_REASON_REPLICA_BEHIND);
}

void PartitionTail::Stall(const shard::PartitionDescription& description, v1::ErrorReason reason) {
  if (HandleStall(StandingOf(description))) return;
  if (told_stall_ == reason && !IsProgressDue()) return DescribeLater();
  SendProgress(StandingOf(description), reason);
}

bool PartitionTail::HandleStall(const shard::ReadResult& standing) {
  const shard::Stall stall = standing.currency.stall;
  const bool leaves = stall != shard::Stall::kNone && !request_.stale_ok();
  if (stall != told_cause_ && !(leaves && MayRefuse())) {
    SendProgress(standing);
    return true;
  }
  if (leaves) Leave(stall);
  return leaves;
}

// A node that hears no leader is probably cut off. The search for a relay would only keep its
// client from a node that is not.
void PartitionTail::Leave(shard::Stall stall) {
  if (stall == shard::Stall::kNoLeader || request_.stale_ok()) {
    return End(StallError(stall).ToGrpc());
  }
  RelayOr(StallError(stall), stall);
}

bool PartitionTail::IsProgressDue() const {
  return parts_.clock.Now() - last_message_ >= plan_->progress_interval();
}

MonoTime PartitionTail::ReadDeadline() const {
  const Duration interval = std::min<Duration>(plan_->progress_interval(), std::chrono::hours(1));
  return std::min({parts_.clock.Now() + kReadMax, last_message_ + interval, stalls_at_});
}

void PartitionTail::ReadImage() {
  const ImageCursor& cursor = plan_->cursor();
  if (cursor.done()) {
    plan_->LeaveImage();
    v1::TailResponse message;
    message.mutable_snapshot_end()->set_next_offset(plan_->next().value());
    return SendWithPosition(std::move(message));
  }
  outlet_->AwaitTurn([self = shared_from_this()] { self->PostImageRead(); });
}

void PartitionTail::PostImageRead() {
  const ImageCursor& cursor = plan_->cursor();
  shard::ReadImageCall call = cursor.NextRead(MessageBytes(parts_));
  if (!Hold(cursor.pending_bytes() + call.max_bytes)) return;
  call.done = [self = shared_from_this()](shard::ReadImageResult read) {
    if (self->HasEnded()) return;
    self->parts_.workers.Post(
        [self, shared = Share(std::move(read))] { self->OnImageRead(std::move(*shared)); });
  };
  Post(std::move(call));
}

void PartitionTail::OnImageRead(shard::ReadImageResult read) {
  if (MustEnd() || !Hold(plan_->cursor().pending_bytes())) return;
  if (read.error == shard::SnapshotError::kThrottled) return DescribeLater();
  if (read.error != shard::SnapshotError::kNone) {
    plan_->NeedReset();
    return Describe();
  }
  ImagePage page = plan_->TakeImage(std::move(read.bytes));
  if (page.malformed) return End(UnreadableImage().ToGrpc());
  if (page.empty()) return ReadImage();
  SendRecords(RecordsMessage(EncodeImagePage(std::move(page), plan_->ResumeToken()),
                             request_.as_text(), parts_.memory));
}

// Close may release the charge as soon as the stream has ended, so the lock covers the change.
bool PartitionTail::Hold(size_t bytes) {
  MutexLock lock(&mutex_);
  if (closed_) return false;
  charge_ = parts_.memory.Hold(MemoryUse::kRecords, bytes);
  return true;
}

void PartitionTail::Read() {
  if (seen_.has_value() && plan_->MustWaitAfter(*seen_) && HandleStall(*seen_)) return;
  if (plan_->next() < exposed_) {
    return outlet_->AwaitTurn([self = shared_from_this()] { self->PostRead(); });
  }
  outlet_->GiveUpTurn();
  PostRead();
}

void PartitionTail::PostRead() {
  shard::ReadCall call;
  call.partition = partition_;
  call.from = plan_->next();
  call.max_bytes = MessageBytes(parts_);
  call.continues = plan_->continues();
  call.position = plan_->position();
  call.deadline = ReadDeadline();
  if (seen_.has_value()) {
    call.seen_high_watermark = seen_->exposed;
    call.seen_epoch = seen_->hint.epoch;
  }
  if (seen_.has_value() && call.from >= seen_->exposed) {
    if (!JoinFeed()) return;
    auto done = [self = shared_from_this()](SharedRead& shared) { self->OnRead(shared); };
    return feeds_.Read(std::move(call), {watch_, ExpectAnswer(), std::move(done)});
  }
  call.done = [self = shared_from_this()](shard::ReadResult read) {
    const auto shared = std::make_shared<SharedRead>(std::move(read));
    if (shared->result().batches.empty() || self->HasEnded()) return self->OnRead(*shared);
    // This is the thread of the shard. To cut a large batch would block it for too long.
    self->parts_.workers.Post([self, shared] { self->OnRead(*shared); });
  };
  Post(std::move(call));
}

bool PartitionTail::JoinFeed() {
  MutexLock lock(&mutex_);
  if (closed_) return false;
  if (!std::exchange(joined_feed_, true)) feeds_.Join(partition_);
  return true;
}

bool PartitionTail::EndIfPositionIsRefused(const shard::ReadResult& read) {
  const std::optional<CallError> error = PositionError(read, plan_->position());
  if (error.has_value()) End(error->ToGrpc());
  return error.has_value();
}

void PartitionTail::OnRead(SharedRead& shared) {
  const shard::ReadResult& read = shared.result();
  if (MustEnd() || (read.batches.empty() && EndIfTopicIsGone())) return;
  if (read.error == raft::RaftError::kThrottled) return End(ErrorOf(read.error).ToGrpc());
  if (EndIfPositionIsRefused(read)) return;
  if (read.loading) return Describe();
  // The replica was deleted, closed or quarantined meanwhile. The replica of another node continues
  // at the same offset.
  if (read.error == raft::RaftError::kUnknownTopicOrPartition) return RelayWithoutReplica();
  if (read.error != raft::RaftError::kNone) return RelayOr(ReplicaFailed());
  if (read.below_log_start && !plan_->ended()) {
    plan_->NeedReset();
    return Describe();
  }
  if (!read.below_log_start) plan_->NoteEpoch(read);
  GoOn(shared);
}

void PartitionTail::GoOn(SharedRead& shared) {
  const shard::ReadResult& read = shared.result();
  seen_ = shared.standing();
  // The plan alone knows how far the stream has got in these batches.
  seen_->next = Offset(0);
  stalls_at_ = read.currency.stalls_at;
  exposed_ = read.exposed;
  const bool may_leave = read.currency.stall != shard::Stall::kNone && !request_.stale_ok();
  if (may_leave && MayRefuse() && plan_->MustWaitAfter(read)) return Leave(read.currency.stall);
  // The client must learn of a new epoch before it gets records behind the change. The records of
  // this read are dropped here, and read again after the progress message.
  if (plan_->HasEpochNews(read)) {
    SendProgress(read);
    return;
  }
  if (!read.batches.empty() && !outlet_->TakesRecords()) return Read();
  SharedRead::Taken taken = shared.Take(&*plan_, parts_.memory);
  if (taken.records.unreadable.has_value()) {
    End(Unreadable(*taken.records.unreadable).ToGrpc());
    return;
  }
  if (taken.records.count > 0) {
    plan_->NoteRecords(read);
    SendRecords(std::move(taken.message));
    return;
  }
  if (IsProgressDue() || plan_->HasCaughtUp(read)) {
    SendProgress(read);
    return;
  }
  if (plan_->ended()) {
    End(grpc::Status::OK);
    return;
  }
  Read();
}

CallError PartitionTail::NoReplica() const {
  const shard::LeaderHint hint = parts_.hints.Find(partition_);
  if (hint.leader.has_value()) return NotLeader(parts_, hint);
  // Without a known leader, NotLeader would say that none appeared in time, but nobody has waited.
  return CallError(v1::ERROR_REASON_NOT_LEADER, "this node has no replica of the partition");
}

// Before the first message, the node that relays the stream still knows the position itself.
void PartitionTail::RelayWithoutReplica() {
  if (!request_.has_forwarded_by() || !has_sent_) return RelayOr(NoReplica());
  plan_->Resume(&request_);
  End(WithRest(NoReplica(), request_));
}

// The relay ends only after the client has taken its last message, so no other step is running.
void PartitionTail::OnRelayEnded(const grpc::Status& status) {
  const std::optional<v1::TailRequest> rest = RestIn(status);
  std::optional<CallError> error;
  std::optional<TailStart> start = rest.has_value() ? CheckTail(*rest, &error) : std::nullopt;
  if (!start.has_value()) return End(status);
  {
    MutexLock lock(&mutex_);
    relay_.reset();
  }
  request_ = *rest;
  // The relay has asked for its own interval, and a node with an older program drops `as_text`.
  start->as_text = plan_->start().as_text;
  request_.set_as_text(start->as_text);
  start->progress_interval = plan_->progress_interval();
  EncodeDuration(start->progress_interval, request_.mutable_progress_interval());
  plan_.emplace(*start);
  searched_ = false;
  told_cause_ = shard::Stall::kNone;
  if (!HasEnded()) Describe();
}

void PartitionTail::RelayOr(const CallError& error, shard::Stall stall) {
  if (request_.has_forwarded_by() || request_.no_forward()) {
    End(error.ToGrpc());
    return;
  }
  plan_->Resume(&request_);
  const auto relay = std::make_shared<TailRelay>(
      parts_, entered_.caller, request_, stall,
      [self = shared_from_this()](const grpc::ByteBuffer& message) { self->Send(message); },
      [self = shared_from_this()](const grpc::Status& status) { self->OnRelayEnded(status); });
  {
    MutexLock lock(&mutex_);
    if (closed_) return;
    relay_ = relay;
  }
  relay->Start();
}

void PartitionTail::SendProgress(const shard::ReadResult& read,
                                 std::optional<v1::ErrorReason> stall) {
  v1::TailResponse message;
  *message.mutable_progress() = plan_->MakeProgress(read);
  message.mutable_progress()->set_topic_id(partition_.topic.value());
  if (stall.has_value()) {
    message.mutable_progress()->mutable_stalled()->set_domain(kErrorDomain);
    message.mutable_progress()->mutable_stalled()->set_reason(ReasonName(*stall));
  }
  told_stall_ = stall;
  told_cause_ = read.currency.stall;
  plan_->NoteProgress(message.progress());
  SendWithPosition(std::move(message));
}

void PartitionTail::SendWithPosition(v1::TailResponse message) {
  message.set_resume_token(plan_->ResumeToken());
  if (plan_->last_epoch() > Epoch(0)) message.set_last_epoch(plan_->last_epoch().value());
  Send(EncodeTailMessage(message));
}

void PartitionTail::SendRecords(std::shared_ptr<const TailMessage> message) {
  // The client may take long to read this, and the replica may hear its leader meanwhile.
  stalls_at_ = kNever;
  if (message != nullptr) return Send(std::move(message));
  End(CallError(v1::ERROR_REASON_INTERNAL, "the records cannot be read as text").ToGrpc());
}

void PartitionTail::Send(const grpc::ByteBuffer& bytes) {
  if (!HasEnded()) Send(std::make_shared<TailMessage>(parts_.memory, bytes));
}

void PartitionTail::Send(std::shared_ptr<const TailMessage> message) {
  if (!Hold(0)) return;
  has_sent_ = true;
  last_message_ = parts_.clock.Now();
  outlet_->Send(std::move(message));
}

void PartitionTail::OnSent() {
  const std::shared_ptr<TailRelay> relay = GetRelay();
  if (relay != nullptr && relay->is_behind()) {
    outlet_->AwaitTurn([relay] { relay->Next(); });
  } else if (relay != nullptr) {
    relay->Next();
  } else if (plan_->phase() == TailPlan::Phase::kNew ||
             plan_->phase() == TailPlan::Phase::kResetDue) {
    Describe();
  } else if (plan_->ended()) {
    End(grpc::Status::OK);
  } else if (plan_->phase() == TailPlan::Phase::kImage) {
    ReadImage();
  } else if (seen_.has_value() && plan_->HasCaughtUp(*seen_)) {
    SendProgress(*seen_);
  } else {
    Read();
  }
}

void PartitionTail::Close() {
  watch_->Stop();
  // The relay holds a reference to this tail, so it must be released here.
  std::shared_ptr<TailRelay> relay;
  MemoryBudget::Charge charge;
  bool joined_feed = false;
  {
    MutexLock lock(&mutex_);
    closed_ = true;
    relay.swap(relay_);
    charge = std::move(charge_);
    joined_feed = joined_feed_;
  }
  if (joined_feed) feeds_.Leave(partition_);
  if (relay != nullptr) relay->Cancel();
}

std::shared_ptr<TailRelay> PartitionTail::GetRelay() {
  MutexLock lock(&mutex_);
  return relay_;
}

}  // namespace quorum::transport
