// ForwardCall sends a client's request to another node, which must execute it. The request is
// marked with this node's id, so that the receiver does not forward it again. Its time-out is set
// to the time that is left. The receiver checks the grants of `caller`, which is that of
// CallOptions.
//
// Thread: any. `done` and `trailers` are as with CallUnary.

#pragma once

#include <algorithm>
#include <utility>

#include "service/frontend/routing/call_options.h"
#include "service/frontend/routing/client_parts.h"
#include "service/rpc/call_deadline.h"
#include "service/rpc/peer_calls.h"

namespace quorum::frontend {

// Marks a request, or the header of an upload, as forwarded. Returns the time-out of the call.
template <typename Request>
Duration MarkForwarded(const ClientParts& parts, MonoTime deadline, Request* request) {
  request->set_forwarded_by(parts.self.self.id.value());
  request->set_cluster_id(parts.self.cluster_id);
  const Duration left = std::max<Duration>(deadline - parts.clock.Now(), Duration(1));
  if constexpr (HasTimeout<Request>::value) EncodeDuration(left, request->mutable_timeout());
  return left + kHopSlack;
}

template <typename Response, typename Request>
void ForwardCall(ClientParts& parts, const Caller* caller, PeerChannel& channel, Request request,
                 MonoTime deadline, UnaryDone<Response> done, Trailers* trailers = nullptr) {
  const Duration timeout = MarkForwarded(parts, deadline, &request);
  CallUnary(channel, PrincipalOf(caller), request, timeout, std::move(done), trailers);
}

}  // namespace quorum::frontend
