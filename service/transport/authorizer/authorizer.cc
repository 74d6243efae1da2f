#include "service/transport/authorizer/authorizer.h"

#include <chrono>
#include <optional>

#include "absl/base/thread_annotations.h"
#include "absl/strings/string_view.h"
#include "base/mutex.h"
#include "service/rpc/call_error.h"
#include "service/transport/authorizer/call_authorizer.h"
#include "service/transport/runtime/poller_scheduler.h"

namespace quorum::transport {
namespace {

// A gRPC client whose health check fails sends no call at all, so it would never learn why. After
// UNIMPLEMENTED it goes on without health checks.
grpc::Status RefusalAtTheAuthorizer(const MethodRules& rules, CallError error) {
  const bool denied = error.reason() == v1::ERROR_REASON_UNAUTHENTICATED ||
                      error.reason() == v1::ERROR_REASON_ACCESS_DENIED;
  if (denied && absl::string_view(rules.name()) == "grpc.health.v1.Health/Watch") {
    error.WithCode(grpc::StatusCode::UNIMPLEMENTED);
  }
  if (rules.streams_requests() && rules.streams_responses()) error.With("answered", 0);
  return error.ToGrpc();
}

}  // namespace

// Flushes the audit log each second. A timer cannot be cancelled, so it may outlive the authorizer.
class Authorizer::AuditTimer : public std::enable_shared_from_this<AuditTimer> {
 public:
  explicit AuditTimer(AuditLog* log) : log_(log) {}

  void Run() {
    MutexLock lock(&mutex_);
    if (log_ == nullptr) return;
    log_->Flush();
    PollerScheduler().RunAfter(std::chrono::seconds(1),
                               [self = shared_from_this()] { self->Run(); });
  }

  void Stop() {
    MutexLock lock(&mutex_);
    log_ = nullptr;
  }

 private:
  Mutex mutex_;
  AuditLog* log_ ABSL_GUARDED_BY(mutex_);
};

Authorizer::Authorizer(AuthorizerParts parts)
    : state_(std::move(parts)), audit_timer_(std::make_shared<AuditTimer>(&state_.audit)) {
  for (const Poller* poller : Poller::All()) rounds_[poller] = std::make_shared<StreamRechecker>();
  audit_timer_->Run();
}

Authorizer::~Authorizer() { audit_timer_->Stop(); }

void Authorizer::Guard(Service& service) {
  service.WrapHandlers([this](const Method& method, Service::Handler handler) {
    return [this, &rules = rules_.emplace_back(method),
            serve = std::move(handler)](ServerCall& call) { Enter(rules, serve, call); };
  });
}

void Authorizer::Enter(const MethodRules& rules, const Service::Handler& handler,
                       ServerCall& call) {
  const auto caller = std::make_shared<CallAuthorizer>(state_, rules, call);
  if (std::optional<CallError> error = caller->Admit()) {
    return call.Finish(RefusalAtTheAuthorizer(rules, *std::move(error)));
  }
  if (caller->is_between_nodes()) {
    call.set_caller(caller);
    return handler(call);
  }
  const bool reviewed =
      (rules.streams_requests() || rules.streams_responses()) && rules.rights().checked_again;
  const auto guarded = std::make_shared<GuardedCall>(
      call, caller, state_.clock, reviewed ? rounds_.at(&Poller::Near()).get() : nullptr);
  call.Keep(guarded);
  handler(*guarded);
}

}  // namespace quorum::transport
