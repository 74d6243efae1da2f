// A client that has changed the catalog expects its next call to the same node to find the change.
// So the controller tells a node that has forwarded a change the position of its catalog, and that
// node answers the client when its own copy has reached the position.
//
// The position travels in the trailing metadata of the call, so that it needs no field in each kind
// of response.
//
// Thread: any.

#pragma once

#include <functional>

#include "service/frontend/routing/call_options.h"
#include "service/frontend/routing/client_parts.h"

namespace quorum::transport {

// The key of the metadata. The value is CatalogView::Position as a decimal number.
inline constexpr char kCatalogPositionKey[] = "quorum-catalog-position";

// On the controller, after a change and before its call is finished.
void TellCatalogPosition(const ClientParts& parts, const CallOptions& options);

// On the node that has forwarded a change, with the trailers of the answer. Calls `done` when
// this node's catalog shows the change. Waits a second at most, because the copy may lag.
void AwaitShown(ClientParts& parts, const CallOptions& options, const Trailers& trailers,
                std::function<void()> done);

}  // namespace quorum::transport
