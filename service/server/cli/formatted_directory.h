// Checks whether a data directory is formatted, before a subcommand runs. Cluster ids and flag
// files are validated more strictly than in earlier releases, and that must not keep a node that is
// already formatted from starting.
//
// Thread: main's, before any other is started.

#pragma once

#include <string>

namespace quorum::server {

// Changes nothing. It opens the database, so call it only if a flag is suspect.
bool IsFormatted(const std::string& data_dir);

}  // namespace quorum::server
