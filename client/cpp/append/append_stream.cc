#include "client/cpp/append/append_stream.h"

#include <grpc/byte_buffer_reader.h>
#include <grpc/grpc.h>
#include <grpcpp/completion_queue.h>

#include <array>
#include <utility>

#include "base/check.h"

namespace quorum::client {
namespace {

// Makes the end of a batch of gRPC's C API arrive as a tag of the event loop.
class CoreTag final : public grpc::internal::CompletionQueueTag {
 public:
  explicit CoreTag(void* tag) : tag_(tag) {}

  bool FinalizeResult(void** tag, bool* /*ok*/) override {
    *tag = tag_;
    delete this;
    return true;
  }

 private:
  void* const tag_;
};

grpc_byte_buffer* BufferOf(const std::string& request) {
  grpc_slice bytes = grpc_slice_from_copied_buffer(request.data(), request.size());
  grpc_byte_buffer* const buffer = grpc_raw_byte_buffer_create(&bytes, 1);
  grpc_slice_unref(bytes);
  return buffer;
}

Result<v1::AppendBatchResponse> ResponseIn(grpc_byte_buffer* buffer) {
  v1::AppendBatchResponse response;
  grpc_byte_buffer_reader reader;
  bool parsed = grpc_byte_buffer_reader_init(&reader, buffer) != 0;
  if (parsed) {
    const grpc_slice bytes = grpc_byte_buffer_reader_readall(&reader);
    parsed = response.ParseFromArray(GRPC_SLICE_START_PTR(bytes),
                                     static_cast<int>(GRPC_SLICE_LENGTH(bytes)));
    grpc_slice_unref(bytes);
    grpc_byte_buffer_reader_destroy(&reader);
  }
  if (!parsed) return ClientError(google::rpc::INTERNAL, "cannot parse the response");
  return response;
}

}  // namespace

std::shared_ptr<AppendStream> AppendStream::Open(EventLoop& loop, NodeStubs& node) {
  auto self = std::make_shared<AppendStream>(loop);
  self->call_ = node.log->PrepareAsyncAppendStream(&self->context_, loop.queue());
  self->call_->StartCall(EventLoop::Tag([self](bool) {}));
  self->call_->ReadInitialMetadata(EventLoop::Tag([self](bool) {}));
  return self;
}

// Writes and reads in one batch, which only the C API can do. gRPC sends a packet of its own for a
// read that begins by itself.
void AppendStream::Send(const std::string& request, Duration timeout, Done done) {
  done_ = std::move(done);
  timer_ = loop_.RunAfter(timeout, [self = shared_from_this()] {
    self->timed_out_ = true;
    self->context_.TryCancel();
  });
  request_ = BufferOf(request);
  std::array<grpc_op, 2> batch{};
  batch[0].op = GRPC_OP_SEND_MESSAGE;
  batch[0].data.send_message.send_message = request_;
  batch[1].op = GRPC_OP_RECV_MESSAGE;
  batch[1].data.recv_message.recv_message = &answer_;
  grpc::internal::CompletionQueueTag* const tag =
      new CoreTag(EventLoop::Tag([self = shared_from_this()](bool ok) { self->OnAnswer(ok); }));
  CHECK_EQ(grpc_call_start_batch(context_.c_call(), batch.data(), batch.size(), tag, nullptr),
           GRPC_CALL_OK);
}

void AppendStream::Abandon() {
  abandoned_ = true;
  loop_.CancelTimer(timer_);
  context_.TryCancel();
  done_ = nullptr;
}

void AppendStream::OnAnswer(bool ok) {
  using Buffer = std::unique_ptr<grpc_byte_buffer, decltype(&grpc_byte_buffer_destroy)>;
  const Buffer request(std::exchange(request_, nullptr), &grpc_byte_buffer_destroy);
  const Buffer answer(std::exchange(answer_, nullptr), &grpc_byte_buffer_destroy);
  if (abandoned_) return;
  if (ok && answer != nullptr && !timed_out_) return Complete(ResponseIn(answer.get()));
  call_->Finish(&status_, EventLoop::Tag([self = shared_from_this()](bool) { self->OnStatus(); }));
}

void AppendStream::OnStatus() {
  if (abandoned_) return;
  if (timed_out_) return Complete(ClientError(google::rpc::DEADLINE_EXCEEDED, "Deadline Exceeded"));
  if (status_.ok()) return Complete(ClientError(google::rpc::UNAVAILABLE, "the stream has ended"));
  Complete(ErrorFromStatus(status_.error_code(), status_.error_message(), status_.error_details()));
}

void AppendStream::Complete(Result<v1::AppendBatchResponse> result) {
  loop_.CancelTimer(timer_);
  std::exchange(done_, nullptr)(std::move(result));
}

}  // namespace quorum::client
