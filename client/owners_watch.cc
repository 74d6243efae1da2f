#include "client/owners_watch.h"

#include <grpcpp/generic/generic_stub.h>

#include <optional>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "client/client_core.h"
#include "client/deadline.h"
#include "client/duplex_flow.h"
#include "client/quorum_client.h"
#include "client/waiter.h"
#include "service/base/check.h"
#include "service/base/mutex.h"

namespace quorum::client {

struct OwnersWatch::Core {
  using Flow = DuplexFlow<v1::WatchOwnersRequest, v1::WatchOwnersResponse>;

  explicit Core(ClientCore& client_core) : client(client_core) {}

  void Start(std::function<void(const RetryNotice&)> on_retry) {
    Flow::Steps steps;
    // On the wire, a stream of responses is a stream in both directions with a single request.
    steps.prepare = [](NodeStubs& node, grpc::ClientContext* context,
                       grpc::CompletionQueue* queue) {
      return grpc::TemplatedGenericStub<v1::WatchOwnersRequest, v1::WatchOwnersResponse>(
                 node.channel)
          .PrepareCall(context, "/quorum.v1.LeadService/WatchOwners", queue);
    };
    steps.on_open = [this] { flow->Write(request); };
    steps.on_message = [this](v1::WatchOwnersResponse& message) {
      flow->Settle();
      if (message.owners().has_topic_id()) request.set_topic_id(message.owners().topic_id());
      std::string bytes = message.owners().SerializeAsString();
      if (bytes == last_bytes) return;
      last_bytes = std::move(bytes);
      Give(std::move(*message.mutable_owners()));
    };
    steps.on_finish = [this](const Error* error) { Give(*error); };
    flow = std::make_shared<Flow>(client, PartitionName{request.topic(), 0},
                                  CallOptions{kTimeMax, std::move(on_retry)}, std::move(steps));
    flow->Start();
  }

  void Give(Result<v1::Owners> result) {
    MutexLock lock(&mutex);
    newest = std::move(result);
    changed.NotifyAll();
  }

  ClientCore& client;
  // These three belong to the loop's thread.
  v1::WatchOwnersRequest request;
  std::shared_ptr<Flow> flow;
  std::string last_bytes;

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
