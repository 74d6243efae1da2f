#include "client/cpp/calls/channel_pool.h"

#include <grpcpp/client_context.h>
#include <grpcpp/support/async_unary_call.h>
#include <grpcpp/support/channel_arguments.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/grpc_version/grpc_options.h"
#include "client/cpp/calls/grpc_time.h"
#include "client/cpp/calls/learn.h"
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
// A longer handshake is slow.
constexpr Duration kHandshakePatience = std::chrono::seconds(1);
// A node has at least this time for a probe. One that answers within kSlowProbeMax is only slow.
constexpr Duration kProbePatienceMin = std::chrono::milliseconds(750);
constexpr Duration kSlowProbeMax = std::chrono::seconds(5);
// So many other nodes are probed to find one that answers.
constexpr size_t kPeerProbesMax = 4;
// The cluster may have no controller at all, so nodes are passed over only for this time.
constexpr Duration kPassOverTime = std::chrono::seconds(1);

Error WrongClusterError(const std::string& address, const v1::DescribeClusterResponse& answer) {
  Error error = ClientError(
      google::rpc::FAILED_PRECONDITION,
      absl::StrCat(address, " belongs to another cluster than the one that this client pinned (id ",
                   answer.cluster_id(), ", bootstrap id ", answer.founding_number(),
                   "); check the address, or restart the client to use that cluster"));
  error.origin = Error::Origin::kServer;
  error.reason = v1::ERROR_REASON_INCONSISTENT_CLUSTER_ID;
  error.reason_name = "INCONSISTENT_CLUSTER_ID";
  error.metadata["outcome"] = "refused";
  return error;
}

