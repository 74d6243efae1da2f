// AppendStream: one open call of LogService.AppendStream, which carries one request at a time.
//
// Lifecycle: its running operations hold it. Thread: the event loop's.

#pragma once

#include <grpc/byte_buffer.h>
#include <grpcpp/client_context.h>
#include <grpcpp/support/async_stream.h>
#include <grpcpp/support/status.h>

#include <functional>
#include <memory>
#include <string>

#include "client/cpp/calls/channel_pool.h"
#include "client/cpp/calls/event_loop.h"
#include "client/error.h"
#include "quorum/v1/log.pb.h"

namespace quorum::client {

class AppendStream : public std::enable_shared_from_this<AppendStream> {
 public:
  // After an error the stream has ended.
  using Done = std::function<void(Result<v1::AppendBatchResponse>)>;

  static std::shared_ptr<AppendStream> Open(EventLoop& loop, NodeStubs& node);
  explicit AppendStream(EventLoop& loop) : loop_(loop) {}

  // Sends an encoded AppendBatchRequest. `done` runs once, later, unless Abandon comes first.
  void Send(const std::string& request, Duration timeout, Done done);
  // Cancels the stream. It starts no further gRPC operation, so the event loop may shut down.
  void Abandon();

 private:
  void OnAnswer(bool ok);
  void OnStatus();
  void Complete(Result<v1::AppendBatchResponse> result);

  EventLoop& loop_;
  grpc::ClientContext context_;
  // Allocated in the call arena, which `context_` owns.
  std::unique_ptr<grpc::ClientAsyncReaderWriter<v1::AppendBatchRequest, v1::AppendBatchResponse>>
      call_;
  grpc_byte_buffer* request_ = nullptr;
  grpc_byte_buffer* answer_ = nullptr;
  grpc::Status status_;
  Done done_;
  EventLoop::TimerId timer_;
  bool timed_out_ = false;
  bool abandoned_ = false;
};

}  // namespace quorum::client
