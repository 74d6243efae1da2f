// CallHost is the part of a server that lives on one poller, as its calls see it.

#pragma once

#include <grpcpp/support/status.h>

#include <functional>

#include "absl/strings/string_view.h"
#include "service/rpc/call_meter.h"
#include "service/rpc/server_call.h"

namespace quorum {

enum class Admission {
  // The call may wait in the backlog, which may refuse it.
  kByBacklog,
  // The call is part of another one that has passed the backlog.
  kAtOnce,
};

class CallHost {
 public:
  virtual ~CallHost() = default;

  // Starts the timer unless it is null, and gives the call to the handler of its method, or to the
  // backlog. Either ends the call. Only on the poller.
  virtual void Serve(ServerCall& call, absl::string_view path, CallMeter::Timer* timer,
                     Admission admission) = 0;
  // Runs `run` on the poller, after the events that are ready. On any thread.
  virtual void Post(std::function<void()> run) = 0;
  // Counts the status of a ServerCall::Finish. On any thread.
  virtual void OnStatus(const grpc::Status& status) = 0;
};

}  // namespace quorum
