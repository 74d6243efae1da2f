// CarriedCall is a unary call that has arrived inside another call, its *carrier*, such as an
// operation of KeyService.Batch. The server takes it as a call of its own, so it meets the same
// handler, authorizer, quotas, memory budget and meters. It has the carrier's origin and headers.
//
// Its reactor gets neither OnCancel nor OnStop, and must ask. Its trailers are dropped.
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
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "base/time.h"
#include "service/rpc/call_host.h"
#include "service/rpc/call_meter.h"
#include "service/rpc/server_call.h"

namespace quorum {

class CarriedCall : public ServerCall {
 public:
  // `deadline` may be kNever. `carrier` must have a host.
  CarriedCall(ServerCall& carrier, const Clock& clock, MonoTime deadline, grpc::Slice request)
      : carrier_(carrier), clock_(clock), deadline_(deadline), request_(std::move(request)) {}
  ~CarriedCall() override;

  // On the carrier's poller. Answer may run before this returns.
  void Start(absl::string_view path, Admission admission);

  Duration remaining() const override;
  std::optional<absl::string_view> Header(absl::string_view key) const override {
    return carrier_.Header(key);
  }
  size_t HeaderCount(absl::string_view key) const override { return carrier_.HeaderCount(key); }
  const CallOrigin& origin() const override { return carrier_.origin(); }
  std::string RemoteAddress() const override { return carrier_.RemoteAddress(); }
  bool IsCancelled() const override {
    return carrier_.IsCancelled() || remaining() <= Duration::zero();
  }
  bool IsStopping() const override { return carrier_.IsStopping(); }
  void AddTrailer(const char* /*key*/, const std::string& /*value*/) override {}
  void Keep(std::shared_ptr<void> object) override { kept_.push_back(std::move(object)); }
  void Bind(Reactor* reactor) override { reactor_ = reactor; }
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

  ServerCall& carrier_;
  const Clock& clock_;
  const MonoTime deadline_;
  const grpc::Slice request_;
  CallMeter::Timer timer_;
  // A handler that waits for memory may read on another thread.
  std::atomic<Phase> phase_{Phase::kStarting};
  Reactor* reactor_ = nullptr;
  std::vector<std::shared_ptr<void>> kept_;
  // The answer is counted in advance.
  std::atomic<int> holds_{1};
};

}  // namespace quorum
