// StartUnary makes one call to another node, with a deadline.
//
// Thread: any. `done` runs exactly once, on a poller, or on the calling thread if the call
// cannot be made. It must return quickly.

#pragma once

#include <grpcpp/channel.h>
#include <grpcpp/client_context.h>
#include <grpcpp/support/byte_buffer.h>
#include <grpcpp/support/status.h>

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/string_view.h"
#include "base/time.h"
#include "service/rpc/messages.h"
#include "service/rpc/peer_calls.h"
#include "service/transport/runtime/outstanding_calls.h"

namespace quorum::transport {

// The outcome of a call that was not made.
grpc::Status NoAddressStatus();

// StartUnary for bytes. `principal` is as with PeerChannel.
void StartUnaryBytes(OutstandingCalls& calls, const std::shared_ptr<grpc::Channel>& channel,
                     const std::string& path, const grpc::ByteBuffer& request, Duration timeout,
                     std::function<void(PeerAnswer)> done,
                     const std::shared_ptr<grpc::ClientContext>& context,
                     absl::string_view principal = {});

// `calls` must outlive the call. If `channel` is
// null, the call fails with UNAVAILABLE and nothing is sent. `context` must not have been used
// before; a caller that passes its own can ask it for the address of the peer in `done`.
template <typename Response, typename Request>
void StartUnary(
    OutstandingCalls& calls, const std::shared_ptr<grpc::Channel>& channel, const Request& request,
    Duration timeout, UnaryDone<Response> done,
    const std::shared_ptr<grpc::ClientContext>& context = std::make_shared<grpc::ClientContext>()) {
  StartUnaryBytes(calls, channel, PathOf<Request>(), Serialized(request), timeout,
                  Parsing(std::move(done)), context);
}

}  // namespace quorum::transport
