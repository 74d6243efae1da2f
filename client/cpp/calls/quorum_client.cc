#include "client/quorum_client.h"

#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/cpp/calls/call_flow.h"
#include "client/cpp/calls/calls.h"
#include "client/cpp/calls/client_core.h"
#include "client/cpp/calls/deadline.h"
#include "client/cpp/calls/name_seeds.h"
#include "client/cpp/calls/waiter.h"

namespace quorum::client {
namespace {

// Shorter than the time from the start of one pod to the stop of the next in a rolling update.
constexpr Duration kFollowNodesPeriod = std::chrono::seconds(2);

// Nodes behind a name may all get new addresses, one after the other, while the client talks to
// only one of them. When that one stops, a DNS cache may still hold the old addresses. So the
// client must know the new ones by then.
void FollowNodes(ClientCore* core) {
  core->loop.RunAfter(kFollowNodesPeriod, [core] {
    if (core->closing) return;
    if (core->reached) AskForNodes(*core);
    FollowNodes(core);
  });
}

uint64_t SeedOf(const ClientOptions& options, const Clock& clock) {
  if (options.seed != 0) return options.seed;
  return static_cast<uint64_t>(clock.WallTimeMs()) ^
         static_cast<uint64_t>(clock.Now().time_since_epoch().count()) ^
         (static_cast<uint64_t>(getpid()) << 32);
}

std::shared_ptr<ClientCore> MakeCore(ClientOptions options) {
  // These are added to the clock, or doubled, so "unlimited" must not overflow.
  for (Duration* time :
       {&options.connect_timeout, &options.attempt_timeout, &options.avoid_time,
        &options.retry.backoff_first, &options.retry.backoff_max, &options.retry.write_time_min}) {
    *time = std::clamp(*time, Duration(0), kTimeMax);
  }
  const uint64_t seed = SeedOf(options, SystemClock());
  std::vector<std::string> bootstrap = options.bootstrap;
  if (options.spread && !bootstrap.empty()) {
    const auto first = static_cast<int64_t>(Prng(seed).Below(bootstrap.size()));
    std::rotate(bootstrap.begin(), bootstrap.begin() + first, bootstrap.end());
  }
  return std::make_shared<ClientCore>(std::move(options), seed, std::move(bootstrap));
}

void FlushClosables(ClientCore& core) {
  Waiter<std::set<std::shared_ptr<Closable>>> listed;
  core.loop.Post([&listed, &core] { listed.Give(core.closables); });
  const std::set<std::shared_ptr<Closable>> closables = listed.Take();
  for (const std::shared_ptr<Closable>& closable : closables) closable->BeginFlush();
  for (const std::shared_ptr<Closable>& closable : closables) closable->AwaitFlush();
}

}  // namespace

void ClientCore::LeaveSilent(const std::string& address) {
  // A copy, because a flow may end, and its callback may start others.
  const auto running = flows;
  for (const std::shared_ptr<CallFlow>& flow : running) flow->LeaveSilent(address);
}

void ClientCore::CancelAbandoned() {
  const auto running = flows;
  for (const std::shared_ptr<CallFlow>& flow : running) {
    if (flow->IsAbandoned()) flow->Cancel();
  }
}

QuorumClient::QuorumClient(ClientOptions options) : core_(MakeCore(std::move(options))) {
  const std::vector<std::string>& bootstrap = core_->options.bootstrap;
  if (std::any_of(bootstrap.begin(), bootstrap.end(), HasHostName)) {
    core_->loop.Post([core = core_.get()] { FollowNodes(core); });
  }
}

QuorumClient::~QuorumClient() {
  FlushClosables(*core_);
  Waiter<bool> drained;
  core_->loop.Post([&drained, core = core_.get()] {
    core->closing = true;
    core->pool.Close();
    // Several calls can find that they were the last one, because a callback may start another
    // call, which fails at once. Only the first time counts.
    core->drained = [&drained, told = false]() mutable {
      if (!std::exchange(told, true)) drained.Give(true);
    };
    // Before the calls are cancelled, so that the producers start no new ones after that.
    for (const auto& closable : std::exchange(core->closables, {})) closable->Close();
    const auto flows = core->flows;
    for (const std::shared_ptr<CallFlow>& flow : flows) flow->Cancel();
    for (auto& [node, gatherer] : core->key_gatherers) gatherer.Close();
    if (flows.empty()) core->drained();
  });
  drained.Take();
  core_->loop.Stop();
}

}  // namespace quorum::client
