// Converts the registration of a node with the controller, and the controller's answer, to
// quorum.v1 messages and back.
//
// Thread: any.

#pragma once

#include "quorum/v1/error.pb.h"
#include "quorum/v1/observer.pb.h"
#include "service/controller/api/catalog_api.h"
#include "service/shard/api/peer_messages.h"

namespace quorum::transport {

// An unknown code becomes kOutcomeUnknown.
v1::ErrorCode ToErrorCode(controller::ControllerError error);
controller::ControllerError ToControllerError(v1::ErrorCode code);

// The message has no envelope yet, which names the node that registers.
v1::RegisterBrokerRequest EncodeRegistration(const controller::BrokerRegistration& registration);
controller::BrokerRegistration DecodeRegistration(const v1::RegisterBrokerRequest& message,
                                                  const shard::PeerIdentity& from);

void EncodeResult(const controller::ControllerResult& result, v1::RegisterBrokerResponse* message);
controller::ControllerResult DecodeResult(const v1::RegisterBrokerResponse& message);

}  // namespace quorum::transport
