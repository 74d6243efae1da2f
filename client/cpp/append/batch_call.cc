#include "client/cpp/append/batch_call.h"

#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/support/byte_buffer.h>
#include <grpcpp/support/slice.h>

#include <optional>
#include <string>
#include <utility>

#include "client/cpp/calls/calls.h"

namespace quorum::client {
namespace {

grpc::ByteBuffer EncodeBatchRequest(const ProducerBatch& batch) {
  auto* const bytes = new std::string(batch.request.SerializeAsString());
  bytes->reserve(bytes->size() + batch.record_bytes);
  for (const PendingAppendPointer& append : batch.appends) bytes->append(append->encoded);
  const auto destroy = [](void* owned) { delete static_cast<std::string*>(owned); };
  const grpc::Slice slice(bytes->data(), bytes->size(), destroy, bytes);
  return grpc::ByteBuffer(&slice, 1);
}

// The steps send the batch instead of the call's own request.
BatchCall::Steps BatchSteps(ProducerBatch* batch,
                            std::function<void(Result<v1::AppendResponse>)> done) {
  BatchCall::Steps steps;
  steps.prepare = [batch](NodeStubs& node, grpc::ClientContext* context, const v1::AppendRequest&,
                          grpc::CompletionQueue* queue) {
    static const auto* const method = new std::string("/quorum.v1.LogService/Append");
    return grpc::TemplatedGenericStub<grpc::ByteBuffer, v1::AppendResponse>(node.channel)
        .PrepareUnaryCall(context, *method, EncodeBatchRequest(*batch), queue);
  };
  steps.set_timeout = [batch](v1::AppendRequest*, Duration timeout) {
    SetTimeout(&batch->request, timeout);
  };
  steps.done = std::move(done);
  return steps;
}

}  // namespace

BatchCall::BatchCall(ClientCore& core, CallSettings settings, const ProducerBatchPointer& batch,
                     std::shared_ptr<Gatherers> gatherers,
                     std::function<void(Result<v1::AppendResponse>)> done)
    : UnaryCall(core, std::move(settings), {}, BatchSteps(batch.get(), std::move(done))),
      batch_(batch),
      gatherers_(std::move(gatherers)) {}

void BatchCall::Send(NodeStubs& node) {
  if (!Gather(node)) UnaryCall::Send(node);
}

bool BatchCall::Gather(NodeStubs& node) {
  const std::shared_ptr<Gatherers> gatherers = std::exchange(gatherers_, nullptr);
  // All batches of a request have the same time-out.
  const Duration timeout = core().options.attempt_timeout;
  if (gatherers == nullptr || transfers() || std::min(Left(), AttemptTime()) < timeout)
    return false;
  std::shared_ptr<AppendGatherer>& gatherer = (*gatherers)[&node];
  if (gatherer == nullptr) gatherer = std::make_shared<AppendGatherer>(core().loop, node, timeout);
  auto append = std::make_shared<GatheredAppend>();
  append->batch = batch_.get();
  append->done = [self = SharedAs<BatchCall>(),
                  &node](std::optional<Result<v1::AppendResponse>> result) {
    self->gathered_.reset();
    if (result.has_value()) {
      self->AttemptEnded(*std::move(result));
    } else {
      self->UnaryCall::Send(node);
    }
  };
  if (!gatherer->Add(append)) return false;
  gathered_ = std::move(append);
  return true;
}

void BatchCall::CancelSend() {
  if (gathered_ == nullptr) return UnaryCall::CancelSend();
  const char* const why = "the client cancelled the call";
  const Error error =
      gathered_->sent ? ClientError(google::rpc::CANCELLED, why) : NotSentError(why);
  std::exchange(gathered_->done, nullptr)(error);
}

}  // namespace quorum::client
