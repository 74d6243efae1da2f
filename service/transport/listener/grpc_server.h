// GrpcServer listens on one port and serves the given services. It does not share the port with
// another process, limits all sizes, and accepts frequent pings from other nodes.
//
// Thread: Start and Shutdown from one thread; the services run on the pollers.

#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "base/grpc_version/socket_intake.h"
#include "base/time.h"
#include "service/rpc/connection_ages.h"
#include "service/rpc/dispatch/service.h"
#include "service/rpc/security_config.h"
#include "service/transport/listener/error_counts.h"
#include "service/transport/listener/port_certificates.h"
#include "service/transport/runtime/call_backlog.h"
#include "service/transport/runtime/call_server.h"

namespace quorum::transport {

class Acceptor;

// One of the two ports of a node with TLS. Both references must outlive the server.
struct SecuredPort {
  // Port::kClient or Port::kPeer.
  Port port;
  const SecurityConfig& config;
  const PortCertificates& certificates;
};

struct GrpcServerOptions {
  // `host:port`. With port 0 the system chooses a free port.
  std::string address;
  // The memory for the buffers of all connections together, in bytes. This is only the last
  // defence: above the limit gRPC ends any call, even those of other nodes. So MemoryBudget must
  // refuse calls of clients long before.
  size_t memory_max = size_t{1} << 30;
  // Lets gRPC grow the windows of connections and streams to the line. Clients can then send whole
  // messages that the server has not asked for, and only `memory_max` bounds these.
  bool grow_windows = false;
  // Counts the calls that are answered with an error. May be null. Must outlive the server.
  ErrorCounts* errors = nullptr;
  // Measures all calls. May be null. Must outlive the server.
  CallMeter* calls = nullptr;
  // Absent for the one port of a node without TLS.
  std::optional<SecuredPort> secured = {};
  // Learns of each connection of a secured port. May be null. Must outlive the server.
  ConnectionAges* ages = nullptr;
};

// Returns GrpcServerOptions::memory_max for a node with `budget` bytes for the calls of clients, in
// a process that the kernel ends above `process_max` bytes.
size_t GrpcMemoryMax(size_t budget, size_t process_max);

// How the calls of a method pass the CallBacklog of a busy poller. Absent: they never wait.
std::optional<CallLoad> BacklogLoadOf(absl::string_view path);

class GrpcServer {
 public:
  // Begins to serve. Fails with UNAVAILABLE, and a message for the operator, if it cannot listen on
  // the port. The services must outlive the server.
  static absl::StatusOr<std::unique_ptr<GrpcServer>> Start(const GrpcServerOptions& options,
                                                           const std::vector<Service*>& services);

  ~GrpcServer();

  int port() const { return port_; }

  // Refuses new calls, and cancels the calls that run longer than `grace`. Returns when the last
  // call has been answered, so the threads that answer them must still run. The destructor
  // does the same without grace. The grace period goes on while `extend` returns true.
  void Shutdown(Duration grace, const std::function<bool()>& extend = nullptr);

 private:
  GrpcServer() = default;
  // Returns false if it cannot listen.
  bool ServeSecured(const SecuredPort& secured, ConnectionAges* ages, CallServer::Options served);

  int port_ = 0;
  // The acceptor feeds the server through the intakes, so it ends first and they end last.
  std::optional<grpc_version::SocketIntake> tls_intake_;
  std::optional<grpc_version::SocketIntake> plaintext_intake_;
  std::unique_ptr<CallServer> server_;
  std::unique_ptr<Acceptor> acceptor_;
};

}  // namespace quorum::transport
