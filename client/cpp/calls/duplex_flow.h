// DuplexFlow: a bidirectional streaming RPC that reconnects. It is a CallFlow (one call with all
// its retries) whose attempts are streams. If a stream breaks or times out, the flow opens another,
// to another node if possible. The owner writes each stream's first request in `on_open`. The
// flow's timeout limits only the time between two healthy streams.
//
// An abandoned stream stays open until MarkHealthy, because a group coordinator (lead.h) would take
// its end for the member's exit. The owner gets no more callbacks from it.
//
// Thread: the event loop's.

#pragma once

#include <grpcpp/client_context.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/support/async_stream.h>
#include <grpcpp/support/status.h>

#include <algorithm>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "client/cpp/calls/call_flow.h"
#include "client/cpp/calls/calls.h"

namespace quorum::client {

template <typename Request, typename Response>
class DuplexFlow : public CallFlow {
 public:
  using Call = std::unique_ptr<grpc::ClientAsyncReaderWriter<Request, Response>>;
  struct Steps {
    std::function<Call(NodeStubs&, grpc::ClientContext*, grpc::CompletionQueue*)> prepare;
    // A new stream is ready for Write.
    std::function<void()> on_open;
    std::function<void(Response&)> on_message;
    // Whether a stream that ends with OK ends the flow. Empty: never.
    std::function<bool()> may_end;
    // The flow is over; `error` is null after such an end. No callback runs after this one, nor
    // after Stop.
    std::function<void(const Error* error)> on_finish;
    // True: the first request half-closes the stream.
    bool one_request = false;
  };

  // Sets `prepare` and `one_request` for a server-streaming RPC. On the wire, that is the same as a
  // bidirectional stream.
  static Steps StepsOfOneRequest(std::string method) {
    Steps steps;
    steps.prepare = [method = std::move(method)](NodeStubs& node, grpc::ClientContext* context,
                                                 grpc::CompletionQueue* queue) {
      return grpc::TemplatedGenericStub<Request, Response>(node.channel)
          .PrepareCall(context, method, queue);
    };
    steps.one_request = true;
    return steps;
  }

  DuplexFlow(ClientCore& core, std::optional<PartitionName> partition, CallOptions options,
             Steps steps)
      : CallFlow(core, {CallKind::kRead, std::move(partition), std::move(options)}),
        steps_(std::move(steps)) {}

  // Does nothing between two streams.
  void Write(Request request) {
    if (stream_ == nullptr) return;
    stream_->unsent.push_back(std::move(request));
    if (stream_->unsent.size() == 1 && stream_->started) WriteNext(stream_);
  }

  // Resets the idle timeout: the stream is abandoned unless this is called again within `time`.
  // After `usual` without such a call, the client starts to probe the node's liveness.
  void ExpectWithin(Duration time, Duration usual = Duration(0)) {
    ExpectAnswer(paused_ ? kNever : core().loop.Now() + usual);
    core().loop.CancelTimer(watch_);
    watch_ = core().loop.RunAfter(time, [self = SharedAs<DuplexFlow>()] {
      if (self->paused_) return;
      ++self->expiries_;
      self->Leave(ClientError(google::rpc::UNAVAILABLE, "the node has not answered in time"));
    });
  }

  // ExpectWithin for a stream of records, whose next message may be large. `behind` says that it
  // is. Otherwise `time` doubles with each expiry, until the stream has caught up.
  void ExpectRecordsWithin(Duration time, Duration usual, bool behind) {
    SetTransfers(behind);
    const Duration most = std::max(time, kTransferPatience);
    ExpectWithin(
        behind || time == most ? most : std::min(most, time * (1 << std::min(expiries_, 7))),
        usual);
  }
  void NoteCaughtUp() {
    leaves_ = expiries_ = 0;
    EndTransfer();
  }
  // The streams that were left before their idle timeout, since the last NoteCaughtUp.
  int moves() const { return leaves_ - expiries_; }

  // A paused flow reads no message, and ignores the idle timeout.
  void SetPaused(bool paused) {
    paused_ = paused;
    if (paused) ExpectAnswer(kNever);
    Read();
  }

  // Closes the abandoned streams. When the current one ends, backoff and timeout start afresh.
  void MarkHealthy() {
    stream_->settled = true;
    ExpectAnswer(kNever);
    CloseAbandoned(0);
  }

  // Abandons the current stream, and fails over to another node.
  void Leave(Error why) override {
    if (stream_ == nullptr) return;
    ++leaves_;
    abandoned_streams_.push_back(stream_);
    CloseAbandoned(kAbandonedMax);
    EndAttempt(std::move(why));
  }

  // Whether a stream has been abandoned since the last MarkHealthy.
  bool has_abandoned() const { return !abandoned_streams_.empty(); }