grpc::ChannelArguments Arguments() {
  grpc::ChannelArguments arguments;
  arguments.SetMaxReceiveMessageSize(16 << 20);
  arguments.SetMaxSendMessageSize(16 << 20);
  // The server accepts one ping per 4 s, not more.
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, 15'000);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, 5'000);
  // An acknowledgement waits behind the records of a tail. 5 s would end a tail at 1 Mbit/s.
  arguments.SetInt(grpc_version::kPingTimeoutMsArgument, 20'000);
  arguments.SetInt(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
  arguments.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, 100);
  // Despite its name, this is the timeout of a handshake.
  arguments.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, 20'000);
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

struct ChannelPool::ProbeCall {
  grpc::ClientContext context;
  // Lies in memory that belongs to `context`.
  std::unique_ptr<grpc::ClientAsyncResponseReader<v1::DescribeClusterResponse>> reader;
  v1::DescribeClusterResponse answer;
  grpc::Status status;
  MonoTime sent_at;
  EventLoop::TimerId timer;
  // The node's patience has passed.
  bool overdue = false;
  bool seeks_controller = false;
};

ChannelPool::ChannelPool(EventLoop& loop, std::shared_ptr<Credentials> credentials, Cluster cluster)
    : loop_(loop), credentials_(std::move(credentials)), cluster_(std::move(cluster)) {
  if (cluster_.description != nullptr) identity_.Note(*cluster_.description);
}

void ChannelPool::Connect(const std::string& address, Duration time_max, Connected connected) {
  if (closed_) return connected(nullptr);
  Node* const node = &NodeAt(address);
  if (node->checked && node->waiters.empty()) return connected(&node->stubs);
  if (node->in_doubt) time_max = std::min(time_max, node->made_at + kReplacementWait - loop_.Now());
  const uint64_t id = ++last_waiter_;
  const EventLoop::TimerId timer =
      loop_.RunAfter(time_max, [node, id] { node->waiters.extract(id).mapped().second(nullptr); });
  node->waiters[id] = {timer, std::move(connected)};
  Advance(node);
}

bool ChannelPool::IsReady(const std::string& address) {
  if (closed_) return false;
  Node& node = NodeAt(address);
  if (!node.checked) Advance(&node);
  return node.checked;
}

ChannelPool::Node& ChannelPool::NodeAt(const std::string& address) {
  Node& node = nodes_[address];
  if (node.stubs.channel == nullptr) {
    node.address = address;
    UseChannel(&node, nullptr);
    return node;
  }
  const grpc_connectivity_state state = node.stubs.channel->GetState(/*try_to_connect=*/false);
  if (state != GRPC_CHANNEL_READY) node.checked = false;
  if (node.slow != nullptr && state != GRPC_CHANNEL_READY && node.probe_call == nullptr) {
    const grpc_connectivity_state slow_state = node.slow->GetState(/*try_to_connect=*/false);
    if (slow_state == GRPC_CHANNEL_READY) {
      node.in_doubt = false;
      UseChannel(&node, std::exchange(node.slow, nullptr));
      return node;
    }
    if (slow_state != GRPC_CHANNEL_CONNECTING) node.slow = nullptr;
  }
  const bool is_slow = IsSlow(node, state);
  // The name of a stranger may have another IP address by now.
  const bool fails = (state == GRPC_CHANNEL_TRANSIENT_FAILURE || is_slow || node.IsRejected()) &&
                     node.probe_call == nullptr && loop_.Now() >= node.made_at + kFailedChannelLife;
  const bool ended = credentials_ != nullptr && node.was_ready && state == GRPC_CHANNEL_IDLE;
  if (!fails && !ended) return node;
  if (is_slow && node.was_checked) LearnAddresses();
  if (is_slow && node.slow == nullptr) node.slow = node.stubs.channel;
  node.in_doubt = fails;
  UseChannel(&node, nullptr);
  return node;
}

void ChannelPool::UseChannel(Node* node, std::shared_ptr<grpc::Channel> channel) {
  if (channel == nullptr) {
    const DialedName name = DialedName::Of(node->address);
    grpc::ChannelArguments arguments = Arguments();
    if (name.authority != name.target) {
      arguments.SetString(GRPC_ARG_DEFAULT_AUTHORITY, name.authority);
    }
    channel = MakeChannel(name.target, credentials_.get(), arguments);
    names_.LookUp(node->address);
  }
  node->stubs = {channel, v1::LogService::NewStub(channel), v1::AdminService::NewStub(channel),
                 v1::LeadService::NewStub(channel), v1::KeyService::NewStub(channel)};
  node->was_ready = node->checked = false;
  node->made_at = node->dialed_at = loop_.Now();
}

bool ChannelPool::IsSlow(const Node& node, grpc_connectivity_state state) const {
  return state == GRPC_CHANNEL_CONNECTING && loop_.Now() >= node.dialed_at + kHandshakePatience;
}

void ChannelPool::Advance(Node* node) {
  if (closed_) return Serve(node, false);
  const std::shared_ptr<grpc::Channel> channel = node->stubs.channel;
  const grpc_connectivity_state state = channel->GetState(/*try_to_connect=*/true);
  if (state == GRPC_CHANNEL_IDLE) node->dialed_at = loop_.Now();
  if (state == GRPC_CHANNEL_READY) {
    node->slow = nullptr;
    node->in_doubt = false;
    node->was_ready = true;
    if (node->checked) return Serve(node, true);
    if (!node->IsRejected()) Ask(node);
    if (node->IsRejected() || node->silent) Serve(node, false);
    return;
  }
  node->checked = false;
  const bool failed = state == GRPC_CHANNEL_TRANSIENT_FAILURE || state == GRPC_CHANNEL_SHUTDOWN ||
                      IsSlow(*node, state);
  if (failed) node->wrong_cluster.reset();
  if (failed && node->was_checked) LearnAddresses();
  if (failed || node->silent) return Serve(node, false);
  if (node->waiters.empty() || std::exchange(node->watched, true)) return;
  channel->NotifyOnStateChange(state, TimeSpan(kWatch), loop_.queue(),
                               EventLoop::Tag([this, node](bool) {
                                 node->watched = false;
                                 Advance(node);
                               }));
}

void ChannelPool::Serve(Node* node, bool usable) {
  for (const auto& [id, waiter] : std::exchange(node->waiters, {})) {
    loop_.CancelTimer(waiter.first);
    waiter.second(usable ? &node->stubs : nullptr);
  }
}

void ChannelPool::Probe(const std::string& address) {
  if (closed_ || cluster_.cache == nullptr) return;
  Node& node = nodes_.at(address);
  if (node.probe_call != nullptr) {
    if (node.probe_call->overdue && !node.silent) OnOverdue(&node);
  } else if (node.answered_at + kProbeAfter <= loop_.Now()) {
    Ask(&node);
  }
}

void ChannelPool::Doubt(const std::string& address) { nodes_.at(address).checked = false; }

void ChannelPool::Reconnect(const std::string& address, MonoTime sent_at) {
  Node& node = nodes_.at(address);
  if (closed_ || node.made_at > sent_at) return;
  if (node.probe_call != nullptr) node.probe_call->context.TryCancel();
  UseChannel(&node, nullptr);
}

void ChannelPool::Ask(Node* node) {
  if (node->probe_call != nullptr) return;
  const auto probe_call = node->probe_call = std::make_shared<ProbeCall>();
  const Duration patience = std::max(node->patience, kProbePatienceMin);
  probe_call->sent_at = loop_.Now();
  probe_call->timer = loop_.RunAfter(patience, [this, node] { OnOverdue(node); });
  // A slow link needs the time, so the deadline only ends a probe that a proxy has lost.
  probe_call->context.set_deadline(TimeSpan(patience + 4 * kSlowProbeMax));
  v1::DescribeClusterRequest request;
  probe_call->seeks_controller = loop_.Now() < seeks_controller_until_ && !node->was_checked &&
                                 !node->was_passed_over && names_.MayHaveSiblings(node->address);
  request.set_no_forward(!probe_call->seeks_controller);
  probe_call->reader =
      node->stubs.admin->AsyncDescribeCluster(&probe_call->context, request, loop_.queue());
  probe_call->reader->Finish(
      &probe_call->answer, &probe_call->status,
      EventLoop::Tag([this, node, probe_call](bool) { OnAnswer(node, *probe_call); }));
}

void ChannelPool::OnOverdue(Node* node) {
  node->probe_call->overdue = true;
  if (closed_ || cluster_.cache == nullptr || node->silent) return;
  LearnAddresses();
  size_t peers_probed = 0;
  for (const std::string& address : cluster_.cache->Candidates(std::nullopt, loop_.Now())) {
    if (address == node->address) continue;
    if (++peers_probed > kPeerProbesMax) return;
    Node& other = NodeAt(address);
    if (other.checked) {
      Ask(&other);
    } else if (other.waiters.empty()) {
      Connect(address, kProbePatienceMin, [](NodeStubs*) {});
    }
  }
}

void ChannelPool::OnAnswer(Node* node, const ProbeCall& probe_call) {
  loop_.CancelTimer(probe_call.timer);
  node->probe_call = nullptr;
  if (closed_) return Serve(node, false);
  node->answered_at = loop_.Now();
  const bool usable = Check(node, probe_call) && !PassOver(node, probe_call);
  if (probe_call.status.error_code() != grpc::StatusCode::DEADLINE_EXCEEDED) node->silent = false;
  const Duration took = loop_.Now() - probe_call.sent_at;
  if (took < kSlowProbeMax) node->patience = std::max(2 * took, node->patience / 2);
  std::vector<std::string> silent;
  for (auto& [address, other] : nodes_) {
    if (!node->checked || other.silent || other.probe_call == nullptr) continue;
    // An earlier probe proves nothing, because this process itself may have stood still.
    if (!other.probe_call->overdue || probe_call.sent_at < other.probe_call->timer.first) continue;
    other.silent = true;
    other.checked = false;
    silence_at_ = loop_.Now();
    silent.push_back(address);
  }
  Serve(node, usable);
  for (const std::string& address : silent) {
    Serve(&nodes_.at(address), false);
    if (cluster_.on_silent) cluster_.on_silent(address);
  }
}

// A given node that cannot tell is used until some node can, so that a cluster without a catalog
// can be examined. Its next call checks it again.
bool ChannelPool::Check(Node* node, const ProbeCall& probe_call) {
  const bool given = cluster_.cache == nullptr || cluster_.cache->IsGiven(node->address);
  const bool presumed = given && !identity_.known();
  if (!probe_call.status.ok()) {
    const grpc::Status& status = probe_call.status;
    const Error error =
        ErrorFromStatus(status.error_code(), status.error_message(), status.error_details());
    if (error.origin == Error::Origin::kTransport) node->checked = false;
    // The node will deny the call too, and the caller needs that error.
    if (IsDenial(error)) return given || node->was_checked;
    return node->checked || (presumed && error.code != google::rpc::DEADLINE_EXCEEDED);
  }
  if (presumed) identity_.Note(probe_call.answer);
  const ClusterIdentity::Match match = identity_.Compare(probe_call.answer);
  node->wrong_cluster.reset();
  if (match == ClusterIdentity::Match::kOther) {
    node->wrong_cluster = WrongClusterError(node->address, probe_call.answer);
    LearnAddresses();
  }
  node->checked = match == ClusterIdentity::Match::kSame;
  if (!node->checked) return presumed;
  node->was_checked = true;
  identity_.Note(probe_call.answer);
  answer_ = probe_call.answer;
  return true;
}

bool ChannelPool::PassOver(Node* node, const ProbeCall& probe_call) {
  if (!probe_call.seeks_controller) return false;
  const v1::DescribeClusterResponse& answer = probe_call.answer;
  // A node that does not reach the controller answers itself. Any node would repeat a denial.
  const bool serves = probe_call.status.ok()
                          ? answer.has_controller_id() && answer.node_id() == answer.controller_id()
                          : probe_call.status.error_code() != grpc::StatusCode::UNAVAILABLE;
  if (serves) seeks_controller_until_ = MonoTime::min();
  if (serves || !names_.MayHaveSiblings(node->address)) return false;
  seeks_controller_until_ = std::min(seeks_controller_until_, loop_.Now() + kPassOverTime);
  node->was_passed_over = has_passed_over_ = true;
  return true;
}

std::string ChannelPool::AddressOf(int32_t node_id) const {
  return answer_.has_value() ? AddressIn(*answer_, node_id) : "";
}

// Addresses from another source may be newer, so they stay.
void ChannelPool::LearnAddresses() {
  if (cluster_.cache == nullptr || cluster_.cache->knows_nodes() || !answer_.has_value()) return;
  Learn(*answer_, cluster_.cache);
}

std::optional<Error> ChannelPool::StrangerAt(const std::string& address) const {
  const auto node = nodes_.find(address);
  return node == nodes_.end() ? std::nullopt : node->second.wrong_cluster;
}

void ChannelPool::Close() {
  closed_ = true;
  names_.Close();
  for (auto& [address, node] : nodes_) {
    if (node.probe_call != nullptr) node.probe_call->context.TryCancel();
  }
}

}  // namespace quorum::client
