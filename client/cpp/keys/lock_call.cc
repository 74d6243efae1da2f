#include "client/cpp/keys/lock_call.h"

#include <chrono>
#include <utility>

#include "base/check.h"
#include "client/cpp/calls/calls.h"
#include "client/cpp/calls/client_core.h"
#include "client/cpp/calls/duration_message.h"

namespace quorum::client {
namespace {

// A node answers a waiter by then.
constexpr Duration kLockWaitMax = std::chrono::seconds(2);

Error LockLostError(bool was_repeated) {
  Error error = ClientError(google::rpc::ABORTED,
                            "the lock's key has expired or was changed, or its topic is gone");
  error.origin = Error::Origin::kServer;
  error.reason = v1::ERROR_REASON_CONDITION_FAILED;
  error.reason_name = "CONDITION_FAILED";
  error.metadata = {{"outcome", "refused"}, {"lock", "lost"}};
  error.earlier_unproven = was_repeated;
  return error;
}

class LockCall final : public UnaryCall<v1::LockRequest, v1::LockResponse> {
 public:
  LockCall(ClientCore& core, v1::LockRequest request, LockCallOptions options,
           std::function<void(LockAnswer)> done)
      : UnaryCall(core,
                  {CallKind::kIdempotent, std::nullopt, std::move(options.call),
                   options.attempt_time, std::move(options.may_repeat)},
                  std::move(request),
                  {&Prepare, [this](v1::LockRequest* sent, Duration time) { Stamp(sent, time); },
                   nullptr, [this](Result<v1::LockResponse> result) { Tell(std::move(result)); }}),
        waits_since_(options.waits_since),
        done_(std::move(done)) {}

 private:
  static Reader Prepare(NodeStubs& node, grpc::ClientContext* context,
                        const v1::LockRequest& request, grpc::CompletionQueue* queue) {
    return node.keys->PrepareAsyncLock(context, request, queue);
  }

  void Stamp(v1::LockRequest* sent, Duration time_max) {
    sent_at_ = core().loop.Now();
    ++sends_;
    SetTimeout(sent, time_max);
    if (!waits_since_.has_value()) return;
    *sent->mutable_waited() = EncodeDuration(sent_at_ - *waits_since_);
    // A call that has found the lock taken is not late during its wait, so its node gets no probe.
    if (!sent->ticket().empty()) ExpectAnswer(sent_at_ + kLockWaitMax);
  }

  void Tell(Result<v1::LockResponse> result) {
    MonoTime lease_end = MonoTime::min();
    if (result.ok() && result.value().lost()) {
      result = LockLostError(/*was_repeated=*/sends_ > 1);
    } else if (result.ok()) {
      lease_end = sent_at_ + DecodeDuration(result.value().held().valid_for());
    } else if (result.error().code == google::rpc::UNIMPLEMENTED) {
      result = ClientError(google::rpc::UNIMPLEMENTED,
                           "a lock needs KeyService.Lock, which is not served here; upgrade the "
                           "nodes before their clients, and let proxies pass that method");
    }
    done_({std::move(result), lease_end});
  }

  const std::optional<MonoTime> waits_since_;
  const std::function<void(LockAnswer)> done_;
  MonoTime sent_at_;
  int sends_ = 0;
};

}  // namespace

std::shared_ptr<CallFlow> StartLockCall(const KeyCalls& calls, v1::LockRequest request,
                                        LockCallOptions options,
                                        std::function<void(LockAnswer)> done) {
  request.set_topic(calls.topic());
  if (const std::optional<uint32_t> index = calls.partition()) request.set_partition(*index);
  const auto call = std::make_shared<LockCall>(*calls.core(), std::move(request),
                                               std::move(options), std::move(done));
  const bool posted = calls.core()->loop.Post([call] { call->Start(); });
  CHECK(posted) << "a call on a client that was destroyed";
  return call;
}

}  // namespace quorum::client
