#include "client/quorumctl/cluster/probes.h"

#include <grpcpp/channel.h>
#include <grpcpp/client_context.h>
#include <grpcpp/completion_queue.h>
#include <grpcpp/support/channel_arguments.h>
#include <httplib.h>
#include <netdb.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <list>
#include <memory>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "client/grpc_time.h"
#include "client/quorumctl/cli/node_views.h"
#include "grpc/health/v1/health.grpc.pb.h"
#include "quorum/v1/admin.grpc.pb.h"
#include "service/base/check.h"

namespace quorum::client::quorumctl {
namespace {

using grpc::health::v1::Health;
using grpc::health::v1::HealthCheckResponse;

constexpr int kProbeSeconds = 2;

// Returns the socket, or the reason as a negative errno.
int ConnectedSocket(const addrinfo& at) {
  const int descriptor = socket(at.ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (descriptor < 0) return -errno;
  const timeval limit = {kProbeSeconds, 0};
  setsockopt(descriptor, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit));
  setsockopt(descriptor, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit));
  if (connect(descriptor, at.ai_addr, at.ai_addrlen) == 0) return descriptor;
  const int error = errno;
  close(descriptor);
  return -error;
}

// Returns 0, or the reason as an errno.
int TryToConnect(const addrinfo& at) {
  const int descriptor = ConnectedSocket(at);
  if (descriptor < 0) return -descriptor;
  close(descriptor);
  return 0;
}

std::string NumericAddress(const addrinfo& at, const std::string& port) {
  std::array<char, NI_MAXHOST> host = {};
  getnameinfo(at.ai_addr, at.ai_addrlen, host.data(), host.size(), nullptr, 0, NI_NUMERICHOST);
  return at.ai_family == AF_INET6 ? absl::StrCat("[", host.data(), "]:", port)
                                  : absl::StrCat(host.data(), ":", port);
}

struct Knock {
  std::vector<std::string> open;
  bool nobody_runs = true;
};

// Tries to connect to every address of one HOST:PORT.
Knock KnockAt(const std::string& address) {
  const auto [host, port] = HostAndPort(address);
  addrinfo hints = {};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (const int failure = getaddrinfo(host.c_str(), port.c_str(), &hints, &found); failure != 0) {
    return {{}, failure == EAI_NONAME || failure == EAI_NODATA};
  }
  Knock knock;
  for (const addrinfo* at = found; at != nullptr; at = at->ai_next) {
    const int error = TryToConnect(*at);
    if (error == 0) knock.open.push_back(NumericAddress(*at, port));
    // The last two are for an IPv6 address, such as that of localhost, on a machine without IPv6.
    const bool nobody = error == ECONNREFUSED || error == EAFNOSUPPORT || error == EADDRNOTAVAIL;
    if (!nobody) knock.nobody_runs = false;
  }
  freeaddrinfo(found);
  return knock;
}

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

}  // namespace

std::pair<std::string, std::string> HostAndPort(absl::string_view address) {
  const size_t colon = address.rfind(':');
  return {std::string(absl::StripSuffix(absl::StripPrefix(address.substr(0, colon), "["), "]")),
          std::string(address.substr(colon + 1))};
}

int ConnectTo(const std::string& address) {
  const auto [host, port] = HostAndPort(address);
  addrinfo hints = {};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (getaddrinfo(host.c_str(), port.c_str(), &hints, &found) != 0) return -1;
  int descriptor = -1;
  for (const addrinfo* at = found; at != nullptr && descriptor < 0; at = at->ai_next) {
    descriptor = ConnectedSocket(*at);
  }
  freeaddrinfo(found);
  return std::max(descriptor, -1);
}

bool NobodyRunsAt(const std::vector<std::string>& addresses) {
  return std::all_of(addresses.begin(), addresses.end(),
                     [](const std::string& address) { return KnockAt(address).nobody_runs; });
}

std::vector<std::string> OpenAddresses(const std::vector<std::string>& addresses) {
  std::vector<std::string> open;
  for (const std::string& address : addresses) {
    const Knock knock = KnockAt(address);
    open.insert(open.end(), knock.open.begin(), knock.open.end());
  }
  return open;
}

Neighbourhood AskNeighbours(const ClusterDescription& cluster, int32_t self,
                            const ClientOptions& options) {
  grpc::CompletionQueue queue;
  std::list<HealthQuestion> questions;
  Neighbourhood around;
  Neighbours& neighbours = around.states;
  for (const ClusterDescription::Node& node : cluster.nodes()) {
    if (node.node_id() == self || node.drained()) continue;
    neighbours[node.node_id()] = node.endpoints().empty() ? Neighbour::kDown : Neighbour::kStays;
    if (node.endpoints().empty()) continue;
    const auto stub =
        Health::NewStub(FreshChannel(AddressOf(node, options.direct), options.credentials.get()));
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
  return KnockAt(http).nobody_runs ? Noticed::kRefused : Noticed::kSilent;
}

Noticed CallStopNotice(const std::string& address, int32_t node, const std::string& stage,
                       const ClientOptions& options) {
  v1::SetStopNoticeRequest request;
  request.set_node_id(node);
  auto parsed = v1::SetStopNoticeRequest::STAGE_UNSPECIFIED;
  CHECK(v1::SetStopNoticeRequest::Stage_Parse("STAGE_" + absl::AsciiStrToUpper(stage), &parsed));
  request.set_stage(parsed);
  grpc::ClientContext context;
  context.set_deadline(TimeSpan(std::chrono::seconds(kProbeSeconds)));
  v1::SetStopNoticeResponse response;
  const auto stub = v1::AdminService::NewStub(FreshChannel(address, options.credentials.get()));
  const grpc::StatusCode code = stub->SetStopNotice(&context, request, &response).error_code();
  if (code == grpc::StatusCode::OK) return Noticed::kYes;
  if (code == grpc::StatusCode::PERMISSION_DENIED) return Noticed::kDenied;
  return code == grpc::StatusCode::UNIMPLEMENTED ? Noticed::kUnsupported : Noticed::kSilent;
}

}  // namespace quorum::client::quorumctl
