// StreamPool sends the unary calls of one method to one node over reusable gRPC streams. It opens a
// further stream for each call that finds none idle.
//
// Thread: any. Completions run as those of StartUnary.

#pragma once

#include <grpcpp/channel.h>
#include <grpcpp/support/byte_buffer.h>
#include <grpcpp/support/status.h>

#include <chrono>
#include <functional>
#include <memory>
#include <string>

#include "base/time.h"
#include "service/transport/runtime/outstanding_calls.h"

namespace quorum::transport {

class StreamPool {
 public:
  // `peer` is as grpc::ClientContext::peer().
  using Done = std::function<void(const grpc::Status& status, const grpc::ByteBuffer& answer,
                                  const std::string& peer)>;
  // Whether another response to the same request follows.
  using HasMore = bool (*)(const grpc::ByteBuffer& answer);

  // `path` is that of the unary method. The streaming method has the suffix "Stream". Each
  // finished call ends one stream that has been idle for `idle_max`.
  StreamPool(std::shared_ptr<grpc::Channel> channel, std::string path,
             Duration idle_max = std::chrono::minutes(1));
  // Ends the idle streams. The others end after their call.
  ~StreamPool();
  StreamPool(const StreamPool&) = delete;
  StreamPool& operator=(const StreamPool&) = delete;

  // `calls` must outlive the stream, which counts as an outstanding call while it is open. `done`
  // gets each response in order, and `timeout` holds for the last.
  void Call(OutstandingCalls& calls, const grpc::ByteBuffer& request, Duration timeout, Done done,
            HasMore has_more = nullptr);

 private:
  class Pool;

  const std::shared_ptr<Pool> pool_;
};

}  // namespace quorum::transport
