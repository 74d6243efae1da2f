// ServeTailMany serves the gRPC call of a TailMany. Each of its tails is a PartitionTail, as the
// one of a Tail is. The call opens and closes them, checks the right on their topics, lets them
// take turns (tail_turns.h), and writes their messages in the order in which they came.
//
// Thread: a poller.

#pragma once

#include "service/frontend/read/partition_tail.h"
#include "service/rpc/server_call.h"
#include "service/transport/entrance/request_reader.h"

namespace quorum::transport {

void ServeTailMany(ReadParts& shared, ServerCall& call, const RequestReader& reader);

}  // namespace quorum::transport
