// The text formats of `quorumctl lag`.
//
// Thread: pure functions.

#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "client/quorumctl/consume/group_lag.h"

namespace quorum::client::quorumctl {

// A table with a row for each partition. Safe for a terminal.
std::string PartitionLagTable(const GroupLag& lag);

// A table with a row for each group and input.
std::string GroupLagTable(const std::vector<GroupLag>& groups);

// Labels for all series of a report, by name.
using ReportLabels = std::map<std::string, std::string>;

// Adds the label NAME=VALUE. Returns what is wrong with it, or "".
std::string AddReportLabel(const std::string& label, ReportLabels* labels);

// Prometheus's text format. `is_complete` is false if groups may be missing.
std::string LagMetrics(const std::vector<GroupLag>& groups, bool is_complete, int64_t now_ms,
                       const ReportLabels& labels);

}  // namespace quorum::client::quorumctl
