#include "client/quorumctl/keys/key_watch.h"

#include <chrono>
#include <deque>
#include <utility>

#include "client/duplex_flow.h"
#include "client/quorumctl/keys/key_calls.h"
#include "service/base/mutex.h"

namespace quorum::client::quorumctl {
namespace {

constexpr Duration kWatchHeartbeat = std::chrono::seconds(1);

}  // namespace

// It reads a message only when the one before was taken, so a slow reader holds the node back.
class KeyWatch::Flow : public DuplexFlow<v1::WatchRequest, v1::WatchResponse> {
 public:
  Flow(ClientCore& core, Duration timeout, v1::WatchRequest request)
      : DuplexFlow(core, std::nullopt, {timeout, {}}, StepsOfWatch(this)),
        request_(std::move(request)) {
    request_.mutable_progress_interval()->set_seconds(kWatchHeartbeat / std::chrono::seconds(1));
  }

  // On the main thread.
  std::optional<Result<v1::WatchResponse>> Take(Duration time_max) {
    MutexLock lock(&mutex_);
    if (results_.empty()) arrived_.WaitFor(&mutex_, time_max);
    if (results_.empty()) return std::nullopt;
    Result<v1::WatchResponse> result = std::move(results_.front());
    results_.pop_front();
    core().loop.Post([self = SharedAs<Flow>()] {
      if (self->over_) return;
      self->SetPaused(false);
      self->ExpectRecordsWithin(3 * kWatchHeartbeat, kWatchHeartbeat, !self->synced_);
    });
    return result;
  }

 private:
  static Steps StepsOfWatch(Flow* flow) {
    Steps steps = StepsOfOneRequest("/quorum.v1.KeyService/Watch");
    steps.on_open = [flow] {
      flow->Write(flow->request_);
      flow->synced_ = false;
      flow->ExpectRecordsWithin(3 * kWatchHeartbeat, Duration(0), /*behind=*/false);
    };
    steps.on_message = [flow](v1::WatchResponse& message) { flow->OnMessage(message); };
    steps.on_finish = [flow](const Error* error) {
      flow->over_ = true;
      flow->Give(OfKeyService(*error));
    };
    return steps;
  }

  void OnMessage(v1::WatchResponse& message) {
    request_.set_resume_token(message.resume_token());
    synced_ = message.synced() || (synced_ && !message.reset());
    if (synced_ || !message.entries().empty()) MarkHealthy();
    if (synced_) NoteCaughtUp();
    SetPaused(true);
    Give(std::move(message));
  }

  void Give(Result<v1::WatchResponse> result) {
    MutexLock lock(&mutex_);
    results_.push_back(std::move(result));
    arrived_.NotifyOne();
  }

  v1::WatchRequest request_;
  bool synced_ = false;
  bool over_ = false;

  Mutex mutex_;
  CondVar arrived_;
  // At most one message and the final error.
  std::deque<Result<v1::WatchResponse>> results_ ABSL_GUARDED_BY(mutex_);
};

KeyWatch::KeyWatch(const Session& session, v1::WatchRequest request)
    : core_(session.client.core()),
      flow_(std::make_shared<Flow>(*core_, session.timeout, std::move(request))) {
  core_->loop.Post([flow = flow_] { flow->Start(); });
}

KeyWatch::~KeyWatch() {
  core_->loop.Post([flow = flow_] { flow->Stop(); });
}

std::optional<Result<v1::WatchResponse>> KeyWatch::Next(Duration time_max) {
  return flow_->Take(time_max);
}

}  // namespace quorum::client::quorumctl
