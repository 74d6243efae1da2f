// LeadService (proto/quorum/v1/lead.proto) assigns each partition of a topic to one member of a
// group of writers, much like a Kafka group coordinator. The path of a member's stream:
//
//   ClientStream --> LeadDriver --> lead::Coordinator      on the leader of partition 0
//   ClientStream --> a relay    --> the stream above       on every other node
//
// coordinator_search.h chooses between the two. All of them live on one LeadThread.
//
// Thread: handlers run on pollers; Stop on the owner's; stats on any.

#pragma once

#include <atomic>
#include <cstddef>
#include <memory>

#include "quorum/v1/lead.pb.h"
#include "service/frontend/lead/client_stream.h"
#include "service/frontend/lead/lead_drivers.h"
#include "service/frontend/routing/client_parts.h"
#include "service/frontend/routing/client_service.h"
#include "service/rpc/connection_ages.h"
#include "service/rpc/lead_stats.h"

namespace quorum::frontend {

class LeadService final : public ClientService {
 public:
  // `ages` is null on a node without TLS. Both must outlive the gRPC server.
  LeadService(ClientParts& parts, const ConnectionAges* ages, LeadObserver observer = nullptr);
  // Calls Stop.
  ~LeadService() override;

  // Ends the coordinators. The gRPC server must have ended, and the calls to other nodes too.
  void Stop();

  // The gauges of the groups are up to 50 ms old.
  LeadStats stats() const;

 private:
  void ServeLead(ServerCall& call, const RequestReader& reader);
  void ServeWatchOwners(const v1::WatchOwnersRequest& request, const CallOptions& options);
  void ServeDescribeOwners(
      const ServedCall<v1::DescribeOwnersRequest, v1::DescribeOwnersResponse>& call);
  // Returns null, and ends the call, if the node has `limit` streams already.
  std::shared_ptr<ClientStream> Open(ServerCall& call, size_t limit);

  const ConnectionAges* const ages_;
  const size_t streams_max_;
  const std::shared_ptr<LeadDrivers> drivers_;
  std::atomic<size_t> streams_{0};
};

}  // namespace quorum::frontend
