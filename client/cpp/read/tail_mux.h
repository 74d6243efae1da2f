// TailMux: multiplexes many tails (streaming reads of one partition each) over one TailMany gRPC
// stream. Each behaves as with a stream of its own (TailFlow).
//
// A tail that fails with a transient error is retried after a backoff, from the position of its
// TailCursor. After a reconnect all tails resume in that way. The stream opens with the first tail.
// Backpressure: the stream is not read while the receiver of any tail is full.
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
#include <string>
#include <utility>

#include "client/cpp/calls/client_core.h"
#include "client/cpp/calls/duplex_flow.h"
#include "client/cpp/calls/retry_policy.h"
#include "client/cpp/read/tail_cursor.h"
#include "quorum/v1/log.pb.h"

namespace quorum::client {

// One tail of a TailMux. Its receiver may call any function of the TailMux. A tail that is removed
// gets no last event.
class MuxedTail : public TailDelivery {
 public:
  using TailDelivery::TailDelivery;

  // Gets the cause while no node serves the tail, and then once an empty text. May be empty.
  std::function<void(const std::string& cause)> on_trouble;

  // Only the TailMux uses these members. The tail's id on the current stream; 0 if it is not on it.
  uint64_t id = 0;
  std::optional<Offset> min_offset;
  // Both are empty while a node serves it.
  std::optional<MonoTime> failing_since;
  std::optional<RetryPolicy> retry;
  bool has_trouble = false;
};

class TailMux : public std::enable_shared_from_this<TailMux> {
 public:
  using TailPointer = std::shared_ptr<MuxedTail>;

  // `options.timeout` is how long a tail may be without a node that serves it.
  TailMux(ClientCore& core, CallOptions options) : core_(core), options_(std::move(options)) {}

  void Add(const TailPointer& tail);
  // Does nothing if the tail is over.
  void Remove(const TailPointer& tail);
  // Pauses the tail until Add resumes it. Only for a tail that is being served.
  void Suspend(const TailPointer& tail);
  // Checks that the serving node is alive, because a caller waits; see CallFlow::ProbeNode.
  void ProbeNode();
  // Adds the tail, or reopens it at its position, with this TailSpec::min_offset. It then reports
  // progress once it has passed that offset, even if only control records lie on the way.
  void AwaitOffset(const TailPointer& tail, Offset min_offset);
  // Removes all tails, and closes the stream.
  void Stop();

 private:
  using Flow = DuplexFlow<v1::TailManyRequest, v1::TailManyResponse>;

  void OpenStream();
  void OnOpen();
  void OnMessage(v1::TailManyResponse& message);
  void WatchSilence();
  void OnResponse(const TailPointer& tail, v1::TailResponse response);
  void OnTailEnd(const TailPointer& tail, const google::rpc::Status& status);
  // Delivers the last event. `error` is null if the cursor is done.
  void Conclude(const TailPointer& tail, const Error* error);
  // The tail's receiver has room again. Resumes reading if no other one is full.
  void NoteRoom(const TailPointer& tail);
  void TakeOffStream(MuxedTail* tail);
  void FlushSoon();
  // Sends the pending removals, and adds the tails of `due_` to the stream.
  void Flush();

  ClientCore& core_;
  const CallOptions options_;

  // Null before the first tail, and after a failure that has ended all tails.
  std::shared_ptr<Flow> flow_;
  MonoTime opened_;
  // The tails that are neither over nor suspended. They bound the containers below.
  std::set<TailPointer> tails_;
  std::map<uint64_t, TailPointer> by_id_;
  // The ids whose next message may be large: they are new, or behind.
  std::set<uint64_t> behind_;
  std::set<TailPointer> due_;
  // Their receivers are full.
  std::set<TailPointer> full_;
  v1::TailManyRequest unsent_;
  uint64_t last_id_ = 0;
  std::optional<EventLoop::TimerId> flush_;
};

}  // namespace quorum::client
