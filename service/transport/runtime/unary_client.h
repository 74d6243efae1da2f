// StartUnary makes one call to another node, with a deadline.
//
// Thread: any. `done` runs exactly once, on a poller, or on the calling thread if the call
// cannot be made. It must return quickly.

#pragma once

#include <grpcpp/channel.h>
#include <grpcpp/client_context.h>
#include <grpcpp/impl/codegen/proto_utils.h>
#include <grpcpp/support/byte_buffer.h>
#include <grpcpp/support/status.h>

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "service/base/time.h"
#include "service/rpc/messages.h"
#include "service/transport/runtime/outstanding_calls.h"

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

// The outcomes of calls that were not made.
grpc::Status ShuttingDownStatus();
grpc::Status NoAddressStatus();

// StartUnary for bytes.
void StartUnaryBytes(OutstandingCalls& calls, const std::shared_ptr<grpc::Channel>& channel,
                     const std::string& path, const grpc::ByteBuffer& request, Duration timeout,
                     UnaryDone<grpc::ByteBuffer> done,
                     const std::shared_ptr<grpc::ClientContext>& context,
                     absl::string_view principal = {});

// `calls` must outlive the call. If `channel` is
// null, the call fails with UNAVAILABLE and nothing is sent. `context` must not have been used
// before; a caller that passes its own can ask it for the address of the peer in `done`.
// `principal` is the client for whom the call is forwarded, and empty for the node's own call.
template <typename Response, typename Request>
void StartUnary(
    OutstandingCalls& calls, const std::shared_ptr<grpc::Channel>& channel, const Request& request,
    Duration timeout, UnaryDone<Response> done,
    const std::shared_ptr<grpc::ClientContext>& context = std::make_shared<grpc::ClientContext>(),
    absl::string_view principal = {}) {
  const auto parse = [done = std::move(done)](grpc::Status status, grpc::ByteBuffer bytes) {
    Response response;
    if (status.ok()) status = grpc::SerializationTraits<Response>::Deserialize(&bytes, &response);
    done(status, std::move(response));
  };
  StartUnaryBytes(calls, channel, PathOf<Request>(), Serialized(request), timeout, parse, context,
                  principal);
}

}  // namespace quorum::transport
