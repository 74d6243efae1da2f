// TailFlow: serves one tail with streams of Tail. If a stream breaks, ends early or falls silent,
// the flow opens another one at the position of its TailCursor, at the next node that it can reach.
// A node that cannot vouch for being current ends its stream, so the flow leaves that node too.
//
// Thread: the event loop's; the events leave through the ConsumerQueue.

#pragma once

#include <memory>

#include "client/cpp/calls/duplex_flow.h"
#include "client/cpp/read/consumer_queue.h"
#include "client/cpp/read/tail_cursor.h"

namespace quorum::client {

class TailFlow : public DuplexFlow<v1::TailRequest, v1::TailResponse> {
 public:
  // `options.timeout` is how long the tail may be without a node that serves it.
  TailFlow(ClientCore& core, const TailSpec& spec, CallOptions options,
           std::shared_ptr<ConsumerQueue> queue, ConsumerQueue::LanePointer lane);

  // Sets the end of the replay; see TailCursor.
  void NoteReplayEnd(Offset end) { tail_.NoteReplayEnd(end); }

  // True once the last event was delivered.
  bool over() const { return tail_.over(); }

 private:
  static Steps StepsOfTail(TailFlow* flow);
  void OnMessage(v1::TailResponse& message);
  void OnEnd(Error status) override;
  // Leaves the stream if the node sends nothing for too long, not even a heartbeat.
  void WatchSilence(Duration usual);

  const Duration progress_interval_;
  TailDelivery tail_;
  bool behind_ = false;
};

// The receiver that puts the events of a tail into a lane of the queue.
TailDelivery::Deliver DeliverTo(std::shared_ptr<ConsumerQueue> queue,
                                ConsumerQueue::LanePointer lane);

}  // namespace quorum::client
