// The verb `serve`: runs a node until it is asked to stop.
//
// Thread: main's.

#pragma once

#include "service/server/node/server_config.h"

namespace quorum::server {

// Runs until the process ends. Returns only if the node cannot serve, with the exit code. The first
// SIGTERM, SIGINT or SIGHUP hands over leadership and stops in order. A later SIGTERM or SIGINT
// ends the process at once.
int RunServe(ServeConfig config);

}  // namespace quorum::server
