#include "client/quorumctl/cluster/probes.h"

#include <grpcpp/channel.h>
#include <grpcpp/client_context.h>
#include <grpcpp/completion_queue.h>
#include <grpcpp/support/channel_arguments.h>
#include <httplib.h>

#include <algorithm>
#include <chrono>
#include <list>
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

// One health name of one node.
struct HealthQuestion {
  int32_t node = 0;
  // The node has reached this stage if the answer is no. kStays asks whether that is authorized.
  Neighbour stage = Neighbour::kStays;
  grpc::ClientContext context;
  std::unique_ptr<grpc::ClientAsyncResponseReader<HealthCheckResponse>> reader;
  HealthCheckResponse response;
  grpc::Status status;
};

Neighbour AnswerOf(const HealthQuestion& question) {
  // An older program does not know the name.
  if (question.status.error_code() == grpc::StatusCode::NOT_FOUND) return Neighbour::kStays;
  if (!question.status.ok()) return Neighbour::kDown;
  const bool yes = question.response.status() == HealthCheckResponse::SERVING;
  return yes ? Neighbour::kStays : question.stage;
}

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
  grpc::ClientContext context;
  context.set_deadline(TimeSpan(std::chrono::seconds(kProbeSeconds)));
  v1::DescribeClusterRequest request;
  request.set_no_forward(true);
  ClusterDescription answer;
  ClusterIdentity identity;
  identity.Note(cluster);
  return v1::AdminService::NewStub(channel)->DescribeCluster(&context, request, &answer).ok() &&
         identity.Compare(answer) == ClusterIdentity::Match::kOther;
}

}  // namespace

Neighbourhood AskNeighbours(const ClusterDescription& cluster, int32_t self,
                            const ClientOptions& options) {
  grpc::CompletionQueue queue;
  std::list<HealthQuestion> questions;
  std::map<int32_t, std::shared_ptr<grpc::Channel>> channels;
  Neighbourhood around;
  Neighbours& neighbours = around.states;
  for (const ClusterDescription::Node& node : cluster.nodes()) {
    if (node.node_id() == self || node.drained()) continue;
    neighbours[node.node_id()] = node.endpoints().empty() ? Neighbour::kDown : Neighbour::kStays;
    if (node.endpoints().empty()) continue;
    channels[node.node_id()] =
        FreshChannel(AddressOf(node, options.direct), options.credentials.get());
    const auto stub = Health::NewStub(channels[node.node_id()]);
    for (const auto& [stage, name] : {std::pair(Neighbour::kStays, "no-stop-authorized"),
                                      std::pair(Neighbour::kWantsToStop, "no-stop-wanted"),
                                      std::pair(Neighbour::kStops, "no-stop-begun")}) {
      HealthQuestion& question = questions.emplace_back();
      question.node = node.node_id();
      question.stage = stage;
      question.context.set_deadline(TimeSpan(std::chrono::seconds(kProbeSeconds)));
      grpc::health::v1::HealthCheckRequest request;
      request.set_service(name);
      question.reader = stub->AsyncCheck(&question.context, request, &queue);
      question.reader->Finish(&question.response, &question.status, &question);
    }
  }
  void* tag = nullptr;
  bool ok = false;
  for (size_t i = 0; i < questions.size(); ++i) CHECK(queue.Next(&tag, &ok));
  queue.Shutdown();
  CHECK(!queue.Next(&tag, &ok));
  for (const HealthQuestion& question : questions) {
    neighbours[question.node] = std::max(neighbours[question.node], AnswerOf(question));
    if (question.stage == Neighbour::kStays &&
        question.response.status() == HealthCheckResponse::SERVING) {
      around.unauthorized.insert(question.node);
    }
  }
  for (const auto& [node, channel] : channels) {
    Neighbour& state = neighbours[node];
    if (state != Neighbour::kDown && LeadsToOtherCluster(channel, cluster))
      state = Neighbour::kDown;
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
  grpc::ClientContext context;
  context.set_deadline(TimeSpan(std::chrono::seconds(kProbeSeconds)));
  v1::SetStopNoticeResponse response;
  const auto stub = v1::AdminService::NewStub(channel);
  const grpc::StatusCode code = stub->SetStopNotice(&context, request, &response).error_code();
  if (code == grpc::StatusCode::OK) return Noticed::kYes;
  if (code == grpc::StatusCode::PERMISSION_DENIED) return Noticed::kDenied;
  return code == grpc::StatusCode::UNIMPLEMENTED ? Noticed::kUnsupported : Noticed::kSilent;
}

}  // namespace quorum::client::quorumctl
