// Reads the cluster id of a data directory before a subcommand runs. Cluster ids and flag files are
// validated more strictly than in earlier releases, and that must not keep a node that is already
// formatted from starting.
//
// Thread: main's, before any other is started.

#pragma once

#include <optional>
#include <string>

namespace quorum::server {

struct FormattedCluster {
  bool formatted = false;
  // Absent if the directory is not formatted, or is in use or damaged.
  std::optional<std::string> id = {};
};

// Changes nothing. It opens the database, so call it only if a flag is suspect.
FormattedCluster FindFormattedCluster(const std::string& data_dir);

}  // namespace quorum::server
