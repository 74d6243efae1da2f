// Serves Read: one page of the log or of an image, from any replica.
//
//   [ask the leader for its watermark] -> Describe -> [wait for min_offset] -> read -> answer
//
// This node's own replica is asked first. If it cannot answer, the call is forwarded, with the
// leader's watermark as its `min_offset`.
//
// Thread: gRPC's; the answer is made on a worker.

#pragma once

#include <grpcpp/support/server_callback.h>

#include "quorum/v1/log.pb.h"
#include "service/transport/routing/call_options.h"
#include "service/transport/routing/client_parts.h"

namespace quorum::transport {

// Returns the reactor for gRPC. `request` and `response` live until that reactor is done.
grpc::ServerUnaryReactor* ServeRead(ClientParts& parts, const v1::ReadRequest& request,
                                    const CallOptions& options, v1::ReadResponse* response);

}  // namespace quorum::transport
