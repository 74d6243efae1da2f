// Caller: one client, which makes one kind of call to one node, and has at most one call open.
// The loops drive every kind of call through this interface.
//
// Thread: Call from one thread at a time. `done` runs once for each Call, on a thread of gRPC, and
// may use Call again.

#pragma once

#include <grpcpp/support/status.h>

#include <cstdint>
#include <functional>

namespace quorum::bench {

class Caller {
 public:
  using Done = std::function<void(const grpc::Status&)>;

  virtual ~Caller() = default;

  // Starts a call. If `done` gets an error, the records may not have been written.
  virtual void Call(Done done) = 0;
  // Cancels the open call, if there is one. May be called on any thread.
  virtual void Cancel() = 0;
  // The number of records that one call writes.
  virtual uint64_t records() const = 0;
};

}  // namespace quorum::bench
