// The text formats of `quorumctl lag`.
//
// Thread: pure functions.

#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "client/quorumctl/consume/group_lag.h"

namespace quorum::client::quorumctl {

// A table with a row for each partition. Safe for a terminal.
std::string PartitionLagTable(const GroupLag& lag);

// A table with a row for each group and input.
std::string GroupLagTable(const std::vector<GroupLag>& groups);

// Prometheus's text format. `is_complete` is false if groups may be missing.
std::string LagMetrics(const std::vector<GroupLag>& groups, bool is_complete, int64_t now_ms);

}  // namespace quorum::client::quorumctl
