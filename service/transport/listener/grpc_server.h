// GrpcServer listens on one port and serves the given services. It does not share the port with
// another process, limits all sizes, and accepts frequent pings from other nodes. The first
// GrpcServer makes the process keep gRPC's callback threads until its end (callback_threads.h).
//
// Thread: Start and Shutdown from one thread; the services run on gRPC's.

#pragma once

#include <grpcpp/server.h>

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "service/base/time.h"
#include "service/transport/listener/error_counts.h"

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
};

// Returns GrpcServerOptions::memory_max for a node with `budget` bytes for the calls of clients, in
// a process that the kernel ends above `process_max` bytes.
size_t GrpcMemoryMax(size_t budget, size_t process_max);

class GrpcServer {
 public:
  // Begins to serve. Fails with UNAVAILABLE, and a message for the operator, if it cannot listen on
  // the port. The services must outlive the server.
  static absl::StatusOr<std::unique_ptr<GrpcServer>> Start(
      const GrpcServerOptions& options, const std::vector<grpc::Service*>& services);

  // Calls Shutdown without grace.
  ~GrpcServer();
  GrpcServer(const GrpcServer&) = delete;
  GrpcServer& operator=(const GrpcServer&) = delete;

  int port() const { return port_; }

  // Refuses new calls, and cancels the calls that run longer than `grace`. Returns when the last
  // call has been answered, so the threads that answer them must still run.
  void Shutdown(Duration grace);

 private:
  GrpcServer(std::unique_ptr<grpc::Server> server, int port);

  std::unique_ptr<grpc::Server> server_;
  int port_;
};

}  // namespace quorum::transport
