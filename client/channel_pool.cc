#include "client/channel_pool.h"

#include <grpcpp/support/channel_arguments.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/grpc_time.h"
#include "client/version.h"

namespace quorum::client {
namespace {

// A watch of a channel's state cannot be cancelled, and the client's destructor waits for it. So a
// watch is short, and is renewed as often as needed.
constexpr Duration kWatch = std::chrono::milliseconds(100);
// A channel that has failed is replaced at this age, which bounds the rate of look-ups.
constexpr Duration kFailedChannelLife = std::chrono::milliseconds(500);
// Calls wait for such a replacement only until it has this age. The machine may be down and silent,
// and they have other nodes to try.
constexpr Duration kReplacementWait = std::chrono::milliseconds(100);

grpc::ChannelArguments Arguments() {
  grpc::ChannelArguments arguments;
  arguments.SetMaxReceiveMessageSize(16 << 20);
  arguments.SetMaxSendMessageSize(16 << 20);
  // The server accepts one ping per 4 s, not more.
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, 15'000);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, 5'000);
  arguments.SetInt(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
  arguments.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, 100);
  arguments.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, 1'000);
  arguments.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, 1'000);
  arguments.SetInt(GRPC_ARG_DNS_MIN_TIME_BETWEEN_RESOLUTIONS_MS, 1'000);
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  arguments.SetInt(GRPC_ARG_ENABLE_RETRIES, 0);
  arguments.SetInt(GRPC_ARG_SERVICE_CONFIG_DISABLE_RESOLUTION, 1);
  // Another client in the same process must not share back-off and connections with this one.
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  arguments.SetUserAgentPrefix(absl::StrCat("quorum-client/", kVersion));
  return arguments;
}

}  // namespace

void ChannelPool::Connect(const std::string& address, Duration time_max, Connected connected) {
  if (closed_) return connected(nullptr);
  Node& node = NodeAt(address);
  MonoTime until = loop_.Now() + time_max;
  if (node.in_doubt) until = std::min(until, node.made_at + kReplacementWait);
  Await(&node, until, std::move(connected));
}

ChannelPool::Node& ChannelPool::NodeAt(const std::string& address) {
  Node& node = nodes_[address];
  NodeStubs& stubs = node.stubs;
  if (stubs.channel != nullptr) {
    const grpc_connectivity_state state = stubs.channel->GetState(/*try_to_connect=*/false);
    const bool fails =
        state == GRPC_CHANNEL_TRANSIENT_FAILURE && loop_.Now() >= node.made_at + kFailedChannelLife;
    const bool ended = credentials_ != nullptr && node.was_ready && state == GRPC_CHANNEL_IDLE;
    if (!fails && !ended) return node;
    node.in_doubt = fails;
  }
  node.was_ready = false;
  stubs.channel = MakeChannel(address, credentials_.get(), Arguments());
  stubs.log = v1::LogService::NewStub(stubs.channel);
  stubs.admin = v1::AdminService::NewStub(stubs.channel);
  stubs.lead = v1::LeadService::NewStub(stubs.channel);
  node.made_at = loop_.Now();
  return node;
}

void ChannelPool::Await(Node* node, MonoTime until, Connected connected) {
  if (closed_) return connected(nullptr);
  const std::shared_ptr<grpc::Channel> channel = node->stubs.channel;
  const grpc_connectivity_state state = channel->GetState(/*try_to_connect=*/true);
  if (state == GRPC_CHANNEL_READY) {
    node->in_doubt = false;
    node->was_ready = true;
    return connected(&node->stubs);
  }
  const Duration left = until - loop_.Now();
  if (state == GRPC_CHANNEL_TRANSIENT_FAILURE || state == GRPC_CHANNEL_SHUTDOWN ||
      left <= Duration(0)) {
    return connected(nullptr);
  }
  channel->NotifyOnStateChange(state, TimeSpan(std::min(left, kWatch)), loop_.queue(),
                               EventLoop::Tag([this, node, until, connected = std::move(connected)](
                                                  bool) { Await(node, until, connected); }));
}

}  // namespace quorum::client
