// Serves the gRPC call of LogService.Consume (docs/internals/consume.md):
//
//   ConsumeStream --> Consumer --> GroupMember        --> Lead
//                              --> PartitionConsumer  --> RecordFeed      --> Tail
//                              |                      --> StoredPosition  --> Get, Txn, ListOffsets
//                              --> UntilEnd           --> ListOffsets, DescribeOwners
//
// The calls on the right are inner calls (inner_calls.h), which the node makes as the client.
//
// Thread: the call's poller.

#pragma once

#include "service/frontend/routing/client_parts.h"
#include "service/rpc/dispatch/request_reader.h"
#include "service/rpc/server_call.h"

namespace quorum::frontend {

void ServeConsume(ClientParts& parts, ServerCall& call, const RequestReader& reader);

}  // namespace quorum::frontend
