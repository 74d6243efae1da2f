// The errors with which this node refuses a whole request of another node.
//
// Thread: any.

#pragma once

#include <grpcpp/support/status.h>

#include "absl/status/status.h"
#include "service/shard/api/peer_messages.h"
#include "service/transport/common/call_error.h"
#include "service/transport/common/receiver.h"

namespace quorum::transport {

// The refusal of a node whose cluster has the same id, but was founded by other voters.
CallError OtherFounding(const Receiver& receiver);

// The refusal of a request that could not be decoded. `status` is the error of the codec.
grpc::Status RefusalOf(const absl::Status& status, const Receiver& receiver);
// The refusal of a request whose envelope the shard does not accept.
grpc::Status RefusalOf(shard::EnvelopeError error, const Receiver& receiver);

}  // namespace quorum::transport
