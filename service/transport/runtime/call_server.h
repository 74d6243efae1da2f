// CallServer is the gRPC server of one port. It dispatches each call to the handler of its method,
// on a poller (a completion-queue thread, poller.h).
//
// Thread: Start and Shutdown from one thread that is no poller.

#pragma once

#include <grpc/grpc.h>
#include <grpcpp/support/channel_arguments.h>
#include <grpcpp/support/status.h>

#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "base/grpc_version/socket_intake.h"
#include "base/mutex.h"
#include "base/time.h"
#include "base/tls/peer_names.h"
#include "service/rpc/call_meter.h"
#include "service/rpc/server_call.h"
#include "service/transport/runtime/call_backlog.h"
#include "service/transport/runtime/poller.h"

namespace quorum::transport {

class CallServer {
 public:
  struct Options {
    // `host:port`. Not used if there are intakes.
    std::string address;
    // On a port with TLS, these pass the sockets that Acceptor has accepted to gRPC. They must
    // outlive the server.
    std::vector<grpc_version::SocketIntake*> intakes;
    Port port = Port::kShared;
    // Only for the peer port.
    tls::PeerNames peer_names;
    grpc::ChannelArguments arguments;
    // By "/package.Service/Method". Other methods are answered with UNIMPLEMENTED.
    absl::flat_hash_map<std::string, CallHandler> handlers;
    // The methods whose calls may wait in a backlog, and the size of all backlogs together.
    absl::flat_hash_map<std::string, CallLoad> may_wait;
    size_t waiting_max = 0;
    // Gets the status of each ServerCall::Finish, on any thread. May be empty.
    std::function<void(const grpc::Status&)> on_status;
    // May be null.
    CallMeter* meter = nullptr;
  };

  // Returns null if it cannot listen at the address, or if gRPC refuses an intake.
  static std::unique_ptr<CallServer> Start(Options options);

  // Calls Shutdown without grace.
  ~CallServer();
  CallServer(const CallServer&) = delete;
  CallServer& operator=(const CallServer&) = delete;

  int port() const { return port_; }

  // Refuses new calls, and cancels those that run longer than `grace`. Returns when all have ended.
  // The grace period goes on while `extend` returns true.
  void Shutdown(Duration grace, const std::function<bool()>& extend = nullptr);

 private:
  class PollerCalls;

  explicit CallServer(Options options);
  bool AddPort(grpc_server* server);
  void OnShutDown(bool /*ok*/) { Leave(); }
  void Leave();
  // Returns false if something is still open after `wait`.
  bool AwaitEnd(Duration wait);

  const Options options_;
  grpc_server* server_ = nullptr;
  int port_ = 0;
  std::vector<std::unique_ptr<PollerCalls>> poller_calls_;
  // Reference count of the pollers' pending work. The initial 1 is for the shutdown's completion.
  std::atomic<size_t> open_{1};
  MemberEvent<CallServer, &CallServer::OnShutDown> shut_down_{this};
  Mutex mutex_;
  CondVar changed_;
  bool ended_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace quorum::transport
