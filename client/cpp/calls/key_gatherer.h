// KeyGatherer: carries the concurrent Gets and writes of keys for one node in calls of
// KeyService.Batch, because gRPC's work for a call is most of the cost of such an operation.
//
// An operation leaves at once, as a unary call, while fewer than two calls or batches are open.
// Further ones wait until one of those ends, or for 1 ms, and then leave together. So a lone caller
// loses nothing, and a distant node or a partition without a leader costs the others little.
//
// An operation is one attempt of a call. The call keeps its own deadline, retries and stamp.
//
// Lifecycle: ClientCore holds it. Thread: the event loop's.

#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "base/time.h"
#include "client/cpp/calls/channel_pool.h"
#include "client/cpp/calls/event_loop.h"
#include "client/error.h"
#include "quorum/v1/key.pb.h"

namespace quorum::client {

struct KeyBatchStream;

// The gatherer calls either OnResult or OnFailure once, unless the operation is withdrawn first.
class KeyOperation {
 public:
  virtual ~KeyOperation() = default;

  virtual void EncodeInto(v1::BatchRequest::Operation* operation) const = 0;
  virtual void OnResult(v1::BatchResponse::Result& result) = 0;
  virtual void OnFailure(const Error& error) = 0;

  // Set these two before KeyGatherer::Add.
  MonoTime deadline;
  size_t bytes = 0;

 private:
  friend class KeyGatherer;
  // Null until the operation is sent.
  KeyBatchStream* stream_ = nullptr;
  size_t index_ = 0;
};

class KeyGatherer {
 public:
  // A larger request goes alone, because it would delay the others.
  static constexpr size_t kOperationBytesMax = 16 << 10;

  // Both outlive the gatherer's last call.
  KeyGatherer(EventLoop& loop, NodeStubs& node) : loop_(loop), node_(node) {}

  // True: the caller sends a unary call, and calls EndCall after it. False: it calls Add.
  bool BeginCall();
  void EndCall();

  void Add(std::shared_ptr<KeyOperation> operation);
  // The operation's caller leaves. Returns whether the operation was sent.
  bool Withdraw(KeyOperation* operation);

  // Cancels the streams that still wait for their status. All operations must have left.
  void Close();

 private:
  using StreamPointer = std::shared_ptr<KeyBatchStream>;

  void FlushAfter(Duration delay);
  void Flush();
  void Read(const StreamPointer& stream);
  void AwaitStatus(const StreamPointer& stream);
  // Returns null if the stream does not await a result at this index.
  std::shared_ptr<KeyOperation> Take(KeyBatchStream* stream, size_t index);

  EventLoop& loop_;
  NodeStubs& node_;
  // The unary calls, and the batches that await a result.
  size_t open_ = 0;
  // Bounded by the client's callers.
  std::vector<std::shared_ptr<KeyOperation>> waiting_;
  std::optional<EventLoop::TimerId> flush_;
  // Only these may start gRPC operations. The others were cancelled, and the loop may be stopping.
  std::set<StreamPointer> streams_;
};

}  // namespace quorum::client
