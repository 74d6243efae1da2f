// Gets the node id of a data directory that was formatted without one (RegisterBroker).
//
// The node asks before it opens its store for writing, because each message and each replica needs
// the id. The controller commits the id under the directory id before it answers. So a crash before
// the id is stored does no harm: the next start asks again, and gets the same id.
//
// Thread: any; blocks.

#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/fatal_error.h"
#include "base/time.h"
#include "storage/api/recovery.h"

namespace quorum::server {

// Asks the nodes of `bootstrap` in turn, and the controller that they name, until one gives the id.
// `pause` is called between two questions, and must wait for the given time.
// Errors: BAD_CONFIG without a bootstrap list; FENCED if the cluster will never take the directory.
FatalOr<NodeId> ObtainNodeId(const std::vector<std::string>& bootstrap,
                             const std::function<void(Duration)>& pause,
                             const storage::NodeIdentity& node);

}  // namespace quorum::server
