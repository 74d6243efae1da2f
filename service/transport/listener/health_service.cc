#include "service/transport/listener/health_service.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace quorum::transport {

using grpc::health::v1::HealthCheckRequest;
using grpc::health::v1::HealthCheckResponse;

// One call of Watch. Sends the newest status if it differs from the last one that was sent.
class HealthService::Watcher : public Reactor, public std::enable_shared_from_this<Watcher> {
 public:
  Watcher(HealthService& service, ServerCall& call, std::string watched)
      : Reactor(call), service_(service), name_(std::move(watched)) {}

  const std::string& name() const { return name_; }

  void Refresh() {
    HealthCheckResponse message;
    {
      MutexLock lock(&mutex_);
      const ServingStatus status = service_.Find(name_);
      if (writing_ || ended_ || told_ == status) return;
      writing_ = true;
      told_ = status;
      message.set_status(status);
    }
    grpc::ByteBuffer bytes = Serialized(message);
    server_call().Write(&bytes);
  }

  void OnWriteDone(bool ok) override {
    bool ended = false;
    {
      MutexLock lock(&mutex_);
      writing_ = false;
      ended_ = ended_ || !ok;
      ended = ended_;
    }
    ended ? server_call().Finish(grpc::Status::CANCELLED) : Refresh();
  }

  // The call is destroyed after Finish, and Refresh starts its write outside of the lock. So
  // during a write, OnWriteDone finishes the call.
  void OnCancel() override {
    {
      MutexLock lock(&mutex_);
      if (std::exchange(ended_, true) || writing_) return;
    }
    server_call().Finish(grpc::Status::CANCELLED);
  }

  void OnDone() override { service_.Remove(shared_from_this()); }

 private:
  HealthService& service_;
  const std::string name_;
  Mutex mutex_;
  bool writing_ ABSL_GUARDED_BY(mutex_) = false;
  bool ended_ ABSL_GUARDED_BY(mutex_) = false;
  std::optional<ServingStatus> told_ ABSL_GUARDED_BY(mutex_);
};

HealthService::HealthService(const std::vector<std::string>& names)
    : Service("grpc.health.v1.Health") {
  for (const std::string& name : names) statuses_[name] = HealthCheckResponse::NOT_SERVING;
  AddUnary("Check", this, &HealthService::Check);
  AddResponseStream<HealthCheckRequest>(
      "Watch", [this](ServerCall& call, const ParsedRequest<HealthCheckRequest>& parsed) {
        Watch(call, parsed.request);
      });
}
HealthService::~HealthService() = default;

void HealthService::Set(const std::string& name, bool serving) {
  const ServingStatus status =
      serving ? HealthCheckResponse::SERVING : HealthCheckResponse::NOT_SERVING;
  std::vector<std::shared_ptr<Watcher>> affected;
  {
    MutexLock lock(&mutex_);
    if (std::exchange(statuses_[name], status) == status) return;
    for (const std::shared_ptr<Watcher>& watcher : watchers_) {
      if (watcher->name() == name) affected.push_back(watcher);
    }
  }
  for (const std::shared_ptr<Watcher>& watcher : affected) watcher->Refresh();
}

void HealthService::Check(const ServedCall<HealthCheckRequest, HealthCheckResponse>& call) {
  const ServingStatus status = Find(call.request.service());
  if (status == HealthCheckResponse::SERVICE_UNKNOWN) {
    return call.Finish(
        grpc::Status(grpc::StatusCode::NOT_FOUND, "this server has no such service"));
  }
  call.response->set_status(status);
  call.Finish(grpc::Status::OK);
}

void HealthService::Watch(ServerCall& call, const HealthCheckRequest& request) {
  const auto watcher = std::make_shared<Watcher>(*this, call, request.service());
  {
    MutexLock lock(&mutex_);
    watchers_.insert(watcher);
  }
  watcher->Refresh();
}

HealthService::ServingStatus HealthService::Find(const std::string& name) const {
  MutexLock lock(&mutex_);
  const auto found = statuses_.find(name);
  return found == statuses_.end() ? HealthCheckResponse::SERVICE_UNKNOWN : found->second;
}

void HealthService::Remove(const std::shared_ptr<Watcher>& watcher) {
  MutexLock lock(&mutex_);
  watchers_.erase(watcher);
}

}  // namespace quorum::transport
