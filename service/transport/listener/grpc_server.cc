#include "service/transport/listener/grpc_server.h"

#include <grpcpp/resource_quota.h>
#include <grpcpp/support/channel_arguments.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "base/grpc_version/grpc_options.h"
#include "service/rpc/dispatch/methods.h"
#include "service/rpc/wire_limits.h"
#include "service/transport/listener/accept_guard.h"
#include "service/transport/listener/acceptor.h"
#include "service/transport/listener/listening_sockets.h"

namespace quorum::transport {
namespace {

void Bound(const GrpcServerOptions& options, grpc::ChannelArguments* arguments) {
  arguments->SetMaxReceiveMessageSize(kClientMessageBytesMax);
  arguments->SetMaxSendMessageSize(kPeerMessageBytesMax);
  arguments->SetInt(GRPC_ARG_MAX_CONCURRENT_STREAMS, kStreamsPerConnection);
  // One read of a socket may bring all calls of its connection. By default gRPC cancels some of
  // them above 1,000, which leaves their outcome unknown, and hides the overload from CallBacklog.
  arguments->SetInt(GRPC_ARG_SERVER_MAX_PENDING_REQUESTS, 2 * kStreamsPerConnection);
  arguments->SetInt(GRPC_ARG_SERVER_MAX_PENDING_REQUESTS_HARD_LIMIT, 3 * kStreamsPerConnection);
  // This bounds a token. Between two different limits, gRPC would refuse calls at random.
  arguments->SetInt(GRPC_ARG_MAX_METADATA_SIZE, 16 << 10);
  arguments->SetInt(GRPC_ARG_ABSOLUTE_MAX_METADATA_SIZE, 16 << 10);
  // Our own code decompresses requests, with a limit (dispatch/flat_message.cc).
  arguments->SetInt(GRPC_ARG_ENABLE_PER_MESSAGE_DECOMPRESSION, 0);
  // With this probe, gRPC lets the window of each stream grow to megabytes. Clients would fill it
  // with messages that the server has not asked for yet (exchange.h). A message that the
  // server reads gets a window of its own size anyway. Without the probe, a connection carries
  // 64 KiB of small messages in each round trip, and gRPC has no setting for that window alone.
  arguments->SetInt(GRPC_ARG_HTTP2_BDP_PROBE, options.grow_windows ? 1 : 0);
  arguments->SetInt(GRPC_ARG_HTTP2_STREAM_LOOKAHEAD_BYTES, static_cast<int>(kStreamWindowBytes));
  arguments->SetResourceQuota(grpc::ResourceQuota("quorum").Resize(options.memory_max));
}

void AllowWaiting(const GrpcServerOptions& options, CallServer::Options* served) {
  for (const auto& [path, handler] : served->handlers) {
    if (const auto load = BacklogLoadOf(path)) served->may_wait.emplace(path, *load);
  }
  // A waiting call takes its window, and about as much for gRPC's objects.
  served->waiting_max = options.memory_max / 4 / (2 * kStreamWindowBytes);
}

void Listen(grpc::ChannelArguments* arguments) {
  // By default gRPC lets a second process share the port. It would get half of the calls.
  arguments->SetInt(GRPC_ARG_ALLOW_REUSEPORT, 0);
  // By default gRPC closes a connection that is pinged more often than every five minutes.
  arguments->SetInt(GRPC_ARG_HTTP2_MIN_RECV_PING_INTERVAL_WITHOUT_DATA_MS,
                    kServerPingIntervalMinMs);
  arguments->SetInt(GRPC_ARG_KEEPALIVE_PERMIT_WITHOUT_CALLS, 1);
  // These pings find clients that have gone without closing their connection, and end their
  // streams.
  arguments->SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, 30'000);
  arguments->SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, Acceptor::kClientUnansweredMs);
  arguments->SetInt(grpc_version::kPingTimeoutMsArgument, kServerKeepaliveTimeoutMs);
}

int MillisecondsArgument(Duration time) {
  return static_cast<int>(std::chrono::duration_cast<std::chrono::milliseconds>(time).count());
}

// Only a handshake verifies a certificate, so the age bounds how long an expired one works.
void LimitTimes(const SecuredPort& secured, grpc::ChannelArguments* arguments) {
  arguments->SetInt(GRPC_ARG_SERVER_HANDSHAKE_TIMEOUT_MS,
                    MillisecondsArgument(Acceptor::kHandshakeTimeMax));
  if (secured.port != Port::kClient) return;
  arguments->SetInt(GRPC_ARG_MAX_CONNECTION_AGE_MS,
                    MillisecondsArgument(secured.config.connection_age));
  arguments->SetInt(GRPC_ARG_MAX_CONNECTION_AGE_GRACE_MS, MillisecondsArgument(kConnectionGrace));
}

}  // namespace

