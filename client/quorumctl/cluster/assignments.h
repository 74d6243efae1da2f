// Only a leader describes its quorum, so the catalog must name the replicas of the other
// partitions.
//
// Thread: any.

#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "client/admin.h"
#include "client/error.h"
#include "client/quorumctl/cluster/status_rows.h"

namespace quorum::client::quorumctl {

// Sets `target_replicas` in the rows without a leader. That takes one call for each of their
// topics. The rows of the topics after the first `topics_max` stay as they are.
std::optional<Error> AddAssignments(const Admin& admin, const CallOptions& call, size_t topics_max,
                                    std::vector<StatusRow>* rows);

}  // namespace quorum::client::quorumctl
