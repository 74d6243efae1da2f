// PooledStream is the caller's end of a stream that carries one call after the other.
//
// Lifecycle: it lives until the stream has ended, and longer if somebody holds it.
//
// Thread: any. Completions run on one poller.

#pragma once

#include <grpcpp/channel.h>
#include <grpcpp/client_context.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/support/byte_buffer.h>
#include <grpcpp/support/status.h>

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/base/thread_annotations.h"
#include "service/base/mutex.h"
#include "service/base/time.h"
#include "service/transport/runtime/poller.h"

namespace quorum::transport {

class PooledStream : public std::enable_shared_from_this<PooledStream> {
 public:
  // If the status is not OK, the stream has ended. `peer` is as grpc::ClientContext::peer().
  using Done = std::function<void(const grpc::Status& status, const grpc::ByteBuffer& answer,
                                  const std::string& peer)>;

  // Opens a stream, and makes the first call. Cancelling `context` ends the stream. `on_end` runs
  // after its last completion.
  static void Open(const std::shared_ptr<grpc::Channel>& channel, const std::string& path,
                   std::shared_ptr<grpc::ClientContext> context, std::function<void()> on_end,
                   const std::function<void(const std::shared_ptr<PooledStream>&)>& first_call);

  // Sends `request`, while no other call is outstanding. `done` runs once. A time-out ends the
  // stream, with DEADLINE_EXCEEDED. Returns false, and does nothing, if the stream has ended.
  bool Call(const grpc::ByteBuffer& request, Duration timeout, Done done);
  void Cancel() { context_->TryCancel(); }

 private:
  using Steady = std::chrono::steady_clock;

  PooledStream(std::shared_ptr<grpc::ClientContext> context, std::function<void()> on_end);
  void Watch() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void OnTimer(Steady::time_point set_for);
  void OnAnswer(bool ok);
  void OnStatus(bool ok);
  // Counts the end of an operation.
  void Release(bool ok);
  const std::string& Peer();

  const std::shared_ptr<grpc::ClientContext> context_;
  const std::function<void()> on_end_;
  Poller& poller_ = Poller::Near();
  // Lies in memory that belongs to `context_`.
  std::unique_ptr<grpc::GenericClientAsyncReaderWriter> stream_;
  std::shared_ptr<PooledStream> self_;
  grpc::ByteBuffer request_;
  grpc::ByteBuffer answer_;
  grpc::Status status_;
  std::string peer_;

  Mutex mutex_;
  // The operations that have not ended: start, headers, status, and that of a call.
  int open_ ABSL_GUARDED_BY(mutex_) = 3;
  bool ended_ ABSL_GUARDED_BY(mutex_) = false;
  bool timed_out_ ABSL_GUARDED_BY(mutex_) = false;
  // Empty while no call is outstanding.
  Done done_ ABSL_GUARDED_BY(mutex_);
  Steady::time_point deadline_ ABSL_GUARDED_BY(mutex_);
  // The time of the next timer. One timer serves many calls, because setting one has a price.
  std::optional<Steady::time_point> timer_ ABSL_GUARDED_BY(mutex_);

  MemberEvent<PooledStream, &PooledStream::Release> begun_{this};
  MemberEvent<PooledStream, &PooledStream::OnAnswer> answered_{this};
  MemberEvent<PooledStream, &PooledStream::OnStatus> finished_{this};
};

}  // namespace quorum::transport
