// UnaryCall: a CallFlow of one request and one answer.
//
// Thread: the event loop's.

#pragma once

#include <grpcpp/client_context.h>
#include <grpcpp/support/async_unary_call.h>
#include <grpcpp/support/status.h>

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "client/cpp/calls/call_flow.h"
#include "client/cpp/calls/grpc_time.h"

namespace quorum::client {

template <typename Request, typename Response>
class UnaryCall : public CallFlow {
 public:
  using Reader = std::unique_ptr<grpc::ClientAsyncResponseReader<Response>>;

  struct Steps {
    // Makes the gRPC call, e.g. by stub.PrepareAsyncAppend.
    std::function<Reader(NodeStubs&, grpc::ClientContext*, const Request&, grpc::CompletionQueue*)>
        prepare;
    // Tells the server in the request how much time it may take; may be empty.
    std::function<void(Request*, Duration)> set_timeout;
    // Returns an error from an entry of the answer if another attempt could cure it; may be empty.
    // If no attempt is left, the answer is the result, with the error in it.
    std::function<std::optional<Error>(const Response&)> entry_error;
    // Called once.
    std::function<void(Result<Response>)> done;
  };

  UnaryCall(ClientCore& core, CallSettings settings, Request request, Steps steps)
      : CallFlow(core, std::move(settings)),
        request_(std::move(request)),
        steps_(std::move(steps)) {}

 protected:
  const Request& request() const { return request_; }

  // Sets the timeout in the request, and returns the time after which the attempt is lost.
  Duration BeginAttempt() {
    Duration time_max = std::max(Left(), Duration(1));
    const CallKind kind = settings().kind;
    if (kind == CallKind::kRead || kind == CallKind::kIdempotent) {
      time_max = std::min(time_max, AttemptTime());
    }
    if (steps_.set_timeout) {
      // The server gets a little less time than the deadline, so that its own answer still arrives.
      // That answer tells more than a time-out does. A hinted attempt is short, so it needs more.
      const Duration answer_time =
          std::min<Duration>(time_max / (hinted() ? 2 : 10), std::chrono::seconds(1));
      steps_.set_timeout(&request_, time_max - answer_time);
    }
    // The node's own limit begins when the request has arrived, and ends before the response
    // leaves.
    return std::max(time_max, transfers() ? std::min(Left(), kTransferPatience) : Duration(0));
  }

  void Send(NodeStubs& node) override {
    // The reader lies in memory that its context's call owns, so it must be destroyed first.
    reader_.reset();
    context_ = std::make_unique<grpc::ClientContext>();
    context_->set_deadline(TimeSpan(BeginAttempt()));
    if (answered_) earlier_response_ = std::move(response_);
    response_.Clear();
    reader_ = steps_.prepare(node, context_.get(), request_, core().loop.queue());
    reader_->StartCall();
    reader_->Finish(&response_, &status_,
                    EventLoop::Tag([self = SharedAs<UnaryCall>()](bool) { self->OnFinished(); }));
  }

  void CancelSend() override { context_->TryCancel(); }

  // Ends an attempt that a subclass has made in another way.
  void AttemptEnded(Result<Response> result) {
    answered_ = result.ok();
    if (!answered_) return AttemptFailed(result.error());
    response_ = std::move(result.value());
    Conclude(nullptr);
  }

  void Finish(const Error* error) override {
    if (error == nullptr || answered_) {
      steps_.done(Result<Response>(std::move(response_)));
    } else if (error->code == google::rpc::DEADLINE_EXCEEDED && earlier_response_.has_value()) {
      // The last attempt gets only the rest of the time, which may be less than a round trip.
      steps_.done(Result<Response>(std::move(*earlier_response_)));
    } else {
      steps_.done(Result<Response>(*error));
    }
  }

  // The gRPC call of an attempt has ended.
  virtual void OnFinished() {
    answered_ = status_.ok();
    if (!answered_) {
      return AttemptFailed(
          ErrorFromStatus(status_.error_code(), status_.error_message(), status_.error_details()));
    }
    if (steps_.entry_error) {
      std::optional<Error> error = steps_.entry_error(response_);
      if (error.has_value()) return AttemptFailed(std::move(*error));
    }
    Conclude(nullptr);
  }

 private:
  Request request_;
  const Steps steps_;
  std::unique_ptr<grpc::ClientContext> context_;
  Reader reader_;
  Response response_;
  // The latest response before this attempt. An error in one of its entries caused a retry.
  std::optional<Response> earlier_response_;
  grpc::Status status_;
  // True if the last attempt was answered, perhaps with errors in some entries.
  bool answered_ = false;
};

}  // namespace quorum::client
