#include "client/quorumctl/cluster/probes.h"

#include <grpcpp/channel.h>
#include <grpcpp/client_context.h>
#include <grpcpp/support/channel_arguments.h>
#include <httplib.h>

#include <chrono>
#include <future>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "base/check.h"
#include "client/cpp/calls/cluster_identity.h"
#include "client/cpp/calls/grpc_time.h"
#include "client/quorumctl/cli/node_views.h"
#include "grpc/health/v1/health.grpc.pb.h"
#include "quorum/v1/admin.grpc.pb.h"

namespace quorum::client::quorumctl {
namespace {

using grpc::health::v1::Health;
using grpc::health::v1::HealthCheckResponse;

struct ProbeContext : grpc::ClientContext {
  ProbeContext() { set_deadline(TimeSpan(std::chrono::seconds(kProbeSeconds))); }
};

// A new channel for each round looks the name up again, and has no back-off.
std::shared_ptr<grpc::Channel> FreshChannel(const std::string& address, Credentials* credentials) {
  grpc::ChannelArguments arguments;
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  arguments.SetInt(GRPC_ARG_SERVICE_CONFIG_DISABLE_RESOLUTION, 1);
  return MakeChannel(address, credentials, arguments);
}

// True if the node belongs to another cluster, or the call times out.
//
// A node that cannot tell, or that denies the call, passes. Otherwise a rolling restart that
// replaces a disk or enables ACLs would wait for its own nodes.
bool IsForeignOrSilent(const std::shared_ptr<grpc::Channel>& channel,
                       const ClusterDescription& cluster) {
  ProbeContext context;
  v1::DescribeClusterRequest request;
  request.set_no_forward(true);
  ClusterDescription answer;
  ClusterIdentity identity;
  identity.Note(cluster);
  const auto status =
      v1::AdminService::NewStub(channel)->DescribeCluster(&context, request, &answer);
  if (!status.ok()) return status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED;
  return identity.Compare(answer) == ClusterIdentity::Match::kOther;
}

// Returns the node's stage, and whether it lacks an authorized stop notice.
std::pair<PeerStopState, bool> AskNeighbour(const std::shared_ptr<grpc::Channel>& channel,
                                            const ClusterDescription& cluster) {
  PeerStopState state = PeerStopState::kStays;
  bool unauthorized = false;
  // The node has reached a stage if it does not serve that health name.
  for (const auto& [stage, name] : {std::pair(PeerStopState::kStays, "no-stop-authorized"),
                                    std::pair(PeerStopState::kWantsToStop, "no-stop-wanted"),
                                    std::pair(PeerStopState::kStops, "no-stop-begun")}) {
    ProbeContext context;
    grpc::health::v1::HealthCheckRequest request;
    request.set_service(name);
    HealthCheckResponse response;
    const grpc::Status status = Health::NewStub(channel)->Check(&context, request, &response);
    if (!status.ok()) return {PeerStopState::kDown, unauthorized};
    const bool serving = response.status() == HealthCheckResponse::SERVING;
    if (stage == PeerStopState::kStays) unauthorized = serving;
    if (!serving) state = stage;
  }
  return {IsForeignOrSilent(channel, cluster) ? PeerStopState::kDown : state, unauthorized};
}

// Empty if no node answers.
v1::DescribeNodeResponse NodeBehind(const std::shared_ptr<grpc::Channel>& channel) {
  ProbeContext context;
  v1::DescribeNodeResponse answer;
  const auto status = v1::AdminService::NewStub(channel)->DescribeNode(&context, {}, &answer);
  return status.ok() ? answer : v1::DescribeNodeResponse();
}

// Behind a port mapping, a node answers only at its bootstrap address.
void AskAtMappedPorts(const ClusterDescription& cluster, const ClientOptions& options,
                      PeerStopView& around) {
  std::set<std::string> addresses(options.bootstrap.begin(), options.bootstrap.end());
  std::set<int32_t> missing;
  for (const ClusterDescription::Node& node : cluster.nodes()) {
    addresses.erase(AddressOf(node, options.direct));
    const auto found = around.states.find(node.node_id());
    if (found == around.states.end() || found->second != PeerStopState::kDown) continue;
    if (!node.has_live() || node.live()) missing.insert(node.node_id());
  }
  for (const std::string& address : addresses) {
    if (missing.empty()) return;
    const auto channel = FreshChannel(address, options.credentials.get());
    const int32_t node = NodeBehind(channel).node_id();
    if (missing.count(node) == 0) continue;
    const auto [state, unauthorized] = AskNeighbour(channel, cluster);
    // A load balancer may have switched to another node meanwhile.
    if (state == PeerStopState::kDown || NodeBehind(channel).node_id() != node) continue;
    missing.erase(node);
    around.states[node] = state;
    if (unauthorized) around.unauthorized.insert(node);
  }
}

}  // namespace

PeerStopView AskPeers(const ClusterDescription& cluster, int32_t self,
                      const ClientOptions& options) {
  PeerStopView around;
  std::map<int32_t, std::future<std::pair<PeerStopState, bool>>> answers;
  for (const ClusterDescription::Node& node : cluster.nodes()) {
    if (node.node_id() == self || node.drained()) continue;
    around.states[node.node_id()] = PeerStopState::kDown;
    if (node.endpoints().empty()) continue;
    const auto channel = FreshChannel(AddressOf(node, options.direct), options.credentials.get());
    answers[node.node_id()] = std::async(std::launch::async, AskNeighbour, channel, cluster);
  }
  for (auto& [node, answer] : answers) {
    const auto [state, unauthorized] = answer.get();
    around.states[node] = state;
    if (unauthorized) around.unauthorized.insert(node);
  }
  AskAtMappedPorts(cluster, options, around);
  return around;
}

v1::DescribeNodeResponse ReportOfNode(const std::string& address, int32_t node,
                                      const ClientOptions& options) {
  const auto report = NodeBehind(FreshChannel(address, options.credentials.get()));
  return report.node_id() == node ? report : v1::DescribeNodeResponse();
}

NoticeResult SetStopNotice(const std::string& http, const std::string& stage) {
  const auto [host, port_text] = HostAndPort(http);
  int port = 0;
  CHECK(absl::SimpleAtoi(port_text, &port)) << "the command line has checked the address";
  httplib::Client client(host, port);
  client.set_connection_timeout(kProbeSeconds);
  client.set_read_timeout(kProbeSeconds);
  const httplib::Result answer = client.Get("/stop-notice/" + stage);
  if (answer) return answer->status == 200 ? NoticeResult::kYes : NoticeResult::kUnsupported;
  return NothingListensAt({http}) ? NoticeResult::kRefused : NoticeResult::kSilent;
}

NoticeResult CallStopNotice(const ClusterDescription& cluster, const std::string& address,
                            int32_t node, const std::string& stage, const ClientOptions& options) {
  const auto channel = FreshChannel(address, options.credentials.get());
  if (IsForeignOrSilent(channel, cluster)) return NoticeResult::kSilent;
  v1::SetStopNoticeRequest request;
  request.set_node_id(node);
  auto parsed = v1::SetStopNoticeRequest::STAGE_UNSPECIFIED;
  CHECK(v1::SetStopNoticeRequest::Stage_Parse("STAGE_" + absl::AsciiStrToUpper(stage), &parsed));
  request.set_stage(parsed);
  ProbeContext context;
  v1::SetStopNoticeResponse response;
  const auto stub = v1::AdminService::NewStub(channel);
  const grpc::StatusCode code = stub->SetStopNotice(&context, request, &response).error_code();
  if (code == grpc::StatusCode::OK) return NoticeResult::kYes;
  return code == grpc::StatusCode::PERMISSION_DENIED ? NoticeResult::kDenied
                                                     : NoticeResult::kSilent;
}

}  // namespace quorum::client::quorumctl
