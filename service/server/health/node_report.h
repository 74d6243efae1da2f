// The response of DescribeNode (proto/quorum/v1/admin.proto). It is made from the same values as
// /metrics, so the two cannot contradict each other.
//
// Thread: any.

#pragma once

#include <map>
#include <string>
#include <vector>

#include "quorum/v1/admin.pb.h"
#include "service/server/health/metrics.h"

namespace quorum::server {

// Leaves the fields for the time, the rack, the keys by topic and the details to the caller.
v1::DescribeNodeResponse NodeReport(const NodeStats& stats);

v1::DescribeNodeResponse::Details NodeDetails(const NodeStats& stats,
                                              const std::map<std::string, std::string>& flags,
                                              const std::vector<std::string>& warnings);

}  // namespace quorum::server
