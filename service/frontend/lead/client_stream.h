// ClientStream is one gRPC stream of LeadService, which assigns partitions to a group of writers as
// a consumer group does to readers. The client is a member of the group, or a watcher that only
// observes the owners. The stream's other side, the *upstream*, is the group's coordinator on this
// node (lead_driver.h) or a relay to another node (lead_relay.h). A relayed stream is a
// ClientStream on both nodes.
//
// The upstream never waits for a client. Messages queue here, and a member that does not read them
// is disconnected. A watcher only keeps the newest one.
//
// Lifecycle: the call keeps it. Thread: the lead thread, unless a function says otherwise.

#pragma once

#include <grpcpp/support/byte_buffer.h>
#include <grpcpp/support/status.h>

#include <atomic>
#include <chrono>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <optional>

#include "base/time.h"
#include "quorum/v1/lead.pb.h"
#include "service/frontend/lead/lead_thread.h"
#include "service/lead/events.h"
#include "service/rpc/call_error.h"
#include "service/rpc/dispatch/request_reader.h"
#include "service/rpc/server_call.h"

namespace quorum::frontend {

// A member is disconnected if its send queue exceeds this size, or one write exceeds this timeout.
inline constexpr size_t kLeadQueueBytesMax = size_t{4} << 20;
inline constexpr Duration kLeadWriteWaitMax = std::chrono::seconds(10);
inline constexpr Duration kJoinWaitMax = std::chrono::seconds(10);

struct Upstream {
  using Cause = lead::StreamGone::Cause;

  // Takes a message of a member after its `join`. The next one waits for ClientStream::Resume.
  std::function<void(const v1::LeadRequest&)> pass;
  // The stream is over, and End was not called.
  std::function<void(Cause)> drop;
};

class ClientStream final : public Reactor, public std::enable_shared_from_this<ClientStream> {
 public:
  using OnJoin =
      std::function<void(const std::shared_ptr<ClientStream>&, const v1::LeadRequest::Join&)>;

  // Runs on the call's poller (its gRPC completion-queue thread). The node ends the stream at
  // `end`, before the maximum connection age (connection_ages.h).
  ClientStream(ServerCall& call, std::shared_ptr<LeadThread> thread, const Clock& clock,
               MonoTime end);

  // One of the two must be called at once, on the call's poller. `on_join` gets the first message,
  // after validation. It runs on that poller, so it may use the call.
  void StartMember(const RequestReader& reader, OnJoin on_join);
  void StartWatcher();

  // Replaces the upstream of an earlier attempt. The stream must not be over.
  void Attach(Upstream upstream);
  // Tells a relaying node that this node coordinates, before the first real message.
  void Acknowledge();
  void Send(grpc::ByteBuffer message);
  // Backpressure: the upstream is ready for the member's next message.
  void Resume();
  // Ends the stream after its queued messages. The upstream is not called again.
  void End(const grpc::Status& status);
  // Ends the stream at once, and tells the upstream that the member may still be alive.
  void Fail(const CallError& error) { Abort(error.ToGrpc(), Upstream::Cause::kInterrupted); }

  bool is_member() const { return reader_.has_value(); }
  // Thread: any.
  bool is_over() const { return over_; }

 private:
  void OnReadDone(bool ok) override;
  void OnWriteDone(bool ok) override;
  void OnCancel() override { OnClientGone(); }
  void OnStop() override;
  void OnDone() override {}

  // These run on the poller.
  void Post(std::function<void()> work);
  void OnClientGone();
  std::optional<CallError> CheckKind(const v1::LeadRequest& request) const;

  void Take(const v1::LeadRequest& request);
  void Queue(grpc::ByteBuffer message);
  void WriteNext();
  void Abort(const grpc::Status& status, Upstream::Cause cause);
  void Finish(const grpc::Status& status);
  // Ends the stream if one of its deadlines has passed, and sets the timer otherwise.
  void ProcessTimers();

  const std::shared_ptr<LeadThread> thread_;
  const Clock& clock_;
  const MonoTime end_;
  LeadTimer alarm_;

  // Only the poller changes these. Absent for a watcher.
  std::optional<RequestReader> reader_;
  OnJoin on_join_;
  grpc::ByteBuffer wire_;
  MonoTime heard_at_;
  bool has_joined_ = false;
  // Another node relays the stream, and holds the member's own connection.
  bool is_relayed_ = false;

  std::optional<Upstream> upstream_;
  MonoTime join_due_ = kNever;
  bool has_sent_ = false;
  // The upstream has the member's last message, and no read is outstanding.
  bool awaits_upstream_ = false;
  std::deque<grpc::ByteBuffer> queue_;
  size_t queue_bytes_ = 0;
  std::optional<MonoTime> writing_since_;
  // The final status, which is sent after the queued messages.
  std::optional<grpc::Status> last_;
  std::atomic<bool> over_{false};
  bool finished_ = false;
};

}  // namespace quorum::frontend