  void Stop() {
    stopped_ = true;
    Cancel();
  }

 protected:
  void Send(NodeStubs& node) override {
    stream_ = std::make_shared<Stream>();
    stream_->call = steps_.prepare(node, &stream_->context, core().loop.queue());
    stream_->call->StartCall(Then(stream_, [this](bool ok) {
      stream_->started = ok;
      if (ok && !stream_->unsent.empty()) WriteNext(stream_);
      stream_->may_read = ok;
      if (ok) {
        Read();
      } else {
        AwaitStatus();
      }
    }));
    steps_.on_open();
  }

  void CancelSend() override {
    stream_->context.TryCancel();
    EndAttempt(ClientError(google::rpc::CANCELLED, "the client cancelled the call"));
  }

  void Finish(const Error* error) override {
    CloseAbandoned(0);
    if (!stopped_) steps_.on_finish(error);
  }

  // The node has ended the stream with `status`, which may be OK. Calls End or EndAttempt.
  virtual void OnEnd(Error status) {
    if (status.code == google::rpc::OK) {
      if (steps_.may_end && steps_.may_end()) return End(nullptr);
      status = ClientError(google::rpc::UNAVAILABLE, "the stream ended too early");
    }
    // A late join on an abandoned stream may have displaced this one, so reset the backoff.
    if (status.reason == v1::ERROR_REASON_MEMBER_EXPIRED) Progressed();
    // gRPC itself returns this code when a node is short of memory. The next one may succeed.
    if (status.origin == Error::Origin::kTransport &&
        status.code == google::rpc::RESOURCE_EXHAUSTED) {
      status.code = google::rpc::UNAVAILABLE;
    }
    EndAttempt(std::move(status));
  }

  // Ends the current stream and the flow.
  void End(const Error* error) {
    core().loop.CancelTimer(watch_);
    std::exchange(stream_, nullptr)->context.TryCancel();
    Conclude(error);
  }

  void EndAttempt(Error error) {
    core().loop.CancelTimer(watch_);
    if (stream_->settled) Progressed();
    stream_.reset();
    // The client may have been given only the address of this node.
    if (!cancelled() && RetryPolicy::MayRepeat(CallKind::kRead, error)) AskForNodes(core());
    AttemptFailed(std::move(error));
  }

 private:
  struct Stream {
    grpc::ClientContext context;
    // Allocated in the call arena, which `context` owns.
    Call call;
    bool started = false;
    bool may_read = false;
    bool settled = false;
    // The first one is being written. Bounded by the time that ExpectWithin allows.
    std::deque<Request> unsent;
    Response message;
    grpc::Status status;
  };
  using StreamPointer = std::shared_ptr<Stream>;

  static constexpr size_t kAbandonedMax = 8;

  // Makes a completion queue tag. `next` runs only if `stream` is still the current one, so a
  // stream that was abandoned or cancelled starts no operation on a queue that may be shut down.
  void* Then(const StreamPointer& stream, std::function<void(bool)> next) {
    return EventLoop::Tag([self = SharedAs<DuplexFlow>(), stream, next = std::move(next)](bool ok) {
      if (self->stream_ == stream) next(ok);
    });
  }

  // After a failed write the read fails too, and asks for the status.
  void WriteNext(const StreamPointer& stream) {
    grpc::WriteOptions options;
    if (steps_.one_request) options.set_last_message();
    stream->call->Write(stream->unsent.front(), options, Then(stream, [this](bool ok) {
                          if (!ok) return;
                          stream_->unsent.pop_front();
                          if (stream_->started && !stream_->unsent.empty()) WriteNext(stream_);
                        }));
  }

  void Read() {
    if (paused_ || stream_ == nullptr || !std::exchange(stream_->may_read, false)) return;
    stream_->call->Read(&stream_->message, Then(stream_, [this](bool ok) {
      if (!ok) return AwaitStatus();
      Response message = std::move(stream_->message);
      stream_->may_read = true;
      steps_.on_message(message);
      Read();
    }));
  }

  void AwaitStatus() {
    stream_->started = false;
    stream_->call->Finish(&stream_->status, Then(stream_, [this](bool) {
      const grpc::Status& status = stream_->status;
      OnEnd(ErrorFromStatus(status.error_code(), status.error_message(), status.error_details()));
    }));
  }

  void CloseAbandoned(size_t kept) {
    for (; abandoned_streams_.size() > kept; abandoned_streams_.pop_front())
      abandoned_streams_.front()->context.TryCancel();
  }

  const Steps steps_;
  // Null between two streams.
  StreamPointer stream_;
  std::deque<StreamPointer> abandoned_streams_;
  EventLoop::TimerId watch_;
  int leaves_ = 0;
  int expiries_ = 0;
  bool paused_ = false;
  bool stopped_ = false;
};

}  // namespace quorum::client
