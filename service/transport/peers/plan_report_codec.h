// Encodes and decodes the request of NodeService.ReportPlans (proto/quorum/v1/node.proto).
//
// Thread: pure functions.

#pragma once

#include <string>

#include "absl/status/statusor.h"
#include "quorum/v1/node.pb.h"
#include "service/controller/api/catalog_api.h"

namespace quorum::transport {

v1::ReportPlansRequest EncodePlanReport(const std::string& cluster_id,
                                        const controller::PlanReport& report);

// INVALID_ARGUMENT if the message names no valid sender, or has too many entries. The controller
// checks the entries against its catalog.
absl::StatusOr<controller::PlanReport> DecodePlanReport(const v1::ReportPlansRequest& message);

}  // namespace quorum::transport
