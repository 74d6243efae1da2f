// AwaitCatalog delays a call until this node knows all topics. For about half a second after its
// start, a node has not read the catalog to the end. If it answered "there is no such topic" then,
// the client would take an existing topic for deleted.
//
// Only names that are not known yet wait. Calls about known topics go on at once, because otherwise
// a catalog without a quorum would stop all reads.
//
// Thread: any.

#pragma once

#include <functional>

#include "service/transport/routing/call_options.h"
#include "service/transport/routing/client_parts.h"

namespace quorum::transport {

// Calls `run` when `known` returns true, when the whole catalog has been read, or when the call has
// no time left. `run` may be called before this returns. A call that another node has forwarded
// does not wait, because that node can ask other nodes meanwhile.
void AwaitCatalog(ClientParts& parts, const CallOptions& options, std::function<bool()> known,
                  std::function<void()> run);

}  // namespace quorum::transport
