// AlterQuorum, AddVoter and RemoveVoter change the assignments of partitions in the catalog. The
// leaders of the partitions then change their voters by themselves (docs/internals/voters.md).
//
// Thread: any. `done` runs exactly once, perhaps before the function returns. Its response is valid
// only if the status is OK.

#pragma once

#include <grpcpp/support/status.h>

#include <functional>

#include "quorum/v1/admin.pb.h"
#include "service/transport/routing/call_options.h"
#include "service/transport/routing/client_parts.h"

namespace quorum::transport {

// Answers when the assignments are committed.
void AlterQuorum(ClientParts& parts, const v1::AlterQuorumRequest& request,
                 const CallOptions& options,
                 std::function<void(const grpc::Status&, v1::AlterQuorumResponse)> done);

// These two answer when the assignments are committed. With `wait`, they answer only when the voter
// sets are committed too.
void AddVoter(ClientParts& parts, const v1::AddVoterRequest& request, const CallOptions& options,
              bool wait, std::function<void(const grpc::Status&, v1::AddVoterResponse)> done);
void RemoveVoter(ClientParts& parts, const v1::RemoveVoterRequest& request,
                 const CallOptions& options, bool wait,
                 std::function<void(const grpc::Status&, v1::RemoveVoterResponse)> done);

}  // namespace quorum::transport
