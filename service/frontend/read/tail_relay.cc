#include "service/frontend/read/tail_relay.h"

#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/impl/codegen/proto_utils.h>

#include <atomic>
#include <chrono>
#include <utility>

#include "service/base/check.h"
#include "service/frontend/read/stall_error.h"
#include "service/frontend/read/tail_plan.h"
#include "service/frontend/routing/topic_ids.h"
#include "service/rpc/call_deadline.h"
#include "service/rpc/call_error.h"
#include "service/rpc/messages.h"
#include "service/transport/runtime/poller.h"
#include "service/transport/runtime/principal_header.h"

namespace quorum::transport {
namespace {

constexpr Duration kRelayHeartbeat = std::chrono::seconds(1);
constexpr Duration kRelaySilenceMax = std::chrono::milliseconds(2'500);
// Doubles after each silent attempt, so that a node that is merely slow is reached too.
constexpr Duration kRelayFirstWait = std::chrono::milliseconds(1'500);
// How long the search goes on after the last answer of any node, and after the first stall.
constexpr Duration kSearchUnanswered = std::chrono::seconds(2);
constexpr Duration kSearchStalled = std::chrono::seconds(1);
// No progress message is larger.
constexpr size_t kProgressBytesMax = 512;
// The time of one byte on a line of 1 Mbit/s.
constexpr Duration kSlowByteTime = std::chrono::microseconds(8);

Duration ProgressIntervalOf(const v1::TailRequest& request) {
  const Duration usual = TailStart().progress_interval;
  if (!request.has_progress_interval()) return usual;
  return DecodeDuration(request.progress_interval()).value_or(usual);
}

// Returns an empty message instead of a large one.
v1::TailResponse ParseIfSmall(const grpc::ByteBuffer& message) {
  v1::TailResponse parsed;
  if (message.Length() > kProgressBytesMax) return parsed;
  grpc::ByteBuffer bytes = message;
  if (!grpc::SerializationTraits<v1::TailResponse>::Deserialize(&bytes, &parsed).ok()) {
    parsed.Clear();
  }
  return parsed;
}

}  // namespace

grpc::Status WithRest(const CallError& error, const v1::TailRequest& rest) {
  google::rpc::Status status = error.ToRpc();
  CHECK(status.add_details()->PackFrom(rest));
  return StatusOf(status);
}

std::optional<v1::TailRequest> RestIn(const grpc::Status& status) {
  const google::rpc::Status details = RpcStatusOf(status);
  for (const auto& detail : details.details()) {
    v1::TailRequest rest;
    if (!detail.Is<v1::TailRequest>() || !detail.UnpackTo(&rest)) continue;
    rest.clear_forwarded_by();
    return rest;
  }
  return std::nullopt;
}

// One stream to one node. It lives until its status has come.
//
// The next read begins when this node's client has taken the last message. The status is asked for
// exactly once: after the read that fails, or by Cancel if no read is pending. `released_` says
// whether that has happened.
class TailRelay::Call {
 public:
  Call(std::shared_ptr<TailRelay> relay, const v1::TailRequest& request)
      : relay_(std::move(relay)), request_(Serialized(request)) {}

  void Start(const std::shared_ptr<Call>& self, const std::shared_ptr<grpc::Channel>& channel) {
    self_ = self;
    NamePrincipal(PrincipalOf(relay_->options().caller.get()), &context_);
    context_.AddMetadata(kFoundingHeader, FoundingTextOf(relay_->parts_));
    // Sends the headers together with the request, so StartCall has no event of its own.
    context_.set_initial_metadata_corked(true);
    stream_ = grpc::GenericStub(channel).PrepareCall(&context_, "/quorum.v1.LogService/Tail",
                                                     Poller::Near().queue());
    stream_->StartCall(nullptr);
    stream_->Write(request_, grpc::WriteOptions().set_last_message(), sent_.tag());
  }

  void Next() {
    {
      MutexLock lock(&mutex_);
      if (released_) return;
      reading_ = true;
    }
    stream_->Read(&message_, read_.tag());
  }

  void Cancel() {
    context_.TryCancel();
    bool release = false;
    {
      MutexLock lock(&mutex_);
      release = !reading_ && !released_;
      released_ = released_ || release;
    }
    if (release) AskForStatus();
  }

  // A read is pending, and asks for the status when it fails.
  void EndSilence() {
    silent_ = true;
    context_.TryCancel();
  }

 private:
  void AskForStatus() { stream_->Finish(&status_, finished_.tag()); }
  void OnSent(bool /*ok*/) { stream_->Read(&message_, read_.tag()); }

  void OnRead(bool ok) {
    bool release = false;
    {
      MutexLock lock(&mutex_);
      reading_ = false;
      begun_ = begun_ || ok;
      release = !ok && !released_;
      released_ = released_ || release;
    }
    if (ok) relay_->OnCallMessage(message_);
    if (release) AskForStatus();
  }

  void OnFinished(bool /*ok*/) {
    bool begun = false;
    {
      MutexLock lock(&mutex_);
      begun = begun_;
    }
    const std::shared_ptr<Call> self = std::move(self_);
    relay_->OnCallDone(status_, begun, silent_.load());
  }

  const std::shared_ptr<TailRelay> relay_;
  const grpc::ByteBuffer request_;
  std::shared_ptr<Call> self_;
  grpc::ClientContext context_;
  // Lies in memory that belongs to `context_`.
  std::unique_ptr<grpc::GenericClientAsyncReaderWriter> stream_;
  grpc::ByteBuffer message_;
  grpc::Status status_;
  MemberEvent<Call, &Call::OnSent> sent_{this};
  MemberEvent<Call, &Call::OnRead> read_{this};
  MemberEvent<Call, &Call::OnFinished> finished_{this};
  std::atomic<bool> silent_{false};
  Mutex mutex_;
  bool reading_ ABSL_GUARDED_BY(mutex_) = true;
  bool begun_ ABSL_GUARDED_BY(mutex_) = false;
  bool released_ ABSL_GUARDED_BY(mutex_) = false;
};

TailRelay::TailRelay(ClientParts& parts, std::shared_ptr<const Caller> caller,
                     v1::TailRequest request, shard::Stall stall, OnMessage on_message,
                     OnEnd on_end)
    : RoutedCall(
          parts,
          CallOptions{true, false, parts.clock.Now() + parts.limits.wait_max,
                      [this] { return IsCancelled() || parts_.clock.Now() >= search_until_; },
                      /*catalog_current=*/false, kNever, /*context=*/nullptr, std::move(caller)},
          {/*may_wait=*/true, /*may_repeat=*/true, /*any_replica=*/true, ChannelUse::kTails}),
      request_(std::move(request)),
      progress_interval_(ProgressIntervalOf(request_)),
      watch_(std::make_shared<AnswerWatch>(parts.clock)),
      on_message_(std::move(on_message)),
      on_end_(std::move(on_end)),
      search_until_(parts.clock.Now() + kSearchUnanswered),
      first_wait_(kRelayFirstWait) {
  if (stall != shard::Stall::kNone) {
    stalled_ = StallError(stall).ToGrpc();
    search_until_ = parts.clock.Now() + kSearchStalled;
  }
  if (progress_interval_ > kRelayHeartbeat) {
    EncodeDuration(kRelayHeartbeat, request_.mutable_progress_interval());
  }
  request_.set_forwarded_by(parts_.self.self.id.value());
  request_.set_cluster_id(parts_.self.cluster_id);
}

std::variant<FoundPartition, CallError> TailRelay::Find() const {
  auto found = WithTopicId(parts_, options(), request_.topic(), TopicIdIn(request_),
                           LookUp(parts_, request_.topic(), request_.partition()));
  const auto* place = std::get_if<FoundPartition>(&found);
  had_others_ = had_others_ || (place != nullptr && !IsOnlyHere(*place));
  return found;
}

bool TailRelay::IsOnlyHere(const FoundPartition& place) const {
  return place.replicas.size() == 1 && place.replicas.front() == parts_.self.self.id;
}

// The relay exists because this node's replica cannot serve the stream, so another node must. But
// if the partition has moved to this node alone in the meantime, its replica gets the stream back.
void TailRelay::TryHere() {
  if (!had_others_ || !IsOnlyHere(partition())) return Ended(AttemptResult::kElsewhere);
  status_ = WithRest(CallError(v1::ERROR_REASON_NOT_LEADER, "the partition has moved"), request_);
  Ended(AttemptResult::kDone);
}

void TailRelay::TryAt(NodeId /*target*/, const std::shared_ptr<grpc::Channel>& channel) {
  const auto call =
      std::make_shared<Call>(std::static_pointer_cast<TailRelay>(shared_from_this()), request_);
  {
    MutexLock lock(&mutex_);
    if (cancelled_) return;
    call_ = call;
  }
  Watch(call, parts_.clock.Now() + first_wait_);
  call->Start(call, channel);
}

void TailRelay::Watch(const std::shared_ptr<Call>& call, MonoTime due) {
  ticket_ = watch_->Expect(due, [weak = std::weak_ptr<Call>(call)] {
    if (const std::shared_ptr<Call> silent = weak.lock()) silent->EndSilence();
  });
}

void TailRelay::OnCallMessage(const grpc::ByteBuffer& message) {
  // A message that has come too late is still passed on, so that the next read ends the call.
  (void)watch_->Claim(ticket_);
  bool cancelled = false;
  {
    MutexLock lock(&mutex_);
    cancelled = cancelled_;
  }
  // The first Cancel has found this read pending, and so has left the hold in place.
  if (cancelled) return Cancel();
  v1::TailResponse small = ParseIfSmall(message);
  std::string progress;
  expects_bulk_ = small.has_reset();
  silence_max_ = kRelaySilenceMax + static_cast<int64_t>(message.Length()) * kSlowByteTime;
  if (small.has_progress()) {
    const v1::TailResponse::Progress& told = small.progress();
    expects_bulk_ = !told.caught_up() && !told.has_stalled();
    small.mutable_progress()->clear_as_of();
    progress = small.SerializeAsString();
  }
  if (small.has_reset() || small.has_progress()) is_behind_ = expects_bulk_;
  const MonoTime now = parts_.clock.Now();
  // Half a heartbeat early, because the next chance may be too late for the client.
  const bool due = now - passed_at_ + kRelayHeartbeat / 2 >= progress_interval_ ||
                   progress_interval_ <= kRelayHeartbeat;
  if (!progress.empty() && progress == passed_progress_ && !due) return Next();
  passed_at_ = now;
  passed_progress_ = std::move(progress);
  on_message_(message);
}

void TailRelay::OnCallDone(const grpc::Status& status, bool begun, bool silent) {
  (void)watch_->Claim(ticket_);
  {
    MutexLock lock(&mutex_);
    call_.reset();
    if (cancelled_) return;
  }
  status_ = silent && !status.ok() ? StallError(shard::Stall::kNoLeader).ToGrpc() : status;
  if (begun || status.ok()) return Ended(AttemptResult::kDone);
  if (silent) {
    first_wait_ *= 2;
    return Ended(AttemptResult::kUnknown);
  }
  // The client has not got anything yet, so another replica can take over. It also does if this one
  // had too many readers (THROTTLED). A lost connection is recognized by its status: UNAVAILABLE
  // without a reason of ours.
  const google::rpc::Status error = RpcStatusOf(status);
  const bool lost =
      !ErrorInfoOf(error).has_value() && status.error_code() == grpc::StatusCode::UNAVAILABLE;
  if (!lost && stalled_.ok()) {
    if (IsStallError(error)) stalled_ = status;
    search_until_ = parts_.clock.Now() + (stalled_.ok() ? kSearchUnanswered : kSearchStalled);
  }
  Ended(ResultOf(error, !lost && !HasReason(error, v1::ERROR_REASON_THROTTLED)));
}

void TailRelay::Refuse(const CallError& error) {
  if (!stalled_.ok()) return on_end_(stalled_);
  if (!status_.ok()) return on_end_(status_);
  // RoutedCall takes the end of the search for a cancellation.
  if (error.reason() != v1::ERROR_REASON_SHUTTING_DOWN || IsCancelled()) {
    return on_end_(error.ToGrpc());
  }
  on_end_(CallError(v1::ERROR_REASON_LEADER_NOT_AVAILABLE,
                    "this node reaches no replica of the partition: ask again, or ask another node")
              .ToGrpc());
}

bool TailRelay::IsCancelled() const {
  MutexLock lock(&mutex_);
  return cancelled_ || parts_.shutting_down.load();
}

void TailRelay::Next() {
  std::shared_ptr<Call> call;
  {
    MutexLock lock(&mutex_);
    call = call_;
  }
  // Without a call the stream has ended, and `on_end_` has been called.
  if (call == nullptr) return;
  if (!expects_bulk_) Watch(call, parts_.clock.Now() + silence_max_);
  call->Next();
}

void TailRelay::Cancel() {
  watch_->Stop();
  std::shared_ptr<Call> call;
  {
    MutexLock lock(&mutex_);
    cancelled_ = true;
    call = call_;
  }
  if (call != nullptr) call->Cancel();
}

}  // namespace quorum::transport
