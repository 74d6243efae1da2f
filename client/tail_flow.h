// TailFlow: a CallFlow whose attempts are streams. If a stream breaks, ends early or falls silent,
// the flow opens another one at the position of its TailCursor, at the next node that it can reach.
// A node that cannot vouch for being current ends its stream, so the flow leaves that node too.
//
// Thread: the event loop's; the events leave through the ConsumerQueue.

#pragma once

#include <grpcpp/client_context.h>
#include <grpcpp/support/async_stream.h>
#include <grpcpp/support/status.h>

#include <memory>

#include "client/call_flow.h"
#include "client/consumer_queue.h"
#include "client/tail_cursor.h"

namespace quorum::client {

class TailFlow : public CallFlow {
 public:
  // `options.timeout` is how long the tail may be without a node that serves it.
  TailFlow(ClientCore& core, const TailSpec& spec, CallOptions options,
           std::shared_ptr<ConsumerQueue> queue, ConsumerQueue::LanePointer lane);

  // Sets the end of the replay; see TailCursor.
  void NoteReplayEnd(Offset end);

  // True once the last event was delivered.
  bool over() const { return over_; }

 protected:
  void Send(NodeStubs& node) override;
  void CancelSend() override;
  void Finish(const Error* error) override;

 private:
  void Read();
  void OnRead(bool ok);
  // The stream will deliver no more messages. Asks for its status.
  void OnBroken();
  // The stream's status has arrived.
  void OnStreamOver();
  // Fails the stream if the server sends nothing for too long, not even a heartbeat.
  void WatchSilence();
  void StopWatch();
  // Puts an event of `bytes` into the queue. Returns false if reading must pause until there is
  // room.
  bool Deliver(TailEvent event, size_t bytes);

  const Duration silence_max_;
  const std::shared_ptr<ConsumerQueue> queue_;
  const ConsumerQueue::LanePointer lane_;
  TailCursor cursor_;

  // The state of the current stream.
  std::unique_ptr<grpc::ClientContext> context_;
  std::unique_ptr<grpc::ClientAsyncReader<v1::TailResponse>> reader_;
  v1::TailResponse message_;
  grpc::Status status_;
  EventLoop::TimerId watch_;
  bool heard_ = false;
  // True if the stream has brought anything else than the news of a stall.
  bool was_current_ = false;
  bool silent_ = false;
  // True while the flow does not read because the queue is full.
  bool paused_ = false;
  bool over_ = false;
};

}  // namespace quorum::client
