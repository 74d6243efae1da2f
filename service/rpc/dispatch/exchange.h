// An Exchange is one request with its response. A unary call has one, and a long-lived request
// stream has one after the other. So one handler serves both.
//
//   arrives -> [waits for memory] -> request is read -> served -> answered
//                                         ^                           |
//                                         +---- a request stream -----+
//
// Backpressure: a method with a memory budget reads a request only when the node has memory for it.
// Otherwise thousands of large appends could use up the memory of the node before any code of ours
// could refuse one. A request that gets no memory in time is refused with THROTTLED. It has not
// been read, so it was certainly not executed.
//
// Such a stream holds memory while it waits for its next request, because the client may send that
// at any time. So the node ends it when it is idle, and when other calls need the memory. Every
// request stream ends when the node stops. In all these cases, a request that the client has in
// flight at that moment is never executed, so it is safe to retry.
//
// Thread: the functions run on a poller (a gRPC completion-queue thread); UnaryResponder::Finish on
// any thread.

#pragma once

#include <grpcpp/support/byte_buffer.h>
#include <grpcpp/support/status.h>

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>

#include "absl/strings/string_view.h"
#include "base/time.h"
#include "service/rpc/call_error.h"
#include "service/rpc/dispatch/memory_budget.h"
#include "service/rpc/dispatch/request_reader.h"
#include "service/rpc/scheduler.h"
#include "service/rpc/server_call.h"

namespace quorum {

class UnaryResponder {
 public:
  virtual ~UnaryResponder() = default;
  // Sends the response if the status is OK, and ends the call with the status otherwise. Must be
  // called once. The request, the response and this object may be gone when it returns.
  virtual void Finish(const grpc::Status& status) = 0;
  // Sends the response, and keeps the request open for another one. Only on a request stream
  // without a memory budget, so the handler must bound the responses that the caller has not read.
  virtual void SendInterim() = 0;
};

class Exchange {
 public:
  virtual ~Exchange() = default;
  // As RequestReader::Parse. If the method has a budget, the object may refer to `wire`.
  virtual std::optional<CallError> Parse(const RequestReader& reader, absl::string_view wire,
                                         size_t* parsed_bytes) = 0;
  virtual void Serve(ServerCall& call, size_t parsed_bytes, UnaryResponder* answer) = 0;
  virtual grpc::ByteBuffer TakeResponse(const RequestReader& reader) = 0;
};

struct ExchangeBudget {
  MemoryBudget& memory;
  const Clock& clock;
  Scheduler& scheduler;
  Workers& workers;
  // The bytes to reserve before a request is read, when its size is not known yet. Once it has
  // arrived, its real size is charged instead.
  size_t usual_max;
};

struct ExchangeMethod {
  std::function<std::unique_ptr<Exchange>()> make;
  // The call is a stream of requests. It ends when one fails, or when the caller closes it.
  bool streaming = false;
  std::optional<ExchangeBudget> budget = std::nullopt;
};

// `method` must outlive the call.
void ServeExchanges(ServerCall& call, const RequestReader& reader, const ExchangeMethod& method);

// Reads one request, and leaves the rest of the call to `serve`. That is not called for a call
// that has been cancelled.
void ReadRequest(ServerCall& call, std::function<void(grpc::ByteBuffer* wire)> serve);

}  // namespace quorum
