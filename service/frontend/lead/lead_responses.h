// Encodes the outputs of a group coordinator (service/lead), and its current partition assignment,
// as the responses and errors of LeadService.
//
// Thread: any.

#pragma once

#include <grpcpp/support/status.h>

#include <cstdint>
#include <string>

#include "base/ids.h"
#include "quorum/v1/lead.pb.h"
#include "service/lead/effects.h"
#include "service/lead/owners.h"

namespace quorum::frontend {

// The topic of a coordinator. Only its partition count can change.
struct CoordinatedTopic {
  std::string name;
  TopicId id;
  uint32_t partition_count = 0;
};

v1::LeadResponse EncodeLeadResponse(const lead::Message& message, const CoordinatedTopic& topic);
v1::Owners EncodeOwners(const lead::Owners& owners, const CoordinatedTopic& topic,
                        NodeId coordinator);

// The status that ends the stream of `member`.
grpc::Status StatusOfEnd(lead::EndStream::Reason reason, const std::string& member,
                         const CoordinatedTopic& topic);

}  // namespace quorum::frontend
