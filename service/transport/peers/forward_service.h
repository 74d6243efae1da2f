// ForwardService serves NodeService.Forward. It gives each call on the stream to the server as a
// ServerCall of its own, which meets the same backlog, authorizer, quotas, memory budget and meters
// as a unary call. The call has the origin and the headers of its stream, but its own principal.
//
// Guarantees:
//   1. A stream ends only after all of its calls have. If it is cancelled, so are they.
//   2. Its own status has no details, so the sender never takes it for a refusal of a call.
//
// Thread: as Service.

#pragma once

#include "service/rpc/dispatch/service.h"

namespace quorum::transport {

class ForwardService : public Service {
 public:
  ForwardService();
};

}  // namespace quorum::transport
