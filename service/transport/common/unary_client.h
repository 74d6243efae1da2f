// StartUnary makes one call to another node, with a deadline, over gRPC's callback API.
//
// Thread: any. `done` runs exactly once, on a thread of gRPC, or on the calling thread if the call
// cannot be made. It must return quickly.

#pragma once

#include <grpc/support/time.h>
#include <grpcpp/channel.h>
#include <grpcpp/client_context.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/impl/codegen/proto_utils.h>
#include <grpcpp/support/status.h>

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "service/base/time.h"
#include "service/transport/common/outstanding_calls.h"

namespace quorum::transport {

template <typename Response>
using UnaryDone = std::function<void(const grpc::Status&, Response)>;

// Returns "/package.Service/Method" for a request of quorum.v1. Each schema has one service, and
// the request of a method is named after it.
template <typename Request>
const std::string& PathOf() {
  static const auto* const path =
      new std::string(absl::StrCat("/", Request::descriptor()->file()->service(0)->full_name(), "/",
                                   absl::StripSuffix(Request::descriptor()->name(), "Request")));
  return *path;
}

// A response of type grpc::ByteBuffer is not parsed. `calls` must outlive the call. If `channel` is
// null, the call fails with UNAVAILABLE and nothing is sent. `context` must not have been used
// before; a caller that passes its own can ask it for the address of the peer in `done`.
template <typename Response, typename Request>
void StartUnary(
    OutstandingCalls& calls, const std::shared_ptr<grpc::Channel>& channel, Request request,
    Duration timeout, UnaryDone<Response> done,
    std::shared_ptr<grpc::ClientContext> context = std::make_shared<grpc::ClientContext>()) {
  if (channel == nullptr) {
    done(grpc::Status(grpc::StatusCode::UNAVAILABLE, "the node's address is not known"), {});
    return;
  }
  struct Call {
    std::shared_ptr<grpc::ClientContext> context;
    Request request;
    Response response;
    UnaryDone<Response> done;
  };
  auto call = std::make_shared<Call>();
  call->context = std::move(context);
  call->request = std::move(request);
  call->done = std::move(done);
  call->context->set_deadline(gpr_time_from_nanos(timeout.count(), GPR_TIMESPAN));
  if (!calls.Add(call->context)) {
    call->done(grpc::Status(grpc::StatusCode::CANCELLED, "this node is shutting down"), {});
    return;
  }
  grpc::TemplatedGenericStub<Request, Response> stub(channel);
  stub.UnaryCall(call->context.get(), PathOf<Request>(), grpc::StubOptions(), &call->request,
                 &call->response, [call, &calls](const grpc::Status& status) {
                   call->done(status, std::move(call->response));
                   call->done = nullptr;
                   calls.Remove(call->context);
                 });
}

}  // namespace quorum::transport
