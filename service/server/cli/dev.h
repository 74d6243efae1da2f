// The verb `dev`: a cluster of one node, for trials and for the tests of other programs
// (docs/clients.md, "A node for your tests").
//
// Thread: main's.

#pragma once

#include "service/server/node/server_config.h"

namespace quorum::server {

// Keeps the directories of `dev` apart from those of real clusters.
inline constexpr char kDevClusterId[] = "quorumd-dev";

// Like RunServe, but formats a blank directory first. An empty `data_dir` means a temporary one,
// and port 0 a free one. An empty `advertised_address` is derived from the listen address.
int RunDev(ServeConfig config);

}  // namespace quorum::server
