// Routing for Lead, the API that assigns a topic's partitions to the members of a group of writers.
// Passes a stream or a DescribeOwners call to the topic's coordinator, which is the leader of its
// partition 0: directly if that is this node, and otherwise by proxying it.
//
// A stream stays with the first coordinator that accepts it. On failover the client must reconnect,
// because only the member knows which partitions it owns, and must report them again.
//
// Thread: any. The requests have passed the checks of lead_requests.h.

#pragma once

#include <memory>

#include "quorum/v1/lead.pb.h"
#include "service/frontend/lead/client_stream.h"
#include "service/frontend/lead/lead_drivers.h"
#include "service/frontend/routing/call_options.h"
#include "service/frontend/routing/client_service.h"

namespace quorum::frontend {

void ConnectMember(const std::shared_ptr<LeadDrivers>& drivers, const v1::LeadRequest::Join& join,
                   const CallOptions& options, const std::shared_ptr<ClientStream>& stream);

void ConnectWatcher(const std::shared_ptr<LeadDrivers>& drivers,
                    const v1::WatchOwnersRequest& request, const CallOptions& options,
                    const std::shared_ptr<ClientStream>& stream);

using OwnersCall = ClientCall<v1::DescribeOwnersRequest, v1::DescribeOwnersResponse>;

// Finishes the call, on any thread.
void AskForOwners(const std::shared_ptr<LeadDrivers>& drivers, const OwnersCall& call);

}  // namespace quorum::frontend
