// BudgetedCall is a unary call whose request is read only when the node has memory for it.
//
// The problem: gRPC reads the whole request of a unary call before it calls the service. Thousands
// of large appends could thus use up the memory of the node before any code of ours could refuse
// one. So the server registers the method as a stream with one message in each direction. The bytes
// on the wire are the same, and clients see a unary call, but the server decides when to read the
// message.
//
//   arrives -> [waits for memory] -> message is read -> served -> answered
//
// A call that gets no memory in time is refused with THROTTLED. Its request has not been read, so
// it was certainly not executed.
//
// Lifecycle: Start makes the call, which lives until gRPC is done with it. Thread: any; mutex_
// makes sure that the call ends only once.

#pragma once

#include <grpcpp/impl/codegen/proto_utils.h>
#include <grpcpp/support/byte_buffer.h>
#include <grpcpp/support/server_callback.h>

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "service/base/mutex.h"
#include "service/base/time.h"
#include "service/transport/common/call_error.h"
#include "service/transport/common/wire_limits.h"
#include "service/transport/entrance/request_parser.h"
#include "service/transport/routing/call_options.h"
#include "service/transport/routing/client_parts.h"
#include "service/transport/routing/memory_budget.h"

namespace quorum::transport {

// The memory that gRPC uses for a call whose message has not been asked for: the first bytes of the
// message, which the client may send at once, and the objects of the call.
inline constexpr size_t kUnreadCallBytes = kStreamWindowBytes + (8 << 10);
// How long a call waits for memory. After a longer wait the client's own time-out could come before
// the refusal, and a time-out does not tell the client that nothing was executed.
inline constexpr Duration kMemoryWaitMax = std::chrono::milliseconds(500);
// A call whose message takes longer to arrive is refused if other calls wait for memory.
inline constexpr Duration kArrivalMax = std::chrono::seconds(5);

// `Request` has the parsed request in its member `message`, and a function `Parse` that is like
// RequestParser::Parse. It may refer to the bytes that it has parsed.
template <typename Request, typename Response>
class BudgetedCall final : public grpc::ServerBidiReactor<grpc::ByteBuffer, grpc::ByteBuffer>,
                           public std::enable_shared_from_this<BudgetedCall<Request, Response>> {
 public:
  using Answer = std::function<void(const grpc::Status&)>;
  // Fills the response, then calls `answer` once. Request and response live until then.
  using Handler = void (*)(ClientParts&, const Request&, const CallOptions&, Response*,
                           const Answer& answer);

  // The message is read when there is memory for one of `usual_max` bytes. Once it has arrived, its
  // real size is charged instead. gRPC keeps the returned pointer until OnDone.
  static BudgetedCall* Start(ClientParts& parts, grpc::CallbackServerContext* context,
                             const RequestParser& parser, size_t usual_max, Handler handler) {
    const std::shared_ptr<BudgetedCall> call(new BudgetedCall(parts, context, parser, handler));
    call->self_ = call;
    call->Begin(usual_max);
    return call.get();
  }

  void OnReadDone(bool ok) override {
    {
      MutexLock lock(&mutex_);
      arrived_ = true;
      if (ended_) return;
    }
    parts_.memory.Settled(lingering_);
    if (!ok) {
      End(grpc::Status(grpc::StatusCode::CANCELLED, "the client has gone"));
      return;
    }
    if (const auto unread = flat_.Take(&message_)) return End(unread->ToGrpc());
    size_t bytes = flat_.bytes().size();
    std::optional<CallError> error = request_.Parse(parser_, flat_.bytes(), &bytes);
    charge_.Resize(kRequestCopies * bytes);
    CallOptions options;
    if (!error.has_value()) error = ReadOptions(parts_, *context_, request_.message, &options);
    if (error.has_value()) return End(error->Refused().ToGrpc());
    handler_(parts_, request_, options, &response_,
             [this](const grpc::Status& status) { End(status); });
  }

  void OnCancel() override {
    if (GiveUpWaiting()) End(grpc::Status(grpc::StatusCode::CANCELLED, "the client has gone"));
  }

  void OnDone() override {
    // Released here and not by the destructor: a timer may hold a reference to this call for longer
    // than the budget lives.
    unread_.Release();
    charge_.Release();
    self_.reset();
  }

 private:
  BudgetedCall(ClientParts& parts, grpc::CallbackServerContext* context,
               const RequestParser& parser, Handler handler)
      : parts_(parts), context_(context), parser_(parser), handler_(handler) {}

  void Begin(size_t usual_max) {
    unread_ = parts_.memory.Take(MemoryUse::kUnread, kUnreadCallBytes);
    if (!unread_) {
      End(NoMemory());
      return;
    }
    const uint64_t waiting =
        parts_.memory.Await(MemoryUse::kRequests, kRequestCopies * usual_max,
                            [self = this->shared_from_this()](MemoryBudget::Charge charge) {
                              self->Read(std::move(charge));
                            });
    if (waiting == 0) return;
    {
      MutexLock lock(&mutex_);
      // Await may have called Read on another thread already.
      if (reading_) return;
      waiting_ = waiting;
    }
    RunAfter(kMemoryWaitMax, [self = this->shared_from_this()] { self->EndWait(); });
  }

  // Ends the wait for memory. Returns false if the call did not wait any more. The budget is not
  // used in that case, because a late timer may run after the last call has ended, and the budget
  // with it.
  bool GiveUpWaiting() {
    uint64_t waiting = 0;
    {
      MutexLock lock(&mutex_);
      waiting = std::exchange(waiting_, 0);
    }
    return waiting != 0 && parts_.memory.GiveUp(MemoryUse::kRequests, waiting);
  }

  void EndWait() {
    if (!GiveUpWaiting()) return;
    parts_.memory.EndSlow(parts_.clock.Now() - kArrivalMax);
    End(NoMemory());
  }

  void Read(MemoryBudget::Charge charge) {
    {
      MutexLock lock(&mutex_);
      reading_ = true;
      waiting_ = 0;
    }
    charge_ = std::move(charge);
    unread_.Release();
    lingering_ = parts_.memory.Linger(parts_.clock.Now(),
                                      [self = this->shared_from_this()] { self->EndSlowRead(); });
    StartRead(&message_);
  }

  // Refuses the call only while its message arrives. After that the request may be executed, and a
  // refusal could be wrong.
  void EndSlowRead() {
    {
      MutexLock lock(&mutex_);
      if (arrived_ || std::exchange(ended_, true)) return;
    }
    Finish(NoMemory());
  }

  grpc::Status NoMemory() {
    return Throttled("this node has no memory left for calls")
        .WithRetryAfter(parts_.memory.RetryDelay(parts_.clock.Now()))
        .Refused()
        .ToGrpc();
  }

  void End(const grpc::Status& status) {
    {
      MutexLock lock(&mutex_);
      if (std::exchange(ended_, true)) return;
    }
    if (!status.ok()) {
      Finish(status);
      return;
    }
    bool own_buffer = false;
    const grpc::Status encoded =
        grpc::SerializationTraits<Response>::Serialize(response_, &answer_, &own_buffer);
    if (!encoded.ok()) {
      Finish(encoded);
      return;
    }
    StartWriteAndFinish(&answer_, grpc::WriteOptions(), status);
  }

  ClientParts& parts_;
  grpc::CallbackServerContext* const context_;
  const RequestParser& parser_;
  const Handler handler_;
  std::shared_ptr<BudgetedCall> self_;
  MemoryBudget::Charge unread_;
  MemoryBudget::Charge charge_;
  uint64_t lingering_ = 0;
  grpc::ByteBuffer message_;
  FlatMessage flat_;
  Request request_;
  Response response_;
  grpc::ByteBuffer answer_;

  Mutex mutex_;
  // The number under which the call waits for memory; 0 if it does not wait.
  uint64_t waiting_ ABSL_GUARDED_BY(mutex_) = 0;
  // There is memory for the message.
  bool reading_ ABSL_GUARDED_BY(mutex_) = false;
  // The read of the message has ended, with or without a message.
  bool arrived_ ABSL_GUARDED_BY(mutex_) = false;
  bool ended_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace quorum::transport