// Only the calls that bring the load wait. Replication, elections, probes and operators overtake
// them. So does AwaitTurn, because the libraries stop queueing for locks after its refusal.
std::optional<CallLoad> BacklogLoadOf(absl::string_view path) {
  if (!IsForClients(path.substr(1, path.rfind('/') - 1))) return std::nullopt;
  absl::ConsumePrefix(&path, "/quorum.v1.");
  // Other nodes ask for a ReadIndex with it, and probe a replaced leader.
  if (path == "LogService/ListOffsets") return std::nullopt;
  // A member that returns too late loses its partitions.
  if (path == "LogService/Consume") return std::nullopt;
  // The backlog reads no request, and any of these may renew a lease.
  if (path == "KeyService/Put" || path == "KeyService/Txn" || path == "KeyService/Lock" ||
      path == "CommitService/Commit") {
    return CallLoad::kUrgent;
  }
  if (path == "KeyService/Batch") return CallLoad::kBatch;
  for (const char* service : {"AdminService/", "LeadService/", "TurnService/"}) {
    if (absl::StartsWith(path, service)) return std::nullopt;
  }
  return CallLoad::kOrdinary;
}

// gRPC ends any call above its limit, also calls of other nodes. So the limit should be far above
// the budget, at which calls of clients are refused. It must also be reached before the kernel's,
// while caches and tables use the other half of the memory. Only a budget that leaves no room for
// both wins over the second rule.
size_t GrpcMemoryMax(size_t budget, size_t process_max) {
  const size_t ample = 2 * budget + (size_t{1} << 30);
  return std::max(budget, std::min(ample, process_max / 2));
}

absl::StatusOr<std::unique_ptr<GrpcServer>> GrpcServer::Start(
    const GrpcServerOptions& options, const std::vector<Service*>& services) {
  GuardListeners();
  CallServer::Options served;
  served.address = options.address;
  Bound(options, &served.arguments);
  Listen(&served.arguments);
  served.meter = options.calls;
  if (ErrorCounts* errors = options.errors) {
    served.on_status = [errors](const grpc::Status& status) { errors->Note(status); };
  }
  for (const Service* service : services) {
    served.handlers.insert(service->handlers().begin(), service->handlers().end());
  }
  AllowWaiting(options, &served);
  std::unique_ptr<GrpcServer> self(new GrpcServer());
  if (options.secured.has_value()) {
    if (self->ServeSecured(*options.secured, options.ages, std::move(served))) return self;
  } else if (self->server_ = CallServer::Start(std::move(served)); self->server_ != nullptr) {
    self->port_ = self->server_->port();
    return self;
  }
  return absl::UnavailableError(absl::StrCat(
      "cannot listen on ", options.address,
      ": another process uses the port, or the address does not belong to this machine"));
}

bool GrpcServer::ServeSecured(const SecuredPort& secured, ConnectionAges* ages,
                              CallServer::Options served) {
  std::unique_ptr<ListeningSockets> listeners = ListeningSockets::Open(served.address);
  if (listeners == nullptr) return false;
  port_ = listeners->port();
  const SecurityConfig& config = secured.config;
  const PortCertificates& certificates = secured.certificates;
  const bool for_clients = secured.port == Port::kClient;
  Acceptor::Options accepting;
  served.intakes = {&tls_intake_.emplace(
      grpc_version::ServerTls{[&certificates] { return certificates.files(); },
                              !for_clients || config.client_certificates_required})};
  accepting.take_tls = [this](int listener, int socket) { tls_intake_->Take(listener, socket); };
  if (for_clients ? config.AcceptsPlaintextFromClients() : config.AcceptsPlaintextFromNodes()) {
    served.intakes.push_back(&plaintext_intake_.emplace());
    accepting.take_plaintext = [this](int listener, int socket) {
      plaintext_intake_->Take(listener, socket);
    };
  }
  if (ages != nullptr) accepting.on_taken = [ages](const std::string& from) { ages->Note(from); };
  if (for_clients) {
    accepting.handshake_limiter.emplace(config.handshakes_per_second);
    accepting.handshake_cost = [&certificates] { return certificates.handshake_cost(); };
  }
  served.port = secured.port;
  served.peer_names = config.peer_names;
  LimitTimes(secured, &served.arguments);
  server_ = CallServer::Start(std::move(served));
  if (server_ == nullptr) return false;
  acceptor_ = std::make_unique<Acceptor>(std::move(listeners), std::move(accepting));
  return true;
}

GrpcServer::~GrpcServer() = default;

void GrpcServer::Shutdown(Duration grace, const std::function<bool()>& extend) {
  acceptor_.reset();
  server_->Shutdown(grace, extend);
}

}  // namespace quorum::transport
