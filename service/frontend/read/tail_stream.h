// ServeTail serves the gRPC call of a Tail. It writes the messages of one PartitionTail, and ends
// the call exactly once.
//
// Thread: a poller.

#pragma once

#include "quorum/v1/log.pb.h"
#include "service/frontend/read/partition_tail.h"
#include "service/frontend/routing/call_options.h"

namespace quorum::transport {

void ServeTail(ReadParts& shared, const v1::TailRequest& request, const CallOptions& options);

}  // namespace quorum::transport
