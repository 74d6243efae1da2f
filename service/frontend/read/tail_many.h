// ServeTailMany serves the gRPC call of a TailMany. Each of its tails is a PartitionTail, as the
// one of a Tail is. The call opens and closes them, checks the right on their topics, lets them
// take turns (tail_turns.h), and writes their messages in the order in which they came.
//
// Thread: a poller.

#pragma once

#include "service/frontend/read/tail_feeds.h"
#include "service/frontend/routing/client_parts.h"
#include "service/rpc/server_call.h"
#include "service/transport/entrance/request_reader.h"

namespace quorum::transport {

// `parts` and `feeds` must outlive the server.
void ServeTailMany(ClientParts& parts, TailFeeds& feeds, ServerCall& call,
                   const RequestReader& reader);

}  // namespace quorum::transport
