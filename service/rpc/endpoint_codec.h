// Writes an address from the catalog into a message to a client or to another node.
//
// Thread: any.

#pragma once

#include "quorum/v1/common.pb.h"
#include "service/controller/api/catalog_api.h"

namespace quorum {

inline void EncodeEndpoint(const controller::NodeEndpoint& endpoint, v1::Endpoint* message) {
  message->set_listener(endpoint.listener);
  message->set_address(endpoint.address);
}

}  // namespace quorum
