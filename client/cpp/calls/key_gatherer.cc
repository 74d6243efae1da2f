#include "client/cpp/calls/key_gatherer.h"

#include <grpcpp/client_context.h>
#include <grpcpp/support/async_stream.h>
#include <grpcpp/support/status.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <limits>
#include <utility>

#include "client/cpp/calls/grpc_time.h"

namespace quorum::client {

struct KeyBatchStream : std::enable_shared_from_this<KeyBatchStream> {
  grpc::ClientContext context;
  // Lies in memory that belongs to `context`.
  std::unique_ptr<grpc::ClientAsyncReader<v1::BatchResponse>> reader;
  v1::BatchResponse message;
  grpc::Status status;
  // By their index. Null after an operation has got its result or has left.
  std::vector<std::shared_ptr<KeyOperation>> operations;
  size_t awaited = 0;
  // A caller has left, so the node may still work on an operation that nobody awaits.
  bool has_orphan = false;
};

namespace {

constexpr size_t kOpenKeyCallsMax = 2;
constexpr Duration kKeyGatherWait = std::chrono::milliseconds(1);
constexpr size_t kKeyBatchOperationsMax = 128;
constexpr size_t kKeyBatchBytesMax = size_t{1} << 20;
// The tags, the lengths and the deadline around a request.
constexpr size_t kKeyOperationFrameBytes = 16;

uint32_t DeadlineMs(Duration left) {
  return static_cast<uint32_t>(std::clamp<int64_t>(left / std::chrono::milliseconds(1), 1,
                                                   std::numeric_limits<uint32_t>::max()));
}

// The error of an operation that has no result when its stream ends.
Error ErrorOfBatchEnd(const grpc::Status& status) {
  if (status.ok()) {
    return ClientError(google::rpc::INTERNAL, "malformed response: a batch lacks a result");
  }
  // The code must change, because a Commit takes UNIMPLEMENTED for the answer to a tenant.
  if (status.error_code() == grpc::StatusCode::UNIMPLEMENTED) {
    return ClientError(google::rpc::FAILED_PRECONDITION,
                       "concurrent calls on keys need KeyService.Batch, which is not served here; "
                       "upgrade the nodes before their clients, and let proxies pass that method");
  }
  return ErrorFromStatus(status.error_code(), status.error_message(), status.error_details());
}

}  // namespace

bool KeyGatherer::BeginCall() {
  if (open_ >= kOpenKeyCallsMax || !waiting_.empty()) return false;
  ++open_;
  return true;
}

// The operations that other threads have posted in the meantime join the batch.
void KeyGatherer::EndCall() {
  --open_;
  if (!waiting_.empty()) FlushAfter(Duration(0));
}

void KeyGatherer::Add(std::shared_ptr<KeyOperation> operation) {
  operation->stream_ = nullptr;
  waiting_.push_back(std::move(operation));
  if (!flush_.has_value()) FlushAfter(kKeyGatherWait);
}

bool KeyGatherer::Withdraw(KeyOperation* operation) {
  KeyBatchStream* const stream = operation->stream_;
  if (stream == nullptr) {
    std::erase_if(waiting_, [operation](const auto& other) { return other.get() == operation; });
    return false;
  }
  stream->has_orphan = true;
  Take(stream, operation->index_);
  return true;
}

void KeyGatherer::Close() {
  for (const StreamPointer& stream : std::exchange(streams_, {})) stream->context.TryCancel();
}

void KeyGatherer::FlushAfter(Duration delay) {
  if (flush_.has_value()) loop_.CancelTimer(*flush_);
  flush_ = loop_.RunAfter(delay, [this] { Flush(); });
}

void KeyGatherer::Flush() {
  flush_.reset();
  const MonoTime now = loop_.Now();
  for (auto next = waiting_.begin(); next != waiting_.end();) {
    const auto stream = std::make_shared<KeyBatchStream>();
    v1::BatchRequest request;
    Duration longest = std::chrono::milliseconds(1);
    for (size_t bytes = 0; next != waiting_.end() && stream->awaited < kKeyBatchOperationsMax;
         ++next) {
      KeyOperation& operation = **next;
      bytes += operation.bytes + kKeyOperationFrameBytes;
      if (bytes > kKeyBatchBytesMax) break;
      v1::BatchRequest::Operation* const encoded = request.add_operations();
      operation.EncodeInto(encoded);
      encoded->set_deadline_ms(DeadlineMs(operation.deadline - now));
      longest = std::max(longest, operation.deadline - now);
      operation.stream_ = stream.get();
      operation.index_ = stream->awaited++;
      stream->operations.push_back(std::move(*next));
    }
    ++open_;
    streams_.insert(stream);
    stream->context.set_deadline(TimeSpan(longest));
    // If the start has failed, so does the read.
    stream->reader = node_.keys->AsyncBatch(&stream->context, request, loop_.queue(),
                                            EventLoop::Tag([this, stream](bool) { Read(stream); }));
  }
  waiting_.clear();
}

void KeyGatherer::Read(const StreamPointer& stream) {
  if (!streams_.contains(stream)) return;
  if (stream->awaited == 0) return AwaitStatus(stream);
  const auto on_message = [this, stream](bool ok) {
    if (!ok) return AwaitStatus(stream);
    for (v1::BatchResponse::Result& result : *stream->message.mutable_results()) {
      if (!result.has_index()) continue;
      if (const auto operation = Take(stream.get(), result.index())) operation->OnResult(result);
    }
    Read(stream);
  };
  stream->reader->Read(&stream->message, EventLoop::Tag(on_message));
}

void KeyGatherer::AwaitStatus(const StreamPointer& stream) {
  if (!streams_.contains(stream)) return;
  const auto on_status = [this, stream](bool) {
    streams_.erase(stream);
    if (stream->awaited == 0) return;
    const Error error = ErrorOfBatchEnd(stream->status);
    for (size_t index = 0; index < stream->operations.size(); ++index) {
      if (const auto operation = Take(stream.get(), index)) operation->OnFailure(error);
    }
  };
  stream->reader->Finish(&stream->status, EventLoop::Tag(on_status));
}

std::shared_ptr<KeyOperation> KeyGatherer::Take(KeyBatchStream* stream, size_t index) {
  if (index >= stream->operations.size() || stream->operations[index] == nullptr) return nullptr;
  if (--stream->awaited == 0) EndCall();
  // The tag of its pending gRPC operation keeps the stream alive.
  if (stream->awaited == 0 && stream->has_orphan) {
    stream->context.TryCancel();
    streams_.erase(stream->shared_from_this());
  }
  return std::exchange(stream->operations[index], nullptr);
}

}  // namespace quorum::client
