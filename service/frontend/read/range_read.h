// Serves Read: one page of the log or of an image, from any replica.
//
//   [ask the leader for its watermark] -> Describe -> [wait for min_offset] -> read -> answer
//
// This node's own replica is asked first. If it cannot answer, the call is forwarded, with the
// leader's watermark as its `min_offset`.
//
// Thread: a poller; the answer is made on a worker.

#pragma once

#include "quorum/v1/log.pb.h"
#include "service/frontend/routing/client_service.h"

namespace quorum::transport {

void ServeRead(const ClientCall<v1::ReadRequest, v1::ReadResponse>& served);

}  // namespace quorum::transport
