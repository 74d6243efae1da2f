#include "client/cpp/keys/key_stream.h"

#include <chrono>
#include <deque>
#include <utility>

#include "base/mutex.h"
#include "client/cpp/calls/duplex_flow.h"

namespace quorum::client {
namespace {

constexpr Duration kKeyHeartbeat = std::chrono::seconds(1);

}  // namespace

// It reads a message only when the one before was taken, so a slow reader holds the node back.
class KeyStream::Flow : public DuplexFlow<v1::WatchRequest, v1::WatchResponse> {
 public:
  Flow(ClientCore& core, const CallOptions& options, v1::WatchRequest request)
      : DuplexFlow(core, std::nullopt, options, StepsOfWatch(this)), request_(std::move(request)) {
    request_.mutable_progress_interval()->set_seconds(kKeyHeartbeat / std::chrono::seconds(1));
  }

  // On the reader's thread.
  std::optional<Result<KeyStream::Step>> Take(Duration time_max) {
    MutexLock lock(&mutex_);
    if (results_.empty()) arrived_.WaitFor(&mutex_, time_max);
    if (results_.empty()) return std::nullopt;
    Result<KeyStream::Step> result = std::move(results_.front());
    results_.pop_front();
    core().loop.Post([self = SharedAs<Flow>()] {
      if (self->over_) return;
      self->SetPaused(false);
      self->ExpectRecordsWithin(3 * kKeyHeartbeat, kKeyHeartbeat, !self->synced_);
    });
    return result;
  }

  void Give(Result<KeyStream::Step> result) {
    MutexLock lock(&mutex_);
    results_.push_back(std::move(result));
    arrived_.NotifyOne();
  }

 private:
  static Steps StepsOfWatch(Flow* flow) {
    Steps steps = StepsOfOneRequest("/quorum.v1.KeyService/Watch");
    steps.on_open = [flow] {
      flow->Write(flow->request_);
      flow->synced_ = false;
      flow->ExpectRecordsWithin(3 * kKeyHeartbeat, Duration(0), /*behind=*/false);
    };
    steps.on_message = [flow](v1::WatchResponse& message) { flow->OnMessage(message); };
    steps.on_finish = [flow](const Error* error) {
      flow->over_ = true;
      flow->Give(*error);
    };
    return steps;
  }

  void OnMessage(v1::WatchResponse& message) {
    request_.set_resume_token(message.resume_token());
    synced_ = message.synced() || (synced_ && !message.reset());
    if (synced_ || !message.entries().empty()) MarkHealthy();
    if (synced_) NoteCaughtUp();
    SetPaused(true);
    Give(KeyStream::Step{std::move(message), synced_});
  }

  v1::WatchRequest request_;
  bool synced_ = false;
  bool over_ = false;

  Mutex mutex_;
  CondVar arrived_;
  // At most one message and the final error.
  std::deque<Result<KeyStream::Step>> results_ ABSL_GUARDED_BY(mutex_);
};

KeyStream::KeyStream(const KeyCalls& calls, v1::WatchRequest request, const CallOptions& options)
    : core_(calls.core()),
      flow_(std::make_shared<Flow>(*core_, options, calls.Addressed(std::move(request)))) {
  if (core_->loop.Post([flow = flow_] { flow->Start(); })) return;
  flow_->Give(ClientError(google::rpc::FAILED_PRECONDITION, "the client is closed"));
}

KeyStream::~KeyStream() {
  core_->loop.Post([flow = flow_] { flow->Stop(); });
}

std::optional<Result<KeyStream::Step>> KeyStream::Next(Duration time_max) {
  return flow_->Take(time_max);
}

}  // namespace quorum::client
