#include "client/quorumctl/cluster/probes.h"

#include <grpcpp/channel.h>
#include <grpcpp/client_context.h>
#include <grpcpp/support/channel_arguments.h>
#include <httplib.h>

#include <chrono>
#include <future>
#include <map>
#include <memory>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "client/cluster_identity.h"
#include "client/grpc_time.h"
#include "client/quorumctl/cli/node_views.h"
#include "grpc/health/v1/health.grpc.pb.h"
#include "quorum/v1/admin.grpc.pb.h"
#include "service/base/check.h"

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

// A node that cannot tell, or that denies the call, passes. Otherwise a rolling restart that
// replaces a disk or enables ACLs would wait for its own nodes.
bool LeadsToOtherCluster(const std::shared_ptr<grpc::Channel>& channel,
                         const ClusterDescription& cluster) {
  ProbeContext context;
  v1::DescribeClusterRequest request;
  request.set_no_forward(true);
  ClusterDescription answer;
  ClusterIdentity identity;
  identity.Note(cluster);
  return v1::AdminService::NewStub(channel)->DescribeCluster(&context, request, &answer).ok() &&
         identity.Compare(answer) == ClusterIdentity::Match::kOther;
}

// Returns the node's stage, and whether it lacks an authorized stop notice.
std::pair<Neighbour, bool> AskNeighbour(const std::shared_ptr<grpc::Channel>& channel,
                                        const ClusterDescription& cluster) {
  Neighbour state = Neighbour::kStays;
  bool unauthorized = false;
  // The node has reached a stage if it does not serve that health name.
  for (const auto& [stage, name] : {std::pair(Neighbour::kStays, "no-stop-authorized"),
                                    std::pair(Neighbour::kWantsToStop, "no-stop-wanted"),
                                    std::pair(Neighbour::kStops, "no-stop-begun")}) {
    ProbeContext context;
    grpc::health::v1::HealthCheckRequest request;
    request.set_service(name);
    HealthCheckResponse response;
    const grpc::Status status = Health::NewStub(channel)->Check(&context, request, &response);
    // An older version does not know the name.
    if (status.error_code() == grpc::StatusCode::NOT_FOUND) continue;
    if (!status.ok()) return {Neighbour::kDown, unauthorized};
    const bool serving = response.status() == HealthCheckResponse::SERVING;
    if (stage == Neighbour::kStays) unauthorized = serving;
    if (!serving) state = stage;
  }
  return {LeadsToOtherCluster(channel, cluster) ? Neighbour::kDown : state, unauthorized};
}

}  // namespace

Neighbourhood AskNeighbours(const ClusterDescription& cluster, int32_t self,
                            const ClientOptions& options) {
  Neighbourhood around;
  std::map<int32_t, std::future<std::pair<Neighbour, bool>>> answers;
  for (const ClusterDescription::Node& node : cluster.nodes()) {
    if (node.node_id() == self || node.drained()) continue;
    around.states[node.node_id()] = Neighbour::kDown;
    if (node.endpoints().empty()) continue;
    const auto channel = FreshChannel(AddressOf(node, options.direct), options.credentials.get());
    answers[node.node_id()] = std::async(std::launch::async, AskNeighbour, channel, cluster);
  }
  for (auto& [node, answer] : answers) {
    const auto [state, unauthorized] = answer.get();
    around.states[node] = state;
    if (unauthorized) around.unauthorized.insert(node);
  }
  return around;
}

Noticed SetStopNotice(const std::string& http, const std::string& stage) {
  const auto [host, port_text] = HostAndPort(http);
  int port = 0;
  CHECK(absl::SimpleAtoi(port_text, &port)) << "the command line has checked the address";
  httplib::Client client(host, port);
  client.set_connection_timeout(kProbeSeconds);
  client.set_read_timeout(kProbeSeconds);
  const httplib::Result answer = client.Get("/stop-notice/" + stage);
  if (answer) return answer->status == 200 ? Noticed::kYes : Noticed::kUnsupported;
  return NobodyRunsAt({http}) ? Noticed::kRefused : Noticed::kSilent;
}

Noticed CallStopNotice(const ClusterDescription& cluster, const std::string& address, int32_t node,
                       const std::string& stage, const ClientOptions& options) {
  const auto channel = FreshChannel(address, options.credentials.get());
  if (LeadsToOtherCluster(channel, cluster)) return Noticed::kSilent;
  v1::SetStopNoticeRequest request;
  request.set_node_id(node);
  auto parsed = v1::SetStopNoticeRequest::STAGE_UNSPECIFIED;
  CHECK(v1::SetStopNoticeRequest::Stage_Parse("STAGE_" + absl::AsciiStrToUpper(stage), &parsed));
  request.set_stage(parsed);
  ProbeContext context;
  v1::SetStopNoticeResponse response;
  const auto stub = v1::AdminService::NewStub(channel);
  const grpc::StatusCode code = stub->SetStopNotice(&context, request, &response).error_code();
  if (code == grpc::StatusCode::OK) return Noticed::kYes;
  if (code == grpc::StatusCode::PERMISSION_DENIED) return Noticed::kDenied;
  return code == grpc::StatusCode::UNIMPLEMENTED ? Noticed::kUnsupported : Noticed::kSilent;
}

}  // namespace quorum::client::quorumctl
