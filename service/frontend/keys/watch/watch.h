// Serves Watch. The call takes a ReadIndex of its partitions, and writes what its WatchSources
// fetch. It ends a client that has stopped reading if others need the memory.
//
// Thread: a poller, and then any.

#pragma once

#include "quorum/v1/key.pb.h"
#include "service/frontend/keys/table/key_tables.h"
#include "service/frontend/keys/watch/watchers.h"
#include "service/frontend/routing/call_options.h"

namespace quorum::frontend {

void ServeWatch(KeyTables& tables, Watchers& watchers, const v1::WatchRequest& request,
                const CallOptions& options);

}  // namespace quorum::frontend
