// Encodes and decodes the request of NodeService.ReportPlans (proto/quorum/v1/node.proto).
//
// Thread: pure functions.

#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "quorum/v1/node.pb.h"
#include "service/controller/api/catalog_api.h"

namespace quorum::transport {

v1::ReportPlansRequest EncodeNodeReport(const std::string& cluster_id,
                                        const controller::NodeReport& report);

// Only a message of the old form gives more than one report (old_forms.h). INVALID_ARGUMENT if the
// message names no valid sender, or has too many entries. The controller checks the entries against
// its catalog.
absl::StatusOr<std::vector<controller::NodeReport>> DecodeNodeReports(
    const v1::ReportPlansRequest& message);

}  // namespace quorum::transport
