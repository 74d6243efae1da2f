// FindShortHistories: finds the topics whose history is shorter than history.ms because their logs
// have reached history.bytes. The rule is that of the metric quorum_history_shortfall_seconds.
//
// Thread: any; it blocks.

#pragma once

#include <cstdint>
#include <vector>

#include "client/admin.h"
#include "client/client_options.h"
#include "client/partition_name.h"
#include "client/quorumctl/cluster/status_rows.h"

namespace quorum::client::quorumctl {

struct ShortHistory {
  // Of one topic; at least one.
  std::vector<PartitionName> partitions;
  // The shortest of their histories, and the reach that the settings ask for.
  int64_t reach_ms = 0;
  int64_t wanted_ms = 0;
  bool has_leases = false;
};

// Leaves out the topics for which a call fails, because other checks report the cause.
std::vector<ShortHistory> FindShortHistories(const Admin& admin, const std::vector<StatusRow>& rows,
                                             const CallOptions& call);

}  // namespace quorum::client::quorumctl
