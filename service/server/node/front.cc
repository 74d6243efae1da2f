#include "service/server/node/front.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/util/time_util.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/str_replace.h"
#include "base/access/jwt.h"
#include "base/access/key_set.h"
#include "service/frontend/write/init_producer.h"
#include "service/rpc/call_error.h"
#include "service/rpc/dispatch/methods.h"
#include "service/rpc/receiver.h"
#include "service/server/health/key_report.h"
#include "service/server/health/metrics.h"
#include "service/server/health/node_health.h"
#include "service/server/health/node_report.h"
#include "service/server/process/exit.h"
#include "service/server/process/last_warnings.h"
#include "service/server/process/limits.h"
#include "service/server/process/log_output.h"
#include "service/server/process/loop_thread.h"
#include "service/transport/runtime/poller_scheduler.h"
#include "storage/directory/worker_thread.h"

namespace quorum::server {
namespace {

constexpr int kReportedKeyTopicsMax = 1000;
// An idle stream may not notice a stop, so it is cancelled after this part of the grace period.
constexpr Duration kStreamGrace = std::chrono::seconds(1);
// Waiting calls give up this long before they are cancelled, so that their clients learn whether
// anything was written.
constexpr Duration kGiveUpTime = std::chrono::milliseconds(250);
constexpr Duration kGracePoll = std::chrono::milliseconds(20);

// Fetches are left out, because they wait for records that this node no longer gets.
bool HasOpenUnaryCall(const std::vector<MethodReading>& calls) {
  return std::any_of(calls.begin(), calls.end(), [](const MethodReading& row) {
    if (row.open == 0 || absl::StartsWith(row.method, "quorum.v1.ObserverService/")) return false;
    const auto* method = google::protobuf::DescriptorPool::generated_pool()->FindMethodByName(
        absl::StrReplaceAll(row.method, {{"/", "."}}));
    return method != nullptr && !method->client_streaming() && !method->server_streaming();
  });
}

Receiver ReceiverOf(const Front::Parts& parts) {
  return Receiver{parts.node.cluster_id, parts.node.key(), parts.node.lanes, &parts.founding};
}

std::unique_ptr<ConnectionAges> AgesOf(const Front::Parts& parts) {
  if (parts.security == nullptr) return nullptr;
  return std::make_unique<ConnectionAges>(parts.clock, parts.security->config().connection_age);
}

StopNotice::Stage StageOf(v1::SetStopNoticeRequest::Stage stage) {
  if (stage == v1::SetStopNoticeRequest::STAGE_BEGUN) return StopNotice::Stage::kBegun;
  const bool wanted = stage == v1::SetStopNoticeRequest::STAGE_WANTED;
  return wanted ? StopNotice::Stage::kWanted : StopNotice::Stage::kNone;
}

std::vector<std::string> MethodPaths() {
  std::vector<std::string> paths;
  for (const Method& method : AllMethods()) paths.emplace_back(method.path);
  return paths;
}

// Connects the authorizer to the node's metadata, keys, certificates and log. Returns null without
// TLS. May block on the JWKS file.
std::shared_ptr<transport::Authorizer> MakeAuthorizer(const Front::Parts& parts) {
  NodeSecurity* const security = parts.security;
  if (security == nullptr) return nullptr;
  const SecurityConfig& config = security->config();
  auto authorizer = std::make_shared<transport::Authorizer>(
      transport::AuthorizerParts{config, parts.node.node, parts.catalog.Access(), parts.clock,
                                 [security] { return security->Validities(); }, LogAuditLine});
  if (config.jwt_keys_file.empty()) return authorizer;
  const access::JwtClaims claims{config.jwt_issuers, config.jwt_audience};
  // A node whose file is faulty from the start refuses each JWT for its key.
  authorizer->state().SetJwts(
      std::make_shared<const access::JwtVerifier>(access::KeySet(), claims));
  security->WatchJwtKeys([weak = std::weak_ptr(authorizer), claims,
                          &config](const std::string& text) {
    absl::StatusOr<access::KeySet> keys = ParseKeysAndWarn(config.jwt_keys_file, text);
    if (!keys.ok()) return keys.status();
    if (const std::shared_ptr<transport::Authorizer> open = weak.lock()) {
      open->state().SetJwts(std::make_shared<const access::JwtVerifier>(*std::move(keys), claims));
    }
    return absl::OkStatus();
  });
  return authorizer;
}

void AddCounts(const transport::Authorizer& authorizer, CredentialStats* stats) {
  const transport::AuthorizerState& state = authorizer.state();
  for (size_t i = 0; i < state.decisions.size(); ++i) {
    stats->decisions[Name(static_cast<transport::Decision>(i))] = state.decisions.at(i).load();
  }
  stats->refusals = state.refused_credentials.Reasons(state.clock.Now());
  stats->plaintext_calls = {{"node", state.plaintext_of_nodes.load()},
                            {"client", state.plaintext_of_clients.load()}};
}

// Names up to `count` tenants of each partition.
void ReportTenants(const frontend::KeyService& keys, size_t count, v1::TopicKeyUsage* usage) {
  for (v1::TopicKeyUsage::Partition& partition : *usage->mutable_partitions()) {
    const auto largest = keys.LargestTenants({TopicId(usage->topic_id()), partition.partition()});
    for (size_t i = 0; i < std::min(count, largest.size()); ++i) {
      v1::TopicKeyUsage::Tenant* tenant = partition.add_largest_tenants();
      tenant->set_name(largest[i].name);
      tenant->set_key_count(largest[i].keys);
      tenant->set_size_bytes(largest[i].bytes);
    }
  }
}

}  // namespace

Front::Front(const ServeConfig& config, const Parts& parts)
    : peers_(parts.channels, &parts.founding,
             [&catalog = parts.catalog] { return catalog.FormatLevel(); }),
      large_probes_(parts.clock, parts.channels.addresses()),
      client_parts_{ReceiverOf(parts),
                    parts.shards,
                    parts.catalog,
                    parts.controller,
                    parts.hints,
                    parts.channels.addresses(),
                    parts.channels.liveness(),
                    peers_,
                    parts.clock,
                    transport::PollerScheduler(),
                    config.limits},
      voter_service_(ReceiverOf(parts), parts.shards, parts.channels.addresses(),
                     config.limits.memory_max),
      observer_service_(ReceiverOf(parts), parts.node.incarnation,
                        {parts.shards, parts.catalog, parts.controller, parts.hints, parts.clock,
                         parts.channels.addresses()},
                        config.limits.memory_max),
      node_service_(parts.node.cluster_id, parts.node.node, parts.margins, parts.controller),
      binding_service_(client_parts_),
      log_service_(client_parts_, config.shards),
      key_service_(log_service_.tables()),
      ages_(AgesOf(parts)),
      lead_service_(client_parts_, ages_.get()),
      admin_service_(client_parts_),
      health_service_(NodeHealth::Names()),
      calls_(parts.clock, MethodPaths()),
      reflection_v1_(ServiceNames()),
      reflection_v1alpha_(ServiceNames()),
      security_(parts.security),
      authorizer_(MakeAuthorizer(parts)) {
  admin_service_.AddDescribeNode(
      [this, config, stats = parts.stats](const frontend::AdminService::NodeCall& call) {
        *call.response = Describe(config, AddStats(stats()), call.request.with_details());
        if (!call.request.with_large_probes()) return call.Finish(grpc::Status::OK);
        large_probes_.Run(call.response, [call] { call.Finish(grpc::Status::OK); });
      });
  admin_service_.SetKeyReport([this](v1::TopicKeyUsage* usage) {
    const KeyStats keys = key_service_.stats();
    for (const TopicKeyStats& topic : keys.topics) {
      if (topic.id != TopicId(usage->topic_id())) continue;
      ReportTopicKeys(topic, client_parts_.self.self, client_parts_.hints, usage);
      ReportTenants(key_service_, /*count=*/SIZE_MAX, usage);
    }
  });
  admin_service_.AddSetStopNotice(
      [&notice = parts.stop_notice](auto stage) { notice.Set(StageOf(stage)); });
  if (authorizer_ == nullptr) return;
  if (config.kube_keys.has_value()) {
    kube_keys_ =
        std::make_unique<KubeKeys>(*config.kube_keys, config.data_dir, authorizer_->state());
  }
  for (Service* service : Services()) authorizer_->Guard(*service);
}

std::vector<Service*> Front::Services() {
  return {&voter_service_,   &observer_service_, &node_service_,      &binding_service_,
          &log_service_,     &key_service_,      &commit_service_,    &history_service_,
          &turn_service_,    &lead_service_,     &admin_service_,     &health_service_,
          &forward_service_, &reflection_v1_,    &reflection_v1alpha_};
}

FatalOr<std::unique_ptr<transport::GrpcServer>> Front::Listen(
    const transport::GrpcServerOptions& options) {
  auto started = transport::GrpcServer::Start(options, Services());
  if (!started.ok()) return ConfigError(kPortInUse, std::string(started.status().message()));
  return *std::move(started);
}

NodeStats Front::AddStats(NodeStats stats) const {
  stats.errors = errors_.Counts();
  for (size_t i = 0; i < kThrottleCauses; ++i) {
    stats.throttled[i] = ThrottledCount(static_cast<ThrottleCause>(i));
  }
  stats.calls = calls_.Read();
  stats.lead = lead_service_.stats();
  stats.keys = key_service_.stats();
  stats.many_tails = client_parts_.many_tails.load();
  const MemoryBudget& memory = client_parts_.memory;
  for (size_t i = 0; i < kMemoryUses; ++i) {
    const auto use = static_cast<MemoryUse>(i);
    stats.memory.push_back({Name(use), memory.Held(use), memory.ShareOf(use)});
  }
  if (authorizer_ == nullptr) return stats;
  CredentialStats& credentials = stats.credentials.emplace(security_->Stats());
  AddCounts(*authorizer_, &credentials);
  std::string fault = kube_keys_ == nullptr ? "" : kube_keys_->fault();
  if (!fault.empty()) credentials.faults.push_back(std::move(fault));
  return stats;
}

std::string Front::WhyKeyless() const {
  if (kube_keys_ != nullptr) return kube_keys_->WhyKeyless();
  if (security_ == nullptr || !security_->lacks_jwt_keys()) return "";
  return "this node refuses all JWTs, because it cannot use --jwt-keys-file; see the log";
}

v1::DescribeNodeResponse Front::Describe(const ServeConfig& config, const NodeStats& stats,
                                         bool with_details) const {
  v1::DescribeNodeResponse report = NodeReport(stats);
  report.set_rack(config.controller.rack);
  for (const TopicKeyStats* topic : RankKeyTopics(stats.keys)) {
    if (report.key_tables().topics_size() == kReportedKeyTopicsMax) break;
    v1::TopicKeyUsage* usage = report.mutable_key_tables()->add_topics();
    ReportTopicKeys(*topic, stats.self, client_parts_.hints, usage);
    ReportTenants(key_service_, /*count=*/1, usage);
  }
  if (with_details) {
    *report.mutable_details() = NodeDetails(stats, config.flags, LastWarnings::OfProcess().Read());
  }
  *report.mutable_time() =
      google::protobuf::util::TimeUtil::MillisecondsToTimestamp(client_parts_.clock.WallTimeMs());
  return report;
}

std::optional<FatalError> Front::Start(const ServeConfig& config) {
  transport::GrpcServerOptions options;
  options.address = config.listen_address;
  options.errors = &errors_;
  options.calls = &calls_;
  options.memory_max = transport::GrpcMemoryMax(config.limits.memory_max, MemoryLimit());
  options.grow_windows = config.grow_windows;
  if (security_ != nullptr) {
    transport::GrpcServerOptions peer = options;
    peer.address = security_->config().peer_listen_address;
    peer.secured.emplace(
        transport::SecuredPort{Port::kPeer, security_->config(), security_->peer_port()});
    ASSIGN_OR_RETURN(peer_server_, Listen(peer));
    options.ages = ages_.get();
    options.secured.emplace(
        transport::SecuredPort{Port::kClient, security_->config(), security_->client_port()});
  }
  ASSIGN_OR_RETURN(server_, Listen(options));
  frontend::StockProducerIds(client_parts_);
  key_service_.Start();
  return std::nullopt;
}

Front::~Front() { Shutdown(Duration::zero()); }

void Front::Shutdown(Duration grace) {
  if (server_ == nullptr) return;
  client_parts_.in_grace = grace > kGiveUpTime;
  client_parts_.shutting_down = true;
  large_probes_.Shutdown();
  const Clock& clock = client_parts_.clock;
  const MonoTime began = clock.Now();
  std::atomic<bool> over{false};
  const auto extend = [&over] { return !over.load(); };
  Waker answered;
  {
    // A call may wait for the answer of another node. It ends when that node answers or the grace
    // period is over.
    const storage::WorkerThread cancel("front-stop", [&] {
      for (MonoTime now = began; now < began + grace; now = clock.Now()) {
        if (now >= began + grace - kGiveUpTime) client_parts_.in_grace = false;
        if (now >= began + kStreamGrace && !HasOpenUnaryCall(calls_.Read())) break;
        if (answered.WaitUntil(now + kGracePoll, clock)) break;
      }
      client_parts_.in_grace = false;
      over = true;
      peers_.Shutdown();
    });
    {
      // Both ports share the grace period.
      std::optional<storage::WorkerThread> peer_stop;
      if (peer_server_ != nullptr) {
        peer_stop.emplace("peer-port-stop",
                          [&] { peer_server_->Shutdown(Duration::zero(), extend); });
      }
      server_->Shutdown(Duration::zero(), extend);
    }
    answered.Wake();
  }
  server_.reset();
  peer_server_.reset();
  lead_service_.Stop();
}

}  // namespace quorum::server
