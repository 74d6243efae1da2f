// InitProducer gives a producer id to a client that wants to append exactly once.
//
// Without a name, the id is new. It comes from a block of ids that the controller has allocated to
// this node. When the block is used up, the node asks for another one.
//
// With a name, a client that starts again gets the same id with the next epoch. From then on the
// partition refuses appends with an older epoch, so an earlier process of the same client can no
// longer append. The leader of the partition stores this, on this node or on another one.
//
// Thread: any. A handler finishes its call exactly once, perhaps before it returns.

#pragma once

#include "quorum/v1/admin.pb.h"
#include "quorum/v1/log.pb.h"
#include "service/frontend/routing/client_service.h"

namespace quorum::frontend {

void ServeInitProducer(const ClientCall<v1::InitProducerRequest, v1::InitProducerResponse>& call);

// Gets a block of ids in the background if few are left, so that new producers do not depend on the
// controller. It goes on until it succeeds, or until the node shuts down.
void StockProducerIds(ClientParts& parts);

// Gets a block of ids from the controller. If the outcome of an attempt is unknown, it is repeated,
// because a block that nobody uses does no harm.
void ServeAllocateProducerIds(
    const ClientCall<v1::AllocateProducerIdsRequest, v1::AllocateProducerIdsResponse>& call);

}  // namespace quorum::frontend
