// InitProducer gives a producer id to a client that wants to append exactly once.
//
// Without a name, the id is new. It comes from a block of ids that the controller has allocated to
// this node. When the block is used up, the node asks for another one.
//
// With a name, a client that starts again gets the same id with the next epoch. From then on the
// partition refuses appends with an older epoch, so an earlier process of the same client can no
// longer append. The leader of the partition stores this, on this node or on another one.
//
// Thread: any. `done` runs exactly once, perhaps before the call returns.

#pragma once

#include <grpcpp/support/status.h>

#include <functional>

#include "quorum/v1/admin.pb.h"
#include "quorum/v1/log.pb.h"
#include "service/frontend/routing/call_options.h"
#include "service/frontend/routing/client_parts.h"

namespace quorum::transport {

// The response is valid only if the status is OK.
using InitProducerDone = std::function<void(const grpc::Status&, v1::InitProducerResponse)>;

void InitProducer(ClientParts& parts, const v1::InitProducerRequest& request,
                  const CallOptions& options, InitProducerDone done);

using AllocateDone = std::function<void(const grpc::Status&, v1::AllocateProducerIdsResponse)>;

// Gets a block of ids from the controller. If the outcome of an attempt is unknown, it is repeated,
// because a block that nobody uses does no harm.
void AllocateProducerIds(ClientParts& parts, const v1::AllocateProducerIdsRequest& request,
                         const CallOptions& options, AllocateDone done);

}  // namespace quorum::transport
