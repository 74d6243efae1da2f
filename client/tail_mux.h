// TailMux: serves many tails over one TailMany, each as a TailFlow would.
//
// A tail that ends with a transient error is added again after a back-off, at the position of its
// TailCursor. So are all tails on a new stream. The stream opens with the first tail. It is not
// read while the receiver of any tail is full.
//
// Lifecycle: Stop it before it is destroyed, unless the client has ended. Thread: the event loop's;
// the constructors run on any.

#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "client/client_core.h"
#include "client/duplex_flow.h"
#include "client/retry_policy.h"
#include "client/tail_cursor.h"
#include "quorum/v1/log.pb.h"

namespace quorum::client {

// One tail of a TailMux. Its receiver may call any function of the TailMux. A tail that is removed
// gets no last event.
class MuxedTail : public TailDelivery {
 public:
  using TailDelivery::TailDelivery;

  // Only the TailMux uses these.
  // On the current stream; 0 while it is not on it.
  uint64_t id = 0;
  std::optional<Offset> min_offset;
  // Both are empty while a node serves it.
  std::optional<MonoTime> failing_since;
  std::optional<RetryPolicy> retry;
};

class TailMux : public std::enable_shared_from_this<TailMux> {
 public:
  using TailPointer = std::shared_ptr<MuxedTail>;

  // `options.timeout` is how long a tail may be without a node that serves it.
  TailMux(ClientCore& core, CallOptions options) : core_(core), options_(std::move(options)) {}

  void Add(const TailPointer& tail);
  // Does nothing if the tail is over.
  void Remove(const TailPointer& tail);
  // Reads the tail no further, until Add continues it. Only for a tail that is being served.
  void Suspend(const TailPointer& tail);
  // A caller waits for a tail; see CallFlow::ProbeNode.
  void ProbeNode();
  // Adds the tail, or opens it again at its position, with this TailSpec::min_offset. So it tells
  // when it has passed that offset, even if only records of the system lie on the way.
  void AwaitOffset(const TailPointer& tail, Offset min_offset);
  // Removes all tails, and closes the stream.
  void Stop();

 private:
  using Flow = DuplexFlow<v1::TailManyRequest, v1::TailManyResponse>;

  void OpenStream();
  void OnOpen();
  void OnMessage(v1::TailManyResponse& message);
  void OnResponse(const TailPointer& tail, v1::TailResponse response);
  void OnTailEnd(const TailPointer& tail, const google::rpc::Status& status);
  // Delivers the last event. `error` is null if the cursor is done.
  void Conclude(const TailPointer& tail, const Error* error);
  void NoteRoom(const TailPointer& tail);
  void TakeOffStream(MuxedTail* tail);
  void FlushSoon();
  // Sends the removals, and adds the tails of `due_`.
  void Flush();

  ClientCore& core_;
  const CallOptions options_;

  // Null before the first tail, and after a failure that has ended all tails.
  std::shared_ptr<Flow> flow_;
  MonoTime opened_;
  // The tails that are not over. They bound the containers below.
  std::set<TailPointer> tails_;
  std::map<uint64_t, TailPointer> by_id_;
  std::set<TailPointer> due_;
  // Their receivers are full.
  std::set<TailPointer> full_;
  v1::TailManyRequest unsent_;
  uint64_t last_id_ = 0;
  std::optional<EventLoop::TimerId> flush_;
};

}  // namespace quorum::client
