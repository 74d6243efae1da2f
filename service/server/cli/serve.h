// The verb `serve`: runs a node until it is asked to stop.
//
// Thread: main's.

#pragma once

#include "service/server/node/server_config.h"

namespace quorum::server {

// Sets up signals, log and limits for a node, and draws the seed if there is none. Call it before
// any other thread is started.
void PrepareToServe(ServeConfig* config);

// Runs until the process ends. Returns only if the node cannot serve, with the exit code. The first
// SIGTERM, SIGINT or SIGHUP hands over leadership and stops in order. A later SIGTERM or SIGINT
// ends the process at once.
int RunServe(ServeConfig config);

// The verb `idle`: keeps a container alive until a signal to stop comes, and opens nothing.
int RunIdle();

}  // namespace quorum::server
