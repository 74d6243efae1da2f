#include "client/key_stub.h"

#include <arpa/inet.h>
#include <grpcpp/support/channel_arguments.h>

#include <algorithm>
#include <list>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/grpc_version/grpc_options.h"
#include "client/cpp/calls/calls.h"
#include "client/cpp/calls/deadline.h"
#include "client/cpp/calls/grpc_time.h"
#include "client/quorum_client.h"
#include "client/version.h"

namespace quorum::client {
namespace {

// Without a policy, gRPC sends a write again only if no node has begun it.
constexpr char kKeyStubConfig[] = R"({"methodConfig": [{
  "name": [{"service": "quorum.v1.KeyService", "method": "Get"},
           {"service": "quorum.v1.KeyService", "method": "List"}],
  "retryPolicy": {"maxAttempts": 5, "initialBackoff": "0.1s", "maxBackoff": "1s",
                  "backoffMultiplier": 2, "retryableStatusCodes": ["UNAVAILABLE"]}}]})";

grpc::ChannelArguments KeyStubArguments() {
  grpc::ChannelArguments arguments;
  arguments.SetServiceConfigJSON(kKeyStubConfig);
  arguments.SetInt(GRPC_ARG_SERVICE_CONFIG_DISABLE_RESOLUTION, 1);
  arguments.SetMaxReceiveMessageSize(16 << 20);
  arguments.SetMaxSendMessageSize(16 << 20);
  // Only pings find a frozen node here. The server accepts one per 4 s.
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, 5'000);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, 5'000);
  arguments.SetInt(grpc_version::kPingTimeoutMsArgument, 10'000);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_PERMIT_WITHOUT_CALLS, 1);
  arguments.SetInt(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
  arguments.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, 100);
  // The timeout of a handshake. gRPC 1.51 tries the next address only after it.
  arguments.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, 5'000);
  arguments.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, 1'000);
  arguments.SetInt(GRPC_ARG_DNS_MIN_TIME_BETWEEN_RESOLUTIONS_MS, 1'000);
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  arguments.SetUserAgentPrefix(absl::StrCat("quorum-client/", kVersion));
  return arguments;
}

// gRPC takes a list only of IP addresses, and checks all their certificates against one name.
bool MayShareChannel(const std::string& a, const std::string& b, const Credentials* credentials) {
  const std::string host_a = a.substr(0, a.rfind(':'));
  const std::string host_b = b.substr(0, b.rfind(':'));
  in_addr unused = {};
  return inet_pton(AF_INET, host_a.c_str(), &unused) == 1 &&
         inet_pton(AF_INET, host_b.c_str(), &unused) == 1 &&
         (credentials == nullptr || host_a == host_b ||
          !credentials->options().tls_server_name.empty());
}

// Returns the first candidate, and those that can stand in for it. The pool checks each one,
// because a write must not fail over to another cluster.
std::vector<std::string> KeyStubAddresses(ClientCore& core,
                                          const std::vector<std::string>& candidates,
                                          Duration time_max) {
  const std::string& first = candidates.front();
  std::list<Waiter<std::string>> checks;
  for (const std::string& address : candidates) {
    if (address == first || !MayShareChannel(first, address, core.options.credentials.get()))
      continue;
    Waiter<std::string>* const check = &checks.emplace_back();
    const bool posted = core.loop.Post([&core, address, time_max, check] {
      core.pool.Connect(address, time_max, [address, check](NodeStubs* node) {
        check->Give(node != nullptr ? address : std::string());
      });
    });
    if (!posted) checks.pop_back();
  }
  std::vector<std::string> addresses = {first};
  for (Waiter<std::string>& check : checks) {
    if (std::string address = check.Take(); !address.empty())
      addresses.push_back(std::move(address));
  }
  return addresses;
}

// The channel stays with the first address that connects, until that connection ends.
std::shared_ptr<grpc::Channel> MakeKeyChannel(const std::vector<std::string>& addresses,
                                              Credentials* credentials) {
  grpc::ChannelArguments arguments = KeyStubArguments();
  if (addresses.size() == 1) return MakeChannel(addresses[0], credentials, arguments);
  const bool has_host_name = credentials != nullptr &&
                             !credentials->options().tls_server_name.empty() &&
                             !credentials->options().names_uri();
  arguments.SetString(GRPC_ARG_DEFAULT_AUTHORITY,
                      has_host_name ? credentials->options().tls_server_name : addresses[0]);
  return MakeChannel("ipv4:" + absl::StrJoin(addresses, ","), credentials, arguments);
}

}  // namespace

Result<std::unique_ptr<v1::KeyService::Stub>> NewKeyStub(const QuorumClient& client,
                                                         const CallOptions& options) {
  using Request = v1::DescribeClusterRequest;
  using Response = v1::DescribeClusterResponse;
  ClientCore& core = *client.core();
  const MonoTime deadline = DeadlineAfter(core.clock.Now(), options.timeout);
  std::shared_ptr<grpc::Channel> channel;
  std::vector<std::string> candidates;
  UnaryCall<Request, Response>::Steps steps;
  steps.prepare = [&](NodeStubs& node, grpc::ClientContext* context, const Request& request,
                      grpc::CompletionQueue* queue) {
    channel = node.channel;
    // The first one is this node, because it was reached last.
    candidates = core.cache.Candidates(std::nullopt, core.loop.Now());
    return PrepareCall(node, context, request, queue);
  };
  Request request;
  request.set_no_forward(true);
  const Result<Response> answer =
      Call<Request, Response>(client.core(), {CallKind::kRead, std::nullopt, options},
                              std::move(request), std::move(steps));
  if (!answer.ok()) return answer.error();
  const auto wait = [&] {
    return std::min(core.options.connect_timeout, (deadline - core.clock.Now()) / 2);
  };
  const std::shared_ptr<grpc::Channel> own =
      MakeKeyChannel(KeyStubAddresses(core, candidates, wait()), core.options.credentials.get());
  // Behind a slow handshake, the connection that has just worked serves better.
  const gpr_timespec until = gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC), TimeSpan(wait()));
  return v1::KeyService::NewStub(own->WaitForConnected(until) ? own : channel);
}

}  // namespace quorum::client
