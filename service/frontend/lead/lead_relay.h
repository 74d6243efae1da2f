// LeadRelay is one attempt to relay the stream of a member or a watcher to the coordinator.
//
// The coordinator cannot tell from the end of this stream whether the member or this node has gone.
// So the relay says `closed` if it has seen the member close its stream, and cancels its call in
// every other case.
//
// Lifecycle: it lives until its call has ended, which may be after the client's. Thread: the lead
// thread; the events of gRPC are posted there.

#pragma once

#include <grpcpp/channel.h>
#include <grpcpp/client_context.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/support/byte_buffer.h>
#include <grpcpp/support/status.h>

#include <deque>
#include <functional>
#include <memory>
#include <string>

#include "absl/strings/string_view.h"
#include "service/base/time.h"
#include "service/frontend/lead/client_stream.h"
#include "service/frontend/lead/lead_thread.h"
#include "service/transport/runtime/outstanding_calls.h"
#include "service/transport/runtime/poller.h"

namespace quorum::transport {

class LeadRelay : public std::enable_shared_from_this<LeadRelay> {
 public:
  // Gets the status of the call. If `taken` is false, the other node has not acknowledged the
  // stream, and the client has got nothing.
  using OnEnd = std::function<void(const grpc::Status&, bool taken)>;

  struct Target {
    std::shared_ptr<grpc::Channel> channel;
    bool is_member = false;
    // The `join`, or the request of the watcher.
    grpc::ByteBuffer first;
    absl::string_view principal;
    std::string founding;
  };

  LeadRelay(OutstandingCalls& calls, std::shared_ptr<LeadThread> thread,
            std::shared_ptr<ClientStream> client, OnEnd on_end);

  // The client's stream must not be over.
  void Start(const Target& target);

 private:
  // Runs a member function of the relay on the lead thread.
  class Posted final : public Event {
   public:
    Posted(LeadRelay* relay, void (LeadRelay::*handle)(bool)) : relay_(relay), handle_(handle) {}
    void OnEvent(bool ok) override;

   private:
    LeadRelay* const relay_;
    void (LeadRelay::*const handle_)(bool);
  };

  void Drop(Upstream::Cause cause);
  // Cancels the call after `wait`. With `unless_taken`, only if it has no acknowledgement by then.
  void CancelAfter(Duration wait, bool unless_taken);
  void Write(const grpc::ByteBuffer& message);
  void WriteNext();
  void OnWritten(bool ok);
  void OnRead(bool ok);
  void OnFinished(bool ok);
  void EndIfDone();

  OutstandingCalls& calls_;
  const std::shared_ptr<LeadThread> thread_;
  const std::shared_ptr<ClientStream> client_;
  OnEnd on_end_;
  bool is_member_ = false;
  std::shared_ptr<LeadRelay> self_;

  const std::shared_ptr<grpc::ClientContext> context_ = std::make_shared<grpc::ClientContext>();
  // Lies in memory that belongs to `context_`.
  std::unique_ptr<grpc::GenericClientAsyncReaderWriter> call_;
  Posted written_{this, &LeadRelay::OnWritten};
  Posted read_{this, &LeadRelay::OnRead};
  Posted finished_{this, &LeadRelay::OnFinished};

  // At most one message of the member, and `closed`.
  std::deque<grpc::ByteBuffer> unwritten_;
  // Lets the client's stream read its next message.
  std::function<void()> next_;
  grpc::ByteBuffer message_;
  grpc::Status status_;
  bool writing_ = false;
  bool reads_ = false;
  bool taken_ = false;
  // The last read has failed, and the status has come.
  bool closing_ = false;
  bool has_status_ = false;
};

}  // namespace quorum::transport
