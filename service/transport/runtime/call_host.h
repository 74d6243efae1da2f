// CallHost is the part of a server that lives on one poller, as its calls see it.

#pragma once

#include <grpcpp/support/status.h>

#include "absl/strings/string_view.h"
#include "service/rpc/server_call.h"
#include "service/transport/runtime/call_meter.h"

namespace quorum::transport {

class CallHost {
 public:
  virtual ~CallHost() = default;

  // Starts the timer, and gives the call to the handler of its method, or to the backlog. Either
  // ends the call. Only on the poller.
  virtual void Serve(ServerCall& call, absl::string_view path, CallMeter::Timer* timer) = 0;
  // Counts the status of a ServerCall::Finish. On any thread.
  virtual void OnStatus(const grpc::Status& status) = 0;
};

}  // namespace quorum::transport
