// GatheredCall: a Get, Txn or Commit whose attempts may travel in a batch (key_gatherer.h). It
// treats the result of such an attempt exactly like the answer to a unary one.
//
// Thread: the event loop's.

#pragma once

#include <memory>
#include <optional>
#include <utility>

#include "client/cpp/calls/key_gatherer.h"
#include "client/cpp/calls/unary_call.h"
#include "client/error.h"
#include "quorum/v1/commit.pb.h"
#include "quorum/v1/key.pb.h"

namespace quorum::client {

// Whether the request may share a batch. A node refuses a whole batch that it cannot parse, so text
// that is not UTF-8 goes alone. So does a write with a TTL, which must not wait.
bool MayShareBatch(const v1::GetKeyRequest& request);
bool MayShareBatch(const v1::TxnRequest& request);
bool MayShareBatch(const v1::CommitRequest& request);

void EncodeOperation(const v1::GetKeyRequest& request, v1::BatchRequest::Operation* operation);
void EncodeOperation(const v1::TxnRequest& request, v1::BatchRequest::Operation* operation);
void EncodeOperation(const v1::CommitRequest& request, v1::BatchRequest::Operation* operation);

// Returns the result's error, or else its response, from which it moves.
template <typename Response>
Result<Response> DecodeOperationResult(v1::BatchResponse::Result& result);

template <typename Request, typename Response>
class GatheredCall : public UnaryCall<Request, Response>, public KeyOperation {
  using Unary = UnaryCall<Request, Response>;

 public:
  using Unary::Unary;

 private:
  void Send(NodeStubs& node) override {
    if (!this->settings().gathers || this->transfers()) return Unary::Send(node);
    bytes = this->request().ByteSizeLong() + kTimeoutBytesMax;
    if (bytes > KeyGatherer::kOperationBytesMax || !MayShareBatch(this->request())) {
      return Unary::Send(node);
    }
    EventLoop& loop = this->core().loop;
    gatherer_ = &this->core().key_gatherers.try_emplace(&node, loop, node).first->second;
    if (gatherer_->BeginCall()) return Unary::Send(node);
    const Duration time = this->BeginAttempt();
    deadline = loop.Now() + time;
    // The batch has the deadline of its most patient operation.
    timer_ = loop.RunAfter(time, [this] {
      Withdraw(google::rpc::DEADLINE_EXCEEDED, "the node has not answered in time");
    });
    gatherer_->Add(this->template SharedAs<GatheredCall>());
  }

  void CancelSend() override {
    if (!timer_.has_value()) return Unary::CancelSend();
    Withdraw(google::rpc::CANCELLED, "the client cancelled the call");
  }

  void OnFinished() override {
    if (gatherer_ != nullptr) std::exchange(gatherer_, nullptr)->EndCall();
    Unary::OnFinished();
  }

  void EncodeInto(v1::BatchRequest::Operation* operation) const override {
    EncodeOperation(this->request(), operation);
  }
  void OnResult(v1::BatchResponse::Result& result) override {
    EndOperation(DecodeOperationResult<Response>(result));
  }
  void OnFailure(const Error& error) override { EndOperation(error); }

  void Withdraw(google::rpc::Code code, const char* why) {
    const std::shared_ptr<CallFlow> self = this->shared_from_this();
    const bool was_sent = gatherer_->Withdraw(this);
    EndOperation(was_sent ? ClientError(code, why) : NotSentError(code, why));
  }

  void EndOperation(Result<Response> result) {
    this->core().loop.CancelTimer(*std::exchange(timer_, std::nullopt));
    gatherer_ = nullptr;
    this->AttemptEnded(std::move(result));
  }

  // An attempt adds its timeout to the request.
  static constexpr size_t kTimeoutBytesMax = 24;

  // Set while the attempt counts at the gatherer.
  KeyGatherer* gatherer_ = nullptr;
  // Set while the attempt is an operation of the gatherer, which then holds this object.
  std::optional<EventLoop::TimerId> timer_;
};

}  // namespace quorum::client
