// GrpcServer listens on one port and serves the given services. It does not share the port with
// another process, limits all sizes, and accepts frequent pings from other nodes.
//
// Thread: Start and Shutdown from one thread; the services run on the pollers.

#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "service/base/time.h"
#include "service/transport/entrance/service.h"
#include "service/transport/listener/error_counts.h"
#include "service/transport/runtime/call_server.h"

namespace quorum::transport {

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
};

// Returns GrpcServerOptions::memory_max for a node with `budget` bytes for the calls of clients, in
// a process that the kernel ends above `process_max` bytes.
size_t GrpcMemoryMax(size_t budget, size_t process_max);

class GrpcServer {
 public:
  // Begins to serve. Fails with UNAVAILABLE, and a message for the operator, if it cannot listen on
  // the port. The services must outlive the server.
  static absl::StatusOr<std::unique_ptr<GrpcServer>> Start(const GrpcServerOptions& options,
                                                           const std::vector<Service*>& services);

  int port() const { return server_->port(); }

  // Refuses new calls, and cancels the calls that run longer than `grace`. Returns when the last
  // call has been answered, so the threads that answer them must still run. The destructor
  // does the same without grace.
  void Shutdown(Duration grace) { server_->Shutdown(grace); }

 private:
  explicit GrpcServer(std::unique_ptr<CallServer> server) : server_(std::move(server)) {}

  const std::unique_ptr<CallServer> server_;
};

}  // namespace quorum::transport
