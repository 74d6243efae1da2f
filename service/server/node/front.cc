#include "service/server/node/front.h"

#include <google/protobuf/util/time_util.h>

#include <utility>
#include <vector>

#include "service/frontend/admin/admin_service.h"
#include "service/frontend/lead/bindings.h"
#include "service/frontend/lead/lead_service.h"
#include "service/frontend/log_service.h"
#include "service/frontend/routing/client_parts.h"
#include "service/rpc/connection_ages.h"
#include "service/rpc/receiver.h"
#include "service/server/health/node_health.h"
#include "service/server/health/node_report.h"
#include "service/server/node/kube_keys.h"
#include "service/server/node/node_gate.h"
#include "service/server/process/exit.h"
#include "service/server/process/last_warnings.h"
#include "service/server/process/limits.h"
#include "service/server/process/loop_thread.h"
#include "service/transport/entrance/methods.h"
#include "service/transport/listener/error_counts.h"
#include "service/transport/listener/grpc_server.h"
#include "service/transport/listener/health_service.h"
#include "service/transport/listener/reflection_service.h"
#include "service/transport/peers/node_service.h"
#include "service/transport/peers/observer_service.h"
#include "service/transport/peers/voter_service.h"
#include "service/transport/runtime/call_meter.h"
#include "service/transport/runtime/grpc_peers.h"
#include "service/transport/runtime/poller_scheduler.h"
#include "storage/directory/worker_thread.h"

namespace quorum::server {
namespace {

transport::Receiver ReceiverOf(const Front::Parts& parts) {
  return transport::Receiver{parts.node.cluster_id, parts.node.key(), parts.node.lanes,
                             &parts.founding};
}

std::unique_ptr<transport::ConnectionAges> AgesOf(const Front::Parts& parts) {
  if (parts.security == nullptr) return nullptr;
  return std::make_unique<transport::ConnectionAges>(parts.clock,
                                                     parts.security->config().connection_age);
}

StopNotice::Stage StageOf(v1::SetStopNoticeRequest::Stage stage) {
  if (stage == v1::SetStopNoticeRequest::STAGE_BEGUN) return StopNotice::Stage::kBegun;
  const bool wanted = stage == v1::SetStopNoticeRequest::STAGE_WANTED;
  return wanted ? StopNotice::Stage::kWanted : StopNotice::Stage::kNone;
}

std::vector<std::string> MethodPaths() {
  std::vector<std::string> paths;
  for (const transport::Method& method : transport::AllMethods()) paths.emplace_back(method.path);
  return paths;
}

}  // namespace

// The order of the members matters: the services outlive the gRPC server, and the objects that they
// share outlive the services.
struct Front::Impl {
  Impl(const ServeConfig& config, const Parts& parts)
      : peers(parts.channels, &parts.founding),
        client_parts{ReceiverOf(parts),
                     parts.shards,
                     parts.catalog,
                     parts.controller,
                     parts.hints,
                     parts.channels.addresses(),
                     peers,
                     parts.clock,
                     transport::PollerScheduler(),
                     config.limits},
        voter_service(ReceiverOf(parts), parts.shards, parts.channels.addresses(),
                      config.limits.memory_max),
        observer_service(ReceiverOf(parts), parts.node.incarnation,
                         {parts.shards, parts.catalog, parts.controller, parts.hints, parts.clock,
                          parts.channels.addresses()},
                         config.limits.memory_max),
        node_service(parts.node.cluster_id, parts.node.node, parts.margins, parts.controller),
        binding_service(client_parts),
        log_service(client_parts, config.shards),
        ages(AgesOf(parts)),
        lead_service(client_parts, ages.get()),
        admin_service(client_parts),
        health_service(NodeHealth::Names()),
        reflection_v1(transport::ServiceNames()),
        reflection_v1alpha(transport::ServiceNames()),
        security(parts.security),
        gate(MakeGate(parts)) {
    admin_service.AddDescribeNode([this, config, stats = parts.stats](bool with_details) {
      return Describe(config, stats(), with_details);
    });
    admin_service.AddSetStopNotice(
        [&notice = parts.stop_notice](auto stage) { notice.Set(StageOf(stage)); });
    if (gate == nullptr) return;
    if (config.kube_keys.has_value()) {
      kube_keys = std::make_unique<KubeKeys>(*config.kube_keys, gate->state());
    }
    for (transport::Service* service : Services()) gate->Guard(*service);
  }

  std::vector<transport::Service*> Services() {
    return {&voter_service, &observer_service,  &node_service,  &binding_service,
            &log_service,   &lead_service,      &admin_service, &health_service,
            &reflection_v1, &reflection_v1alpha};
  }

  std::optional<FatalError> Listen(const transport::GrpcServerOptions& options,
                                   std::unique_ptr<transport::GrpcServer>* listening) {
    auto started = transport::GrpcServer::Start(options, Services());
    if (!started.ok()) return ConfigError(kPortInUse, std::string(started.status().message()));
    *listening = *std::move(started);
    return std::nullopt;
  }

