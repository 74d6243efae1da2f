// An Exchange is one request with its answer. A unary call has one, and a kept stream has one after
// the other. So one handler serves both.
//
// Thread: the functions run on a poller; UnaryAnswer::Finish on any thread.

#pragma once

#include <grpcpp/support/byte_buffer.h>
#include <grpcpp/support/status.h>

#include <functional>
#include <memory>

#include "service/rpc/server_call.h"

namespace quorum::transport {

class UnaryAnswer {
 public:
  virtual ~UnaryAnswer() = default;
  // Sends the response if the status is OK, and ends the call with the status otherwise. Must be
  // called once. The request, the response and this object may be gone when it returns.
  virtual void Finish(const grpc::Status& status) = 0;
};

class Exchange {
 public:
  virtual ~Exchange() = default;
  // `wire` is not valid if the caller has sent no request.
  virtual void Serve(ServerCall& call, grpc::ByteBuffer* wire, UnaryAnswer* answer) = 0;
  virtual grpc::ByteBuffer TakeResponse() = 0;
};

using MakeExchange = std::function<std::unique_ptr<Exchange>()>;

// Reads one request and answers it.
void ServeUnary(ServerCall& call, std::unique_ptr<Exchange> exchange);
// Answers one request after the other, until one fails, the caller closes the stream, or the server
// stops. `make` must outlive the call.
void ServeKept(ServerCall& call, const MakeExchange& make);
// Reads one request, and leaves the rest of the call to `serve`. That is not called for a call
// that has been cancelled.
void ReadRequest(ServerCall& call, std::function<void(grpc::ByteBuffer* wire)> serve);

}  // namespace quorum::transport
