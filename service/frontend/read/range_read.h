// Serves Read: one page of the log or of an image, from any replica.
//
// This node's own replica is asked first, by a PartitionTail that ends after one message with
// records. If that replica cannot answer, the call is forwarded, with the leader's watermark as its
// `min_offset`.
//
// Thread: a poller; an answer with records is made on a worker.

#pragma once

#include "quorum/v1/log.pb.h"
#include "service/frontend/read/partition_tail.h"
#include "service/frontend/routing/client_service.h"

namespace quorum::transport {

void ServeRead(ReadParts& shared, const ClientCall<v1::ReadRequest, v1::ReadResponse>& served);

}  // namespace quorum::transport
