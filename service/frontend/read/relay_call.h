// RelayCall proxies one client's streaming read to a replica on another node, over a dedicated Tail
// RPC.
//
// It tries the replicas one after the other until one of them sends a message, and stays with that
// one. It gives up early if no node responds or if a replica is stalled (may be stale), because the
// client may reach a healthier node. The other node may be partitioned away or hang, so the call
// asks it for a heartbeat each second, and ends if that times out.
//
// Lifecycle: Start, then Next after each message, until on_end has run. Thread: any, one call at a
// time; Cancel at any time. Only Start may run a hook before it returns.

#pragma once

#include <grpcpp/support/byte_buffer.h>

#include <expected>
#include <functional>
#include <memory>
#include <optional>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "quorum/v1/log.pb.h"
#include "service/frontend/read/response_timer.h"
#include "service/frontend/routing/client_parts.h"
#include "service/frontend/routing/routed_call.h"
#include "service/rpc/peer_calls.h"

namespace quorum::frontend {

// Returns the error, with the request that resumes the stream as a status detail.
grpc::Status WithResumeRequest(const CallError& error, const v1::TailRequest& rest);
// Returns the request that WithResumeRequest has added, if any, as a client would send it.
std::optional<v1::TailRequest> ResumeRequestIn(const grpc::Status& status);

class RelayCall : public RoutedCall {
 public:
  struct Hooks {
    // Gets the node that serves the call, and the channel to it.
    std::function<void(const grpc::ByteBuffer&, NodeId, PeerChannel&)> on_message;
    // Gets the status for the client: that of the other node, or an error if no node could be
    // asked. The status has a request (ResumeRequestIn) if the stream can be resumed.
    std::function<void(const grpc::Status&)> on_end;
  };

  // `stall` is that of this node's replica. `resumes` is true if another node has served the stream
  // before.
  RelayCall(ClientParts& parts, std::shared_ptr<const Caller> caller, v1::TailRequest request,
            shard::Stall stall, bool resumes, Hooks hooks);

  // Reads the next message, and ends the call if it has not come at `due`.
  void Next(MonoTime due);
  void Cancel();

 private:
  std::expected<FoundPartition, CallError> Find() const override;
  void TryHere() override;
  void TryAt(NodeId target, const std::shared_ptr<PeerChannel>& channel) override;
  void Answer() override { hooks_.on_end(status_); }
  void Refuse(const CallError& error) override;

  // Returns false if the call was cancelled.
  bool NoteAnswer();
  void OnStreamEnd(const grpc::Status& status);
  bool IsCancelled() const;
  bool IsOnlyHere(const FoundPartition& place) const;

  v1::TailRequest request_;
  const Hooks hooks_;
  const std::shared_ptr<ResponseTimer> response_timer_;
  // Whether the cluster metadata has named a replica on another node since the start.
  mutable bool had_others_;
  // The error of the first stalled replica; OK if there was none.
  grpc::Status stalled_;
  // No further attempt begins after this time.
  MonoTime search_until_;
  // The next attempt's timeout for its first message.
  Duration first_wait_;
  // Whether the present attempt has brought a message.
  bool begun_ = false;

  mutable Mutex mutex_;
  std::shared_ptr<PeerStream> stream_ ABSL_GUARDED_BY(mutex_);
  // The ResponseTimer ticket of the pending read; 0 if there is none.
  uint64_t ticket_ ABSL_GUARDED_BY(mutex_) = 0;
  // The current attempt has timed out.
  bool silent_ ABSL_GUARDED_BY(mutex_) = false;
  bool cancelled_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace quorum::frontend
