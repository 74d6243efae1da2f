// GuardedCall is a ServerCall decorator that the handler gets in place of the real call. So it sees
// each message and the end of every call, and no handler needs code for ACLs or quotas.
//
// It can *interrupt* the call: the client gets the error at once, and the handler finds its call
// cancelled. A stream of requests is interrupted only while it waits for a request. So the error
// guarantees that the request was not executed, and a request that has passed its checks gets its
// true outcome.
//
// It can *slow* (throttle) a Tail (a streaming read) or an upload that exceeds its quota: the
// completion of the handler's read or write is delayed until the token bucket is out of debt.
//
// Lifecycle: the call keeps it. Thread: as ServerCall.

#pragma once

#include <grpcpp/support/byte_buffer.h>
#include <grpcpp/support/status.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "base/time.h"
#include "service/rpc/call_error.h"
#include "service/rpc/server_call.h"
#include "service/transport/authorizer/call_authorizer.h"
#include "service/transport/runtime/poller.h"

namespace quorum::transport {

// How often open streams are rechecked. A token bucket holds one second of quota, so this
// granularity costs a throttled stream no throughput.
inline constexpr Duration kStreamRecheckInterval = std::chrono::milliseconds(200);

class GuardedCall;

// Rechecks the open streams of one poller (gRPC completion-queue thread). Thread: that poller.
class StreamRechecker : public std::enable_shared_from_this<StreamRechecker> {
 public:
  void Add(GuardedCall* stream);
  void Remove(GuardedCall* stream) { streams_.erase(stream); }

 private:
  void Schedule();

  std::set<GuardedCall*> streams_;
  bool scheduled_ = false;
};

class GuardedCall final : public ServerCall, private Reactor {
 public:
  // On the call's poller. `caller` has passed Admit. `round` is null for a unary call.
  GuardedCall(ServerCall& call, const std::shared_ptr<CallAuthorizer>& caller, const Clock& clock,
              StreamRechecker* round);

  // Interrupts the stream if it has lost its permission, and resumes it if its throttling is over.
  void Review();

  Duration remaining() const override { return call_.remaining(); }
  std::optional<absl::string_view> Header(absl::string_view key) const override {
    return call_.Header(key);
  }
  size_t HeaderCount(absl::string_view key) const override { return call_.HeaderCount(key); }
  const CallOrigin& origin() const override { return call_.origin(); }
  std::string RemoteAddress() const override { return call_.RemoteAddress(); }
  bool IsCancelled() const override;
  bool IsInterrupted() const override;
  bool IsStopping() const override { return call_.IsStopping(); }
  CallHost* host() const override { return call_.host(); }
  void AddTrailer(const char* key, const std::string& value) override;
  void Keep(std::shared_ptr<void> object) override { call_.Keep(std::move(object)); }
  void Bind(Reactor* reactor) override { handler_ = reactor; }
  void Read(grpc::ByteBuffer* into) override;
  void Write(grpc::ByteBuffer* message) override;
  void WriteAndRead(grpc::ByteBuffer* message, grpc::ByteBuffer* into) override;
  void Finish(const grpc::Status& status) override;
  void Close(grpc::ByteBuffer* last, const grpc::Status& status) override;
  void Cancel() override { call_.Cancel(); }
  void Hold() override { call_.Hold(); }
  void Release() override { call_.Release(); }

 private:
  enum class Operation { kRead, kWrite };
  // A completed operation whose callback is delayed by throttling.
  struct Delay {
    Operation operation = Operation::kRead;
    MonoTime until;
  };

  void OnReadDone(bool ok) override;
  void OnWriteDone(bool ok) override;
  void OnCancel() override;
  void OnStop() override;
  void OnDone() override;

  // Returns true if the operation's callback is delayed by throttling.
  bool Slow(Operation operation);
  void EndDelay();
  void Deliver(Operation operation, bool ok);
  void Interrupt(CallError error);
  // Returns false if the handler must not end the call, because it has been interrupted.
  bool MarkEnded() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Runs on the poller, outside of any Reactor callback and before OnDone.
  void Later(std::function<void()> run);

  ServerCall& call_;
  CallAuthorizer& judged_;
  const Clock& clock_;
  StreamRechecker* const round_;
  Poller& poller_ = Poller::Near();
  // Only the poller uses these two.
  Reactor* handler_ = nullptr;
  int64_t requests_ = 0;

  // Held while an operation begins, so that none begins during or after an interruption.
  mutable Mutex mutex_;
  bool reading_ ABSL_GUARDED_BY(mutex_) = false;
  bool interrupted_ ABSL_GUARDED_BY(mutex_) = false;
  // By the handler.
  bool ended_ ABSL_GUARDED_BY(mutex_) = false;
  // At most a read and a write, the older one first. Each keeps the call alive (Hold).
  std::vector<Delay> delays_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::transport
