#include "service/frontend/read/relay_call.h"

#include <expected>
#include <utility>

#include "base/check.h"
#include "service/frontend/read/reading.h"
#include "service/frontend/routing/topic_ids.h"
#include "service/rpc/call_deadline.h"
#include "service/rpc/call_error.h"
#include "service/rpc/messages.h"

namespace quorum::frontend {
namespace {

// Doubles after each silent attempt, so that a node that is merely slow is reached too.
constexpr Duration kRelayFirstWait = std::chrono::milliseconds(1'500);
// How long the search goes on after the last answer of any node, and after the first stall.
constexpr Duration kSearchUnanswered = std::chrono::seconds(2);
constexpr Duration kSearchStalled = std::chrono::seconds(1);

}  // namespace

grpc::Status WithResumeRequest(const CallError& error, const v1::TailRequest& rest) {
  google::rpc::Status status = error.ToRpc();
  CHECK(status.add_details()->PackFrom(rest));
  return StatusOf(status);
}

std::optional<v1::TailRequest> ResumeRequestIn(const grpc::Status& status) {
  const google::rpc::Status details = RpcStatusOf(status);
  for (const auto& detail : details.details()) {
    v1::TailRequest rest;
    if (!detail.Is<v1::TailRequest>() || !detail.UnpackTo(&rest)) continue;
    rest.clear_forwarded_by();
    return rest;
  }
  return std::nullopt;
}

RelayCall::RelayCall(ClientParts& parts, std::shared_ptr<const Caller> caller,
                     v1::TailRequest request, shard::Stall stall, bool resumes, Hooks hooks)
    : RoutedCall(
          parts,
          CallOptions{true, false, parts.clock.Now() + parts.limits.wait_max,
                      [this] { return IsCancelled() || parts_.clock.Now() >= search_until_; },
                      /*catalog_current=*/false, kNever, /*context=*/nullptr, std::move(caller)},
          {/*may_wait=*/true, /*may_repeat=*/true, /*any_replica=*/true, ChannelUse::kTails}),
      request_(std::move(request)),
      hooks_(std::move(hooks)),
      response_timer_(std::make_shared<ResponseTimer>(parts.clock, parts.scheduler)),
      had_others_(resumes),
      search_until_(parts.clock.Now() + kSearchUnanswered),
      first_wait_(kRelayFirstWait) {
  if (stall != shard::Stall::kNone) {
    stalled_ = StallError(stall).ToGrpc();
    search_until_ = parts.clock.Now() + kSearchStalled;
  }
  if (ProgressIntervalOf(request_) > kRelayHeartbeat) {
    EncodeDuration(kRelayHeartbeat, request_.mutable_progress_interval());
  }
}

std::expected<FoundPartition, CallError> RelayCall::Find() const {
  auto found =
      LookUp(parts_, options(), request_.topic(), request_.partition(), TopicIdIn(request_));
  had_others_ = had_others_ || (found && !IsOnlyHere(*found));
  return found;
}

bool RelayCall::IsOnlyHere(const FoundPartition& place) const {
  return place.replicas.size() == 1 && place.replicas.front() == parts_.self.self.id;
}

// The relay exists because this node's replica cannot serve the stream, so another node must. But
// if the partition has moved to this node alone in the meantime, its replica gets the stream back.
void RelayCall::TryHere() {
  if (!had_others_ || !IsOnlyHere(partition())) return Ended(AttemptResult::kElsewhere);
  status_ = WithResumeRequest(CallError(v1::ERROR_REASON_NOT_LEADER, "the partition has moved"),
                              request_);
  Ended(AttemptResult::kDone);
}

void RelayCall::TryAt(NodeId target, const std::shared_ptr<PeerChannel>& channel) {
  const std::shared_ptr<PeerStream> stream =
      channel->NewStream(PathOf<v1::TailRequest>(), PrincipalOf(options().caller.get()));
  {
    MutexLock lock(&mutex_);
    if (cancelled_) return;
    stream_ = stream;
    silent_ = false;
  }
  const MonoTime due = parts_.clock.Now() + first_wait_;
  const auto on_message = [this, self = shared_from_this(), target, channel](const auto& message) {
    begun_ = true;
    if (this->NoteAnswer()) hooks_.on_message(message, target, *channel);
  };
  const bool started = stream->Start({on_message, Then(&RelayCall::OnStreamEnd)});
  if (!started) return OnStreamEnd(ShuttingDownStatus());
  stream->Write(Serialized(request_));
  stream->CloseWrites();
  Next(due);
}

void RelayCall::Next(MonoTime due) {
  MutexLock lock(&mutex_);
  if (stream_ == nullptr || cancelled_) return;
  ticket_ = response_timer_->Expect(due, [this, self = shared_from_this(), stream = stream_] {
    MutexLock inner(&mutex_);
    if (stream == stream_) silent_ = true;
    stream->Cancel();
  });
  stream_->Read();
}

// A message that has come too late is still passed on, and the end of the stream follows it.
bool RelayCall::NoteAnswer() {
  MutexLock lock(&mutex_);
  (void)response_timer_->Claim(ticket_);
  return !cancelled_;
}

void RelayCall::OnStreamEnd(const grpc::Status& status) {
  bool silent = false;
  {
    MutexLock lock(&mutex_);
    stream_.reset();
    silent = silent_;
  }
  if (!NoteAnswer()) return;
  status_ = silent && !status.ok() ? StallError(shard::Stall::kNoLeader).ToGrpc() : status;
  if (begun_ || status.ok()) return Ended(AttemptResult::kDone);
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

void RelayCall::Refuse(const CallError& error) {
  if (!stalled_.ok()) return hooks_.on_end(stalled_);
  if (!status_.ok()) return hooks_.on_end(status_);
  // RoutedCall takes the end of the search for a cancellation.
  if (error.reason() != v1::ERROR_REASON_SHUTTING_DOWN || IsCancelled()) {
    return hooks_.on_end(error.ToGrpc());
  }
  hooks_.on_end(
      CallError(v1::ERROR_REASON_LEADER_NOT_AVAILABLE,
                "this node reaches no replica of the partition: retry, or use another node")
          .ToGrpc());
}

bool RelayCall::IsCancelled() const {
  MutexLock lock(&mutex_);
  return cancelled_ || parts_.shutting_down.load();
}

void RelayCall::Cancel() {
  response_timer_->Stop();
  MutexLock lock(&mutex_);
  cancelled_ = true;
  if (stream_ != nullptr) stream_->Cancel();
}

}  // namespace quorum::frontend
