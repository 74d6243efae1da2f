// Serves Watch. The call takes a ReadIndex of its partitions, and then follows each with a tail of
// its own. A tail begins at the position of a token, or behind a page from this node's table.
// Otherwise it begins at the earliest offset: reading a snapshot delays the trim, while a long
// listing would not, and could start over forever. WatchPlan makes the messages.
//
// Thread: a poller, and then any.

#pragma once

#include "quorum/v1/key.pb.h"
#include "service/frontend/keys/key_tables.h"
#include "service/frontend/routing/call_options.h"

namespace quorum::transport {

void ServeWatch(KeyTables& tables, const v1::WatchRequest& request, const CallOptions& options);

}  // namespace quorum::transport