  void AddStats(NodeStats* stats) const {
    stats->errors = errors.Counts();
    stats->calls = calls.Read();
    stats->lead = lead_service.stats();
    stats->many_tails = client_parts.many_tails.load();
    const transport::MemoryBudget& memory = client_parts.memory;
    for (size_t i = 0; i < transport::kMemoryUses; ++i) {
      const auto use = static_cast<transport::MemoryUse>(i);
      stats->memory.push_back({transport::Name(use), memory.Held(use), memory.ShareOf(use)});
    }
    if (gate == nullptr) return;
    CredentialStats& credentials = stats->credentials.emplace(security->Stats());
    AddCounts(*gate, &credentials);
    std::string fault = kube_keys == nullptr ? "" : kube_keys->fault();
    if (!fault.empty()) credentials.faults.push_back(std::move(fault));
  }

  v1::DescribeNodeResponse Describe(const ServeConfig& config, NodeStats stats,
                                    bool with_details) const {
    AddStats(&stats);
    v1::DescribeNodeResponse report = NodeReport(stats);
    report.set_rack(config.controller.rack);
    if (with_details) {
      *report.mutable_details() =
          NodeDetails(stats, config.flags, LastWarnings::OfProcess().Read());
    }
    *report.mutable_time() =
        google::protobuf::util::TimeUtil::MillisecondsToTimestamp(client_parts.clock.WallTimeMs());
    return report;
  }

  transport::ErrorCounts errors;
  transport::GrpcPeers peers;
  transport::ClientParts client_parts;
  transport::VoterService voter_service;
  transport::ObserverService observer_service;
  transport::NodeService node_service;
  transport::BindingService binding_service;
  transport::LogService log_service;
  // Null without TLS.
  const std::unique_ptr<transport::ConnectionAges> ages;
  transport::LeadService lead_service;
  transport::AdminService admin_service;
  transport::HealthService health_service;
  transport::CallMeter calls{client_parts.clock, MethodPaths()};
  transport::ReflectionV1 reflection_v1;
  transport::ReflectionV1Alpha reflection_v1alpha;
  // Both are null without TLS.
  const NodeSecurity* const security;
  const std::shared_ptr<transport::Gate> gate;
  // Null without --jwt-kube-api.
  std::unique_ptr<KubeKeys> kube_keys;
  std::unique_ptr<transport::GrpcServer> server;
  // Null without TLS.
  std::unique_ptr<transport::GrpcServer> peer_server;
};

std::optional<FatalError> Front::Start(const ServeConfig& config, const Parts& parts,
                                       std::unique_ptr<Front>* front) {
  auto impl = std::make_unique<Impl>(config, parts);
  transport::GrpcServerOptions options;
  options.address = config.listen_address;
  options.errors = &impl->errors;
  options.calls = &impl->calls;
  options.memory_max = transport::GrpcMemoryMax(config.limits.memory_max, MemoryLimit());
  options.grow_windows = config.grow_windows;
  if (const NodeSecurity* security = parts.security) {
    transport::GrpcServerOptions peer = options;
    peer.address = security->config().peer_listen_address;
    peer.secured.emplace(
        transport::SecuredPort{transport::Port::kPeer, security->config(), security->peer_port()});
    if (auto error = impl->Listen(peer, &impl->peer_server)) return error;
    options.ages = impl->ages.get();
    options.secured.emplace(transport::SecuredPort{transport::Port::kClient, security->config(),
                                                   security->client_port()});
  }
  if (auto error = impl->Listen(options, &impl->server)) return error;
  front->reset(new Front(std::move(impl)));
  return std::nullopt;
}

Front::Front(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

Front::~Front() { Shutdown(Duration::zero()); }

void Front::SetHealth(const std::string& name, bool serving) {
  impl_->health_service.Set(name, serving);
}

NodeStats Front::AddStats(NodeStats stats) const {
  impl_->AddStats(&stats);
  return stats;
}

void Front::Drain() { impl_->client_parts.shutting_down = true; }

void Front::Shutdown(Duration grace) {
  if (impl_->server == nullptr) return;
  const Clock& clock = impl_->client_parts.clock;
  Waker answered;
  {
    // A call may wait for the answer of another node. It ends when that node answers or the grace
    // period is over.
    const storage::WorkerThread cancel("front-stop", [&] {
      answered.WaitUntil(clock.Now() + grace, clock);
      impl_->peers.Shutdown();
    });
    {
      // Both ports share the grace period.
      std::optional<storage::WorkerThread> peers;
      if (impl_->peer_server != nullptr) {
        peers.emplace("peer-port-stop", [&] { impl_->peer_server->Shutdown(grace); });
      }
      impl_->server->Shutdown(grace);
    }
    answered.Wake();
  }
  impl_->server.reset();
  impl_->peer_server.reset();
  impl_->lead_service.Stop();
}

}  // namespace quorum::server
