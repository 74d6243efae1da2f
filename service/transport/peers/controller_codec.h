// Converts the requests of a node to the controller (RegisterBroker and ReportPlans), and the
// controller's answer, to quorum.v1 messages and back.
//
// Thread: any.

#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "quorum/v1/error.pb.h"
#include "quorum/v1/node.pb.h"
#include "quorum/v1/observer.pb.h"
#include "service/controller/api/catalog_api.h"
#include "service/rpc/receiver.h"

namespace quorum::transport {

// An unknown code becomes kOutcomeUnknown.
v1::ErrorCode ToErrorCode(controller::ControllerError error);
controller::ControllerError ToControllerError(v1::ErrorCode code);

// The envelope of the message has only its sender, if the request has one.
v1::RegisterBrokerRequest EncodeNodeRequest(const controller::NodeRequest& request);
// Fails as DecodeEnvelope does. The controller checks the other fields. The result has no deadline.
absl::StatusOr<controller::NodeRequest> DecodeNodeRequest(const v1::RegisterBrokerRequest& message,
                                                          const Receiver& receiver);

void EncodeResult(const controller::ControllerResult& result, v1::RegisterBrokerResponse* message);
controller::ControllerResult DecodeResult(const v1::RegisterBrokerResponse& message);

v1::ReportPlansRequest EncodeNodeReport(const std::string& cluster_id,
                                        const controller::NodeReport& report);

// INVALID_ARGUMENT if the message has no subject or no valid sender, or has too many entries. The
// controller checks the entries against its catalog.
absl::StatusOr<controller::NodeReport> DecodeNodeReport(const v1::ReportPlansRequest& message);

}  // namespace quorum::transport
