// TailRelay serves a tail on a node that has no usable replica of the partition: it passes the
// messages of another node on to the client.
//
// The problem: a stream of its own for each tail costs both nodes memory and heartbeats. But tails
// that share a TailMany also share its flow control, so one slow client would stop all of them.
//
// The idea: a tail with a backlog has its own stream (relay_call.h), which is read at the client's
// pace. Once it has caught up, it moves to the shared one (relay_links.h). If its client falls
// behind there, the relay drops the surplus, and opens a stream of its own again. Each move resumes
// behind the last message that the relay has kept, so the client notices none.
//
// If the other node ends the tail, the client's stream ends with the same status. There is one
// exception, because partitions move: a node whose replica is deleted ends the tail with the
// request for the rest (WithResumeRequest), and the owner of the relay begins again with that
// request.
//
// Lifecycle: Start, then OnSent after each message, until on_end has run or Cancel. Thread: any.

#pragma once

#include <grpcpp/support/byte_buffer.h>

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/base/thread_annotations.h"
#include "absl/strings/string_view.h"
#include "base/mutex.h"
#include "quorum/v1/log.pb.h"
#include "service/frontend/read/relay_call.h"
#include "service/frontend/read/relay_links.h"
#include "service/frontend/read/tail_sink.h"
#include "service/frontend/routing/client_parts.h"

namespace quorum::frontend {

class TailRelay : public std::enable_shared_from_this<TailRelay> {
 public:
  // Runs after the client has taken the last message.
  using OnEnd = std::function<void(const grpc::Status&)>;

  // `caller` and `request` are the client's.
  TailRelay(ClientParts& parts, RelayLinks& links, std::shared_ptr<const Caller> caller,
            v1::TailRequest request, std::shared_ptr<TailSink> sink, OnEnd on_end);

  // `stall` is that of this node's replica.
  void Start(shard::Stall stall) { GoOn(stall); }
  void OnSent();
  void Cancel();

 private:
  // Does the next thing for a client that waits: sends, ends, reads, or opens a stream.
  void GoOn(shard::Stall stall = shard::Stall::kNone) ABSL_LOCKS_EXCLUDED(mutex_);
  std::shared_ptr<RelayCall> NewCall(shard::Stall stall) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void OnOwnMessage(uint64_t source, const grpc::ByteBuffer& message, NodeId node,
                    PeerChannel& channel);
  void JoinLink(NodeId node, PeerChannel& channel) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void OnLinkMessage(uint64_t source, absl::string_view message);
  void OnSourceEnd(uint64_t source, const grpc::Status& status);
  // Moves the position behind the message, and queues it unless it is a heartbeat that the client
  // has not asked for.
  void Keep(const grpc::ByteBuffer& message, v1::TailResponse outline)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Leaves the own stream or the link. Their late messages are ignored.
  void LeaveSource() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  ClientParts& parts_;
  RelayLinks& links_;
  const std::shared_ptr<const Caller> caller_;
  const std::shared_ptr<TailSink> sink_;
  const OnEnd on_end_;
  // The interval that the client has asked for.
  const Duration progress_interval_;

  Mutex mutex_;
  // Asks for the rest of the stream, behind the last message that was kept.
  v1::TailRequest request_ ABSL_GUARDED_BY(mutex_);
  // At most one of these two is set. `source_` counts their changes.
  std::shared_ptr<RelayCall> call_ ABSL_GUARDED_BY(mutex_);
  std::shared_ptr<void> link_ ABSL_GUARDED_BY(mutex_);
  uint64_t source_ ABSL_GUARDED_BY(mutex_) = 0;
  // `call_` is asked for a message.
  bool reading_ ABSL_GUARDED_BY(mutex_) = false;
  // The link has brought a message of this tail.
  bool link_has_begun_ ABSL_GUARDED_BY(mutex_) = false;
  // The tail stays on its own stream until then.
  MonoTime joins_after_ ABSL_GUARDED_BY(mutex_) = MonoTime::min();

  // Bounded by kRelayQueueMax.
  std::deque<std::shared_ptr<const TailMessage>> queue_ ABSL_GUARDED_BY(mutex_);
  std::optional<grpc::Status> end_ ABSL_GUARDED_BY(mutex_);
  // The client has taken all that it was sent. False after the end.
  bool client_waits_ ABSL_GUARDED_BY(mutex_) = true;
  bool cancelled_ ABSL_GUARDED_BY(mutex_) = false;
  // The other node has a backlog or a snapshot for this tail, so a read brings records at once.
  bool is_behind_ ABSL_GUARDED_BY(mutex_) = false;
  // How long the next message may take. Absent if it begins a backlog or a snapshot, so that a
  // stream gets at least one message of any size through.
  std::optional<Duration> silence_max_ ABSL_GUARDED_BY(mutex_);
  // When the last message was queued, and its content without `as_of` if it was a progress.
  MonoTime kept_at_ ABSL_GUARDED_BY(mutex_);
  std::string kept_progress_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::frontend
