// RelayStream makes one attempt to proxy a client's Lead or WatchOwners stream (LeadService) to the
// node that runs the topic's group coordinator.
//
// The coordinator cannot tell from the end of this stream whether the group member or this node has
// failed. So the relay sends a `closed` message if it has seen the member close its stream, and
// cancels its call in every other case.
//
// Thread: the lead thread.

#pragma once

#include <grpcpp/support/status.h>

#include <functional>
#include <memory>

#include "service/frontend/lead/client_stream.h"
#include "service/frontend/lead/lead_thread.h"
#include "service/rpc/peer_calls.h"

namespace quorum::frontend {

// Gets the status of the call, possibly after the end of the client's stream. If `taken` is false,
// the other node has not acknowledged the stream, and nothing was sent to the client.
using RelayEnded = std::function<void(const grpc::Status&, bool taken)>;

// Starts `peer` with the message `first`. The client's stream must not be over.
void RelayStream(const std::shared_ptr<LeadThread>& thread,
                 const std::shared_ptr<ClientStream>& client,
                 const std::shared_ptr<PeerStream>& peer, const grpc::ByteBuffer& first,
                 const RelayEnded& ended);

}  // namespace quorum::frontend
