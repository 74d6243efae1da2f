#include "service/frontend/lead/client_stream.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "service/frontend/lead/lead_requests.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/lead/values.h"
#include "service/rpc/messages.h"
#include "service/rpc/wire_limits.h"

namespace quorum::frontend {
namespace {

constexpr Duration kCutSilence = std::chrono::milliseconds(kServerKeepaliveTimeoutMs / 10 * 9);
static_assert(kCutSilence > 3 * lead::kHeartbeatIntervalMax);

// The memory of a queued message. Most are far smaller than their buffer's own structure.
size_t QueuedBytesOf(const grpc::ByteBuffer& message) { return message.Length() + 512; }

CallError StreamNotRead() {
  return Throttled(
      ThrottleCause::kSlowClient,
      "the member does not read its stream: keep reading while you work, and join again");
}

}  // namespace

ClientStream::ClientStream(ServerCall& call, std::shared_ptr<LeadThread> thread, const Clock& clock,
                           MonoTime end)
    : Reactor(call),
      thread_(std::move(thread)),
      clock_(clock),
      end_(end),
      alarm_(thread_, clock, [this] { ProcessTimers(); }) {}

void ClientStream::StartMember(const RequestReader& reader, OnJoin on_join) {
  reader_.emplace(reader);
  on_join_ = std::move(on_join);
  join_due_ = clock_.Now() + kJoinWaitMax;
  server_call().Read(&wire_);
  Post([this] { ProcessTimers(); });
}

void ClientStream::StartWatcher() {
  Post([this] { ProcessTimers(); });
}

void ClientStream::Post(std::function<void()> work) {
  thread_->Post([self = shared_from_this(), work = std::move(work)] { work(); });
}

void ClientStream::OnReadDone(bool ok) {
  if (!ok) return OnClientGone();
  heard_at_ = clock_.Now();
  const auto request = std::make_shared<v1::LeadRequest>();
  std::optional<CallError> error = reader_->Parse(&wire_, request.get());
  if (!error.has_value()) error = CheckKind(*request);
  if (error.has_value()) return Post([this, error] { Fail(*error); });
  if (!request->has_join()) return Post([this, request] { Take(*request); });
  has_joined_ = true;
  is_relayed_ = request->join().has_forwarded_by();
  Post([this] { join_due_ = kNever; });
  on_join_(shared_from_this(), request->join());
}

std::optional<CallError> ClientStream::CheckKind(const v1::LeadRequest& request) const {
  if (request.has_join() == has_joined_) {
    return InvalidField("join", has_joined_ ? "is allowed only as the first message of a stream"
                                            : "must be the first message of a stream");
  }
  if (request.has_closed() && !is_relayed_) {
    return InvalidField("closed", "is only for nodes: send leave, or close the stream");
  }
  if (request.kind_case() == v1::LeadRequest::KIND_NOT_SET) {
    return InvalidField("kind", "must be heartbeat, ready, release or leave");
  }
  return request.has_join() ? CheckJoin(request.join()) : std::nullopt;
}

// The end of a relayed stream may be that of the relaying node, so only its `closed` counts. This
// node itself closes a connection that does not answer, so a close after such a silence proves
// nothing either.
void ClientStream::OnClientGone() {
  const bool was_cut = clock_.Now() - heard_at_ >= kCutSilence;
  const bool closed =
      !is_relayed_ && !was_cut && !server_call().IsInterrupted() && !server_call().IsStopping();
  grpc::Status status = grpc::Status::OK;
  if (is_member() && !has_joined_ && !server_call().IsCancelled()) {
    status = InvalidField("join", "is required: the stream was closed without a message").ToGrpc();
  }
  Post([this, status, closed] {
    Abort(status, closed ? Upstream::Cause::kClosedByMember : Upstream::Cause::kInterrupted);
  });
}

void ClientStream::OnStop() {
  Post([this] { Fail(NodeShuttingDown()); });
}

// After a failed write the queue still drains, and OnCancel tells the cause.
void ClientStream::OnWriteDone(bool /*ok*/) {
  Post([this] {
    writing_since_.reset();
    WriteNext();
  });
}

void ClientStream::Take(const v1::LeadRequest& request) {
  if (over_) return;
  if (request.has_closed()) return Abort(grpc::Status::OK, Upstream::Cause::kClosedByMember);
  awaits_upstream_ = true;
  // A copy, because the call may end the stream.
  const auto pass = upstream_->pass;
  pass(request);
}

void ClientStream::Resume() {
  if (std::exchange(awaits_upstream_, false) && !over_) server_call().Read(&wire_);
}

void ClientStream::Attach(Upstream upstream) {
  CHECK(!over_);
  upstream_ = std::move(upstream);
}

void ClientStream::Acknowledge() { Queue(Serialized(v1::LeadResponse())); }

void ClientStream::Send(grpc::ByteBuffer message) {
  if (over_) return;
  if (!is_member()) {
    queue_.clear();
    queue_bytes_ = 0;
  } else if (queue_bytes_ > kLeadQueueBytesMax) {
    return Fail(StreamNotRead());
  } else if (!std::exchange(has_sent_, true)) {
    // Until `joined`, the search may still change the upstream.
    server_call().Read(&wire_);
  }
  Queue(std::move(message));
}

void ClientStream::Queue(grpc::ByteBuffer message) {
  queue_bytes_ += QueuedBytesOf(message);
  queue_.emplace_back().Swap(&message);
  WriteNext();
}

void ClientStream::WriteNext() {
  if (finished_ || writing_since_.has_value()) return;
  if (queue_.empty()) {
    if (last_.has_value()) Finish(*last_);
    return;
  }
  queue_bytes_ -= QueuedBytesOf(queue_.front());
  writing_since_ = clock_.Now();
  server_call().Write(&queue_.front());
  queue_.pop_front();
  alarm_.SetBy(*writing_since_ + kLeadWriteWaitMax, weak_from_this());
}

void ClientStream::End(const grpc::Status& status) {
  if (over_.exchange(true)) return;
  upstream_.reset();
  last_ = status;
  WriteNext();
  ProcessTimers();
}

void ClientStream::Abort(const grpc::Status& status, Upstream::Cause cause) {
  if (finished_) return;
  over_ = true;
  // The reason of the upstream wins, because a replaced member must not join again.
  Finish(last_.value_or(status));
  if (const auto upstream = std::exchange(upstream_, std::nullopt)) upstream->drop(cause);
}

void ClientStream::Finish(const grpc::Status& status) {
  finished_ = true;
  queue_.clear();
  server_call().Finish(status);
}

void ClientStream::ProcessTimers() {
  if (finished_) return;
  const MonoTime now = clock_.Now();
  const bool is_pressed = writing_since_.has_value() && (is_member() || over_);
  const MonoTime write_due = is_pressed ? *writing_since_ + kLeadWriteWaitMax : kNever;
  if (now >= write_due) return Fail(StreamNotRead());
  if (now >= join_due_) {
    return Fail(CallError(v1::ERROR_REASON_REQUEST_TIMED_OUT,
                          "no message has come in time: send join directly after opening"));
  }
  if (now >= end_) {
    return Fail(
        CallError(v1::ERROR_REASON_CREDENTIAL_EXPIRED,
                  "the connection nears the node's --connection-age-ms: open a new stream"));
  }
  alarm_.SetBy(std::min({write_due, join_due_, end_}), weak_from_this());
}

}  // namespace quorum::frontend
