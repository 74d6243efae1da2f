// Finds the coordinator of a topic, which is the leader of its partition 0, and gives it a stream
// or a DescribeOwners call: directly on this node, and through a relay or a forwarded call on
// another.
//
// A stream stays with the first coordinator that takes it. After that one's end the client must
// call again, because only a member knows its claims.
//
// Thread: any. The requests have passed the checks of lead_requests.h.

#pragma once

#include <memory>

#include "quorum/v1/lead.pb.h"
#include "service/frontend/lead/client_stream.h"
#include "service/frontend/lead/lead_drivers.h"
#include "service/frontend/routing/call_options.h"
#include "service/frontend/routing/client_service.h"

namespace quorum::transport {

void ConnectMember(const std::shared_ptr<LeadDrivers>& drivers, const v1::LeadRequest::Join& join,
                   const CallOptions& options, const std::shared_ptr<ClientStream>& stream);

void ConnectWatcher(const std::shared_ptr<LeadDrivers>& drivers,
                    const v1::WatchOwnersRequest& request, const CallOptions& options,
                    const std::shared_ptr<ClientStream>& stream);

using OwnersCall = ClientCall<v1::DescribeOwnersRequest, v1::DescribeOwnersResponse>;

// Finishes the call, on any thread.
void AskForOwners(const std::shared_ptr<LeadDrivers>& drivers, const OwnersCall& call);

}  // namespace quorum::transport
