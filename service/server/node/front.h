// Front: the part of a node that answers gRPC calls: the listener, our own services, health and
// reflection.
//
// Thread: Start and Shutdown from the owner's; SetHealth and AddStats from any.

#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/fatal_error.h"
#include "base/ids.h"
#include "base/time.h"
#include "service/controller/api/catalog_api.h"
#include "service/frontend/admin/admin_service.h"
#include "service/frontend/keys/commit_service.h"
#include "service/frontend/keys/history_service.h"
#include "service/frontend/keys/key_service.h"
#include "service/frontend/keys/turn_service.h"
#include "service/frontend/lead/bindings.h"
#include "service/frontend/lead/lead_service.h"
#include "service/frontend/log_service.h"
#include "service/frontend/routing/client_parts.h"
#include "service/rpc/call_meter.h"
#include "service/rpc/connection_ages.h"
#include "service/rpc/founding.h"
#include "service/rpc/leader_hints.h"
#include "service/server/health/metrics.h"
#include "service/server/health/stop_notice.h"
#include "service/server/node/kube_keys.h"
#include "service/server/node/large_probes.h"
#include "service/server/node/node_security.h"
#include "service/server/node/server_config.h"
#include "service/shard/api/shard_api.h"
#include "service/transport/authorizer/authorizer.h"
#include "service/transport/listener/error_counts.h"
#include "service/transport/listener/grpc_server.h"
#include "service/transport/listener/health_service.h"
#include "service/transport/listener/reflection_service.h"
#include "service/transport/peers/forward_service.h"
#include "service/transport/peers/margin_report.h"
#include "service/transport/peers/node_service.h"
#include "service/transport/peers/observer_service.h"
#include "service/transport/peers/voter_service.h"
#include "service/transport/runtime/grpc_peers.h"
#include "service/transport/runtime/peer_channels.h"
#include "storage/api/recovery.h"

namespace quorum::server {

class Front {
 public:
  // All of them outlive the front.
  struct Parts {
    const storage::NodeIdentity& node;
    shard::ShardDirectory& shards;
    const controller::CatalogView& catalog;
    controller::ControllerApi& controller;
    LeaderHints& hints;
    transport::PeerChannels& channels;
    Founding& founding;
    transport::VoterMarginBoard& margins;
    StopNotice& stop_notice;
    const Clock& clock;
    // Null without TLS.
    NodeSecurity* security;
    // The values of the node without those that AddStats adds. Any thread calls it.
    std::function<NodeStats()> stats;
  };

  Front(const ServeConfig& config, const Parts& parts);
  // Like Shutdown without a grace period.
  ~Front();
  Front(const Front&) = delete;
  Front& operator=(const Front&) = delete;

  // Starts to answer calls. Returns PORT_IN_USE if an address cannot be bound.
  std::optional<FatalError> Start(const ServeConfig& config);

  // Sets the answer of grpc.health.v1 for a name (node_health.h).
  void SetHealth(const std::string& name, bool serving) { health_service_.Set(name, serving); }

  // Adds the calls, their errors and memory, and the credentials.
  NodeStats AddStats(NodeStats stats) const;
  // Why the node has no signing keys although it should take JWTs. Empty if it has them.
  std::string WhyKeyless() const;
  // Any thread may call these two.
  bool HasKeys(PartitionId partition) const { return key_service_.IsLoaded(partition); }
  bool LoadsKeys(PartitionId partition) const { return key_service_.IsLoading(partition); }

  // Takes no new calls, and ends the streams. Unary calls of clients get up to `grace` to finish.
  // Returns when the last call has been answered, so the shards and the controller must still run.
  void Shutdown(Duration grace);

 private:
  std::vector<Service*> Services();
  FatalOr<std::unique_ptr<transport::GrpcServer>> Listen(
      const transport::GrpcServerOptions& options);
  v1::DescribeNodeResponse Describe(const ServeConfig& config, const NodeStats& stats,
                                    bool with_details) const;

  // The order of the members matters: the services outlive the gRPC server, and the objects that
  // they share outlive the services.
  transport::ErrorCounts errors_;
  transport::GrpcPeers peers_;
  LargeProbes large_probes_;
  frontend::ClientParts client_parts_;
  transport::VoterService voter_service_;
  transport::ObserverService observer_service_;
  transport::NodeService node_service_;
  transport::ForwardService forward_service_;
  frontend::BindingService binding_service_;
  frontend::LogService log_service_;
  frontend::KeyService key_service_;
  frontend::CommitService commit_service_{key_service_};
  frontend::HistoryService history_service_{*log_service_.tables()};
  frontend::TurnService turn_service_{key_service_};
  // Null without TLS.
  const std::unique_ptr<ConnectionAges> ages_;
  frontend::LeadService lead_service_;
  frontend::AdminService admin_service_;
  transport::HealthService health_service_;
  CallMeter calls_;
  transport::ReflectionV1 reflection_v1_;
  transport::ReflectionV1Alpha reflection_v1alpha_;
  // Both are null without TLS.
  const NodeSecurity* const security_;
  const std::shared_ptr<transport::Authorizer> authorizer_;
  // Null without --jwt-kube-api.
  std::unique_ptr<KubeKeys> kube_keys_;
  std::unique_ptr<transport::GrpcServer> server_;
  // Null without TLS.
  std::unique_ptr<transport::GrpcServer> peer_server_;
};

}  // namespace quorum::server
