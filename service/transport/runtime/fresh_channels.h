// FreshChannels: a new connection for each short call. If the call times out, the next one to that
// address continues with the same connection, so that a slow handshake still ends.
//
// Thread: any. No lock is held while gRPC is called.

#pragma once

#include <grpcpp/channel.h>
#include <grpcpp/support/status.h>

#include <list>
#include <memory>
#include <string>

#include "absl/base/thread_annotations.h"
#include "base/ids.h"
#include "base/mutex.h"
#include "base/time.h"

namespace quorum::transport {

class FreshChannels {
 public:
  struct Dial {
    std::string target;
    NodeId callee;
    MonoTime began;
    std::shared_ptr<grpc::Channel> channel;
  };

  // The channel is younger than kPatientConnectTime.
  Dial Take(const std::string& target, NodeId callee);
  // Must be called with the status of the call.
  void OnDone(const Dial& dial, const grpc::Status& status);

 private:
  Mutex mutex_;
  // Oldest first, and bounded.
  std::list<Dial> kept_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::transport
