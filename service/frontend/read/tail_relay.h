// TailRelay serves a Tail on a node that has no usable replica of the partition: it opens a Tail to
// another node and passes its messages on to the client.
//
// It tries the replicas one after the other until one of them sends a message. From then on it
// stays with that replica: if that replica's stream ends, the client's stream ends with the same
// status. There is one exception, because partitions move. A node whose replica is deleted under a
// relayed stream ends it with the request for the rest (WithRest), and the stream begins again with
// that request.
//
// The other node may be cut off or hang. So the relay asks it for a heartbeat each second, and ends
// if that stays away. The client gets only the heartbeats that have news or that it has asked for.
// The search for a replica is short if no node answers or if a replica is stalled, because the
// client may know a node that is better off.
//
// Back-pressure: the next message is read only when Next is called, so one message at a time is in
// memory.
//
// Lifecycle: Start, then Next after each message, until on_end has run. Thread: any, one call at a
// time; Cancel at any time.

#pragma once

#include <grpcpp/client_context.h>
#include <grpcpp/support/byte_buffer.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/base/thread_annotations.h"
#include "quorum/v1/log.pb.h"
#include "service/base/mutex.h"
#include "service/frontend/read/answer_watch.h"
#include "service/frontend/routing/client_parts.h"
#include "service/frontend/routing/routed_call.h"

namespace quorum::transport {

// Returns the error with the request for the rest of the stream as a detail.
grpc::Status WithRest(const CallError& error, const v1::TailRequest& rest);
// Returns the request that WithRest has added, as a client would send it; nothing if there is none.
std::optional<v1::TailRequest> RestIn(const grpc::Status& status);

class TailRelay : public RoutedCall {
 public:
  using OnMessage = std::function<void(grpc::ByteBuffer)>;
  // Gets the status for the client: that of the other node, or an error if no node could be asked.
  // The status has a rest (RestIn) if the stream can go on.
  using OnEnd = std::function<void(const grpc::Status&)>;

  // `caller` and `request` are the client's, and `stall` that of this node's replica.
  TailRelay(ClientParts& parts, std::shared_ptr<const Caller> caller, v1::TailRequest request,
            shard::Stall stall, OnMessage on_message, OnEnd on_end);

  void Next();
  void Cancel();
  // The other node has a backlog or a snapshot for this stream, so Next brings records at once.
  bool is_behind() const { return is_behind_; }

 private:
  class Call;

  std::variant<FoundPartition, CallError> Find() const override;
  void TryHere() override;
  void TryAt(NodeId target, const std::shared_ptr<grpc::Channel>& channel) override;
  void Answer() override { on_end_(status_); }
  void Refuse(const CallError& error) override;

  // Cancels the call if its next message has not come at `due`.
  void Watch(const std::shared_ptr<Call>& call, MonoTime due);
  void OnCallMessage(const grpc::ByteBuffer& message);
  // The other node's stream has ended. `begun` is true if it has sent at least one message.
  // `silent` is true if Watch has ended it.
  void OnCallDone(const grpc::Status& status, bool begun, bool silent);
  bool IsCancelled() const;
  bool IsOnlyHere(const FoundPartition& place) const;

  v1::TailRequest request_;
  // The interval that the client has asked for.
  const Duration progress_interval_;
  const std::shared_ptr<AnswerWatch> watch_;
  const OnMessage on_message_;
  const OnEnd on_end_;
  // Whether the catalog has named a replica on another node since the start.
  mutable bool had_others_ = false;
  // The error of the first stalled replica; OK if there was none.
  grpc::Status stalled_;
  // No further attempt begins after this time.
  MonoTime search_until_;
  // How long the next attempt may take to bring its first message.
  Duration first_wait_;
  uint64_t ticket_ = 0;
  // How long the next message may take. It may be as large as the last one, on a slow line.
  Duration silence_max_ = Duration::zero();
  // The next message begins a backlog or a snapshot. It is not watched, so that a stream gets at
  // least one message of any size through.
  bool expects_bulk_ = false;
  bool is_behind_ = false;
  // When the last message was passed on, and its content without `as_of` if it was a progress.
  MonoTime passed_at_;
  std::string passed_progress_;

  mutable Mutex mutex_;
  std::shared_ptr<Call> call_ ABSL_GUARDED_BY(mutex_);
  bool cancelled_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace quorum::transport
