// CarriedCall is a unary NestedCall that a client has sent, such as an operation of
// KeyService.Batch. The meters count it as a call of its own.
//
// Its reactor gets neither OnCancel nor OnStop, and must ask.
//
// Lifecycle: Start, Answer, the carrier's Release, OnIdle. Then the carrier destroys it, before the
// carrier itself ends.
//
// Thread: as ServerCall.

#pragma once

#include <grpcpp/support/byte_buffer.h>
#include <grpcpp/support/slice.h>
#include <grpcpp/support/status.h>

#include <atomic>
#include <utility>

#include "absl/strings/string_view.h"
#include "base/time.h"
#include "service/rpc/call_host.h"
#include "service/rpc/call_meter.h"
#include "service/rpc/nested_call.h"

namespace quorum {

class CarriedCall : public NestedCall {
 public:
  // `deadline` may be kNever. `carrier` must have a host.
  CarriedCall(ServerCall& carrier, const Clock& clock, MonoTime deadline, grpc::Slice request)
      : NestedCall(carrier, clock, deadline), request_(std::move(request)) {}
  ~CarriedCall() override;

  // On the carrier's poller. Answer may run before this returns.
  void Start(absl::string_view path, Admission admission);

  bool IsCancelled() const override {
    return carrier_.IsCancelled() || remaining() <= Duration::zero();
  }
  void Read(grpc::ByteBuffer* into) override;
  void Write(grpc::ByteBuffer* message) override;
  void WriteAndRead(grpc::ByteBuffer* message, grpc::ByteBuffer* into) override;
  void Finish(const grpc::Status& status) override;
  void Close(grpc::ByteBuffer* last, const grpc::Status& status) override;
  void Cancel() override;
  void Hold() override { ++holds_; }
  void Release() override {
    if (--holds_ == 0) OnIdle();
  }

 protected:
  // Gets the outcome, on any thread. `response` is empty unless the status is OK. The carrier must
  // call Release afterwards.
  virtual void Answer(grpc::Slice response, const grpc::Status& status) = 0;
  // On the poller, when nothing uses the call any more.
  virtual void OnIdle() = 0;

 private:
  enum class Phase { kStarting, kAskedWhileStarting, kStarted };

  const grpc::Slice request_;
  CallMeter::Timer timer_;
  // A handler that waits for memory may read on another thread.
  std::atomic<Phase> phase_{Phase::kStarting};
  // The answer is counted in advance.
  std::atomic<int> holds_{1};
};

}  // namespace quorum
