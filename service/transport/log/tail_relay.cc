#include "service/transport/log/tail_relay.h"

#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/impl/codegen/proto_utils.h>

#include <utility>

#include "service/transport/common/call_error.h"
#include "service/transport/routing/topic_ids.h"

namespace quorum::transport {

grpc::Status WithRest(const CallError& error, const v1::TailRequest& rest) {
  google::rpc::Status status = error.ToRpc();
  status.add_details()->PackFrom(rest);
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

// One stream to one node. It lives from Start to OnDone.
//
// The next read begins when this node's client has taken the last message. Until then no read is
// pending, and gRPC could end the call (OnDone) before Next uses it. AddHold prevents that. The
// hold must be removed exactly once: by the read that fails, or by Cancel if no read is pending.
// `released_` says whether that has happened.
class TailRelay::Call : public grpc::ClientBidiReactor<v1::TailRequest, grpc::ByteBuffer> {
 public:
  Call(std::shared_ptr<TailRelay> relay, const v1::TailRequest& request)
      : relay_(std::move(relay)), request_(request) {}

  void Start(const std::shared_ptr<Call>& self, const std::shared_ptr<grpc::Channel>& channel) {
    self_ = self;
    grpc::TemplatedGenericStub<v1::TailRequest, grpc::ByteBuffer> stub(channel);
    stub.PrepareBidiStreamingCall(&context_, "/quorum.v1.LogService/Tail", grpc::StubOptions(),
                                  this);
    AddHold();
    StartWriteLast(&request_, grpc::WriteOptions());
    StartRead(&message_);
    StartCall();
  }

  void Next() {
    {
      MutexLock lock(&mutex_);
      if (released_) return;
      reading_ = true;
    }
    StartRead(&message_);
  }

  void Cancel() {
    context_.TryCancel();
    bool release = false;
    {
      MutexLock lock(&mutex_);
      release = !reading_ && !released_;
      released_ = released_ || release;
    }
    if (release) RemoveHold();
  }

  void OnReadDone(bool ok) override {
    bool release = false;
    {
      MutexLock lock(&mutex_);
      reading_ = false;
      begun_ = begun_ || ok;
      release = !ok && !released_;
      released_ = released_ || release;
    }
    if (ok) relay_->on_message_(std::move(message_));
    if (release) RemoveHold();
  }

  void OnDone(const grpc::Status& status) override {
    bool begun = false;
    {
      MutexLock lock(&mutex_);
      begun = begun_;
    }
    const std::shared_ptr<Call> self = std::move(self_);
    relay_->OnCallDone(status, begun);
  }

 private:
  const std::shared_ptr<TailRelay> relay_;
  const v1::TailRequest request_;
  std::shared_ptr<Call> self_;
  grpc::ClientContext context_;
  grpc::ByteBuffer message_;
  Mutex mutex_;
  bool reading_ ABSL_GUARDED_BY(mutex_) = true;
  bool begun_ ABSL_GUARDED_BY(mutex_) = false;
  bool released_ ABSL_GUARDED_BY(mutex_) = false;
};

TailRelay::TailRelay(ClientParts& parts, v1::TailRequest request, OnMessage on_message,
                     OnEnd on_end)
    : RoutedCall(
          parts,
          CallOptions{true, false, parts.clock.Now() + parts.limits.wait_max,
                      [this] { return IsCancelled(); }},
          RouteRules{{}, true, /*may_wait=*/true, /*may_repeat=*/true, /*any_replica=*/true}),
      request_(std::move(request)),
      on_message_(std::move(on_message)),
      on_end_(std::move(on_end)) {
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
  call->Start(call, channel);
}

void TailRelay::OnCallDone(const grpc::Status& status, bool begun) {
  {
    MutexLock lock(&mutex_);
    call_.reset();
    if (cancelled_) return;
  }
  status_ = status;
  if (begun || status.ok()) return Ended(AttemptResult::kDone);
  // The client has not got anything yet, so another replica can take over. It also does if this one
  // had too many readers (THROTTLED). A lost connection is recognized by its status: UNAVAILABLE
  // without a reason of ours.
  const google::rpc::Status error = RpcStatusOf(status);
  const bool lost =
      !ErrorInfoOf(error).has_value() && status.error_code() == grpc::StatusCode::UNAVAILABLE;
  Ended(ResultOf(error, !lost && !HasReason(error, v1::ERROR_REASON_THROTTLED)));
}

void TailRelay::Refuse(const CallError& error) { on_end_(status_.ok() ? error.ToGrpc() : status_); }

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
  if (call != nullptr) call->Next();
}

void TailRelay::Cancel() {
  std::shared_ptr<Call> call;
  {
    MutexLock lock(&mutex_);
    cancelled_ = true;
    call = call_;
  }
  if (call != nullptr) call->Cancel();
}

}  // namespace quorum::transport
