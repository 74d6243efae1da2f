// Looks up the cluster of a data directory before a verb runs. The rules for new cluster ids and
// flag files are stricter than those of the releases, and must not stop a node that exists.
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

// Changes nothing. It opens the database, so only unusual flags should lead here.
FormattedCluster FindFormattedCluster(const std::string& data_dir);

}  // namespace quorum::server
