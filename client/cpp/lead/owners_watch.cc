#include "client/owners_watch.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "base/check.h"
#include "base/mutex.h"
#include "client/cpp/calls/client_core.h"
#include "client/cpp/calls/deadline.h"
#include "client/cpp/calls/duplex_flow.h"
#include "client/cpp/calls/waiter.h"
#include "client/quorum_client.h"

namespace quorum::client {

struct OwnersWatch::Core {
  using Flow = DuplexFlow<v1::WatchOwnersRequest, v1::WatchOwnersResponse>;

  static constexpr Duration kHoldMax = std::chrono::seconds(5);

  explicit Core(ClientCore& client_core) : client(client_core) {}

  void Start(std::function<void(const RetryNotice&)> on_retry) {
    Flow::Steps steps = Flow::StepsOfOneRequest("/quorum.v1.LeadService/WatchOwners");
    steps.on_open = [this] {
      reconnected = shown.has_value();
      flow->Write(request);
    };
    steps.on_message = [this](v1::WatchOwnersResponse& message) {
      flow->MarkHealthy();
      Take(std::move(*message.mutable_owners()));
    };
    steps.on_finish = [this](const Error* error) {
      client.loop.CancelTimer(hold);
      Give(*error);
    };
    flow = std::make_shared<Flow>(client, PartitionName{request.topic(), 0},
                                  CallOptions{kTimeMax, std::move(on_retry)}, std::move(steps));
    flow->Start();
  }

  // A new coordinator knows only the members that have joined it. A router would drop the routes to
  // all others, so such states are held back for a while.
  void Take(v1::Owners owners) {
    if (owners.has_topic_id()) request.set_topic_id(owners.topic_id());
    const bool lacks_owners =
        reconnected && !std::includes(shown->unowned().begin(), shown->unowned().end(),
                                      owners.unowned().begin(), owners.unowned().end());
    const bool was_holding = std::exchange(held, std::move(owners)).has_value();
    if (!lacks_owners) return Show();
    if (!was_holding) hold = client.loop.RunAfter(kHoldMax, [this] { Show(); });
  }

  void Show() {
    client.loop.CancelTimer(hold);
    reconnected = false;
    const bool same = shown.has_value() && shown->SerializeAsString() == held->SerializeAsString();
    shown = std::exchange(held, std::nullopt);
    if (!same) Give(*shown);
  }

  void Give(Result<v1::Owners> result) {
    MutexLock lock(&mutex);
    newest = std::move(result);
    changed.NotifyAll();
  }

  ClientCore& client;
  // These belong to the loop's thread.
  v1::WatchOwnersRequest request;
  std::shared_ptr<Flow> flow;
  std::optional<v1::Owners> shown, held;
  // No state of the current stream was shown yet, but one of an earlier stream.
  bool reconnected = false;
  EventLoop::TimerId hold;

  Mutex mutex;
  CondVar changed;
  std::optional<Result<v1::Owners>> newest ABSL_GUARDED_BY(mutex);
};

OwnersWatch::OwnersWatch(const QuorumClient& client, std::string topic, std::string name,
                         std::function<void(const RetryNotice&)> on_retry)
    : core_(std::make_shared<Core>(*client.core())) {
  core_->request.set_topic(std::move(topic));
  core_->request.set_name(std::move(name));
  core_->client.loop.Post(
      [core = core_, on_retry = std::move(on_retry)] { core->Start(on_retry); });
}

// Waits, because `on_retry` may use objects that the caller destroys next.
OwnersWatch::~OwnersWatch() {
  Waiter<bool> stopped;
  const bool posted = core_->client.loop.Post([&stopped, core = core_] {
    core->flow->Stop();
    core->client.loop.CancelTimer(core->hold);
    stopped.Give(true);
  });
  if (posted) stopped.Take();
}

Result<v1::Owners> OwnersWatch::Next() {
  CHECK(!core_->client.loop.OnLoopThread()) << "a callback may not block";
  MutexLock lock(&core_->mutex);
  while (!core_->newest.has_value()) core_->changed.Wait(&core_->mutex);
  if (!core_->newest->ok()) return *core_->newest;
  return *std::exchange(core_->newest, std::nullopt);
}

}  // namespace quorum::client
