// ForwardCall sends a client's request to another node, which must execute it. The request is
// marked with this node's id, so that the receiver does not forward it again. Its time-out is set
// to the time that is left. The receiver checks the grants of `caller`, which is that of
// CallOptions.
//
// Thread: any. `done` runs exactly once. It and `context` are as with StartUnary.

#pragma once

#include <algorithm>
#include <memory>
#include <utility>

#include "service/frontend/routing/call_options.h"
#include "service/frontend/routing/client_parts.h"
#include "service/rpc/call_deadline.h"
#include "service/transport/runtime/unary_client.h"

namespace quorum::transport {

template <typename Response, typename Request>
void ForwardCall(
    ClientParts& parts, const Caller* caller, const std::shared_ptr<grpc::Channel>& channel,
    Request request, MonoTime deadline, UnaryDone<Response> done,
    const std::shared_ptr<grpc::ClientContext>& context = std::make_shared<grpc::ClientContext>()) {
  request.set_forwarded_by(parts.self.self.id.value());
  request.set_cluster_id(parts.self.cluster_id);
  context->AddMetadata(kFoundingHeader, FoundingTextOf(parts));
  const Duration left = std::max<Duration>(deadline - parts.clock.Now(), Duration(1));
  if constexpr (HasTimeout<Request>::value) EncodeDuration(left, request.mutable_timeout());
  StartUnary<Response>(parts.calls, channel, request, left + kHopSlack, std::move(done), context,
                       PrincipalOf(caller));
}

}  // namespace quorum::transport
