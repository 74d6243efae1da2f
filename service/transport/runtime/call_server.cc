#include "service/transport/runtime/call_server.h"

#include <grpc/credentials.h>
#include <grpc/grpc_security.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "base/system_clock.h"
#include "service/transport/runtime/core_call.h"

namespace quorum::transport {
namespace {

// So many calls can arrive at a poller before it has taken one. gRPC queues further ones.
constexpr int kCallsAwaited = 32;

}  // namespace

// The calls of the server on one poller. Only that poller uses their state.
class CallServer::PollerCalls final : public CoreCall::Host {
 public:
  PollerCalls(CallServer* server, Poller* poller)
      : server_(*server),
        poller_(*poller),
        backlog_(clock_, server->options_.waiting_max / Poller::All().size(),
                 [this] { AskForTurn(); }) {}

  void AwaitCall() {
    ++server_.open_;
    CoreCall::AwaitNext(server_.server_, poller_, this);
  }

  void StopCalls() {
    ++server_.open_;
    poller_.RunAfter(Duration::zero(), [this] {
      stopping_ = true;
      backlog_.StartAll();
      for (CoreCall* call : calls_) call->Stop();
      server_.Leave();
    });
  }

  void OnArrived(CoreCall* call, absl::string_view path) override {
    AwaitCall();
    calls_.insert(call);
    const Options& options = server_.options_;
    if (options.port != Port::kShared) call->ReadOrigin(options.port, options.peer_names);
    Serve(*call, path, &call->timer(), Admission::kByBacklog);
    if (stopping_) call->Stop();
  }

  void Serve(ServerCall& call, absl::string_view path, CallMeter::Timer* timer,
             Admission admission) override {
    const Options& options = server_.options_;
    if (timer != nullptr) timer->Begin(options.meter, path);
    const auto handler = options.handlers.find(path);
    if (handler == options.handlers.end()) {
      return call.Finish(grpc::Status(grpc::StatusCode::UNIMPLEMENTED, ""));
    }
    if (admission == Admission::kAtOnce || stopping_) return handler->second(call);
    const auto load = options.may_wait.find(path);
    if (load == options.may_wait.end()) return handler->second(call);
    backlog_.Add(call, handler->second, load->second);
  }

  void Post(std::function<void()> run) override {
    poller_.RunAfter(Duration::zero(), std::move(run));
  }

  void OnStatus(const grpc::Status& status) override {
    if (server_.options_.on_status) server_.options_.on_status(status);
  }

  void OnGone(const CoreCall* call) override {
    calls_.erase(call);
    server_.Leave();
  }

 private:
  void AskForTurn() {
    ++server_.open_;
    poller_.RunWhenIdle([this] {
      backlog_.Turn();
      server_.Leave();
    });
  }

  CallServer& server_;
  Poller& poller_;
  const SystemClock clock_;
  CallBacklog backlog_;
  absl::flat_hash_set<CoreCall*> calls_;
  bool stopping_ = false;
};

CallServer::CallServer(Options options) : options_(std::move(options)) {}

CallServer::~CallServer() { Shutdown(Duration::zero()); }

std::unique_ptr<CallServer> CallServer::Start(Options options) {
  // The pollers initialise gRPC.
  const std::vector<Poller*>& pollers = Poller::All();
  for (grpc_version::SocketIntake* intake : options.intakes) intake->Announce(&options.arguments);
  std::unique_ptr<CallServer> self(new CallServer(std::move(options)));
  const grpc_channel_args arguments = self->options_.arguments.c_channel_args();
  grpc_server* const server = grpc_server_create(&arguments, nullptr);
  for (Poller* poller : pollers) {
    grpc_server_register_completion_queue(server, poller->queue()->cq(), nullptr);
  }
  if (!self->AddPort(server)) {
    grpc_server_destroy(server);
    return nullptr;
  }
  self->server_ = server;
  grpc_server_start(server);
  for (Poller* poller : pollers) {
    PollerCalls& calls =
        *self->poller_calls_.emplace_back(std::make_unique<PollerCalls>(self.get(), poller));
    for (int i = 0; i < kCallsAwaited; ++i) calls.AwaitCall();
  }
  return self;
}

bool CallServer::AddPort(grpc_server* server) {
  if (!options_.intakes.empty()) {
    return std::all_of(options_.intakes.begin(), options_.intakes.end(),
                       [server](auto* intake) { return intake->AddTo(server); });
  }
  grpc_server_credentials* const plaintext = grpc_insecure_server_credentials_create();
  port_ = grpc_server_add_http2_port(server, options_.address.c_str(), plaintext);
  grpc_server_credentials_release(plaintext);
  return port_ != 0;
}

void CallServer::Shutdown(Duration grace, const std::function<bool()>& extend) {
  if (server_ == nullptr) return;
  for (const std::unique_ptr<PollerCalls>& calls : poller_calls_) calls->StopCalls();
  grpc_server_shutdown_and_notify(server_, Poller::Near().queue()->cq(), shut_down_.tag());
  for (Duration wait = grace; !AwaitEnd(wait);) {
    const bool extended = extend != nullptr && extend();
    if (!extended) grpc_server_cancel_all_calls(server_);
    wait = std::chrono::milliseconds(extended ? 20 : 1000);
  }
  grpc_server_destroy(std::exchange(server_, nullptr));
}

void CallServer::Leave() {
  if (--open_ > 0) return;
  MutexLock lock(&mutex_);
  ended_ = true;
  changed_.NotifyAll();
}

bool CallServer::AwaitEnd(Duration wait) {
  using Steady = std::chrono::steady_clock;
  const Steady::time_point end = Steady::now() + wait;
  MutexLock lock(&mutex_);
  while (!ended_ && Steady::now() < end) changed_.WaitFor(&mutex_, end - Steady::now());
  return ended_;
}

}  // namespace quorum::transport
