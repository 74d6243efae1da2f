#include "service/transport/runtime/peer_channels.h"

#include <grpcpp/create_channel.h>
#include <grpcpp/support/channel_arguments.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <vector>

#include "base/check.h"
#include "base/grpc_version/grpc_options.h"
#include "service/rpc/wire_limits.h"
#include "service/transport/runtime/peer_dialer.h"

namespace quorum::transport {
namespace {

// A successor that has failed is replaced at this age, which bounds the rate of look-ups.
constexpr Duration kFailedSuccessorLife = std::chrono::milliseconds(500);
// A successor that still connects gets the time of a connection, and this much for its look-up.
// The time is limited, because the name server may never answer.
constexpr Duration kLookUpTime = std::chrono::milliseconds(500);
// A channel without a connection is dropped after this time without a call.
constexpr Duration kUnusedChannelLife = std::chrono::seconds(20);
// The time for one attempt to connect. A node that lacks processor time answers handshakes late. If
// its peers gave up and began again each second, it would do nothing but useless handshakes.
std::chrono::milliseconds ConnectTime() {
  return std::chrono::seconds(DialsPeersWithTls() ? 3 : 1);
}

// The acknowledgement of a ping waits behind the records of all relayed tails, on a link that may
// be slow. A relay finds a frozen node by its own heartbeats.
constexpr int kTailsPingTimeoutMs = 20'000;

grpc::ChannelArguments Arguments(ChannelUse use, Duration connect_time) {
  const int ping_timeout_ms = use == ChannelUse::kTails ? kTailsPingTimeoutMs : kPeerKeepaliveMs;
  grpc::ChannelArguments arguments;
  arguments.SetMaxReceiveMessageSize(kPeerMessageBytesMax);
  arguments.SetMaxSendMessageSize(kPeerMessageBytesMax);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, kPeerKeepaliveMs);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, ping_timeout_ms);
  arguments.SetInt(grpc_version::kPingTimeoutMsArgument, ping_timeout_ms);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_PERMIT_WITHOUT_CALLS, 1);
  arguments.SetInt(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
  // A killed process is back after a moment, and a Kubernetes pod comes back with a new IP address.
  // So this node connects again soon, and repeats a successful look-up of the name each time.
  arguments.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, 100);
  // Despite its name, this is the limit of an attempt.
  arguments.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS,
                   static_cast<int>(connect_time / std::chrono::milliseconds(1)));
  arguments.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, 1'000);
  arguments.SetInt(GRPC_ARG_DNS_MIN_TIME_BETWEEN_RESOLUTIONS_MS, 1'000);
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  // gRPC must not send any call again by itself. An append whose outcome is unknown could get into
  // the log twice, and the shard repeats its own requests.
  arguments.SetInt(GRPC_ARG_ENABLE_RETRIES, 0);
  arguments.SetInt(GRPC_ARG_SERVICE_CONFIG_DISABLE_RESOLUTION, 1);
  // Otherwise gRPC uses one connection for all channels to the same address.
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  return arguments;
}

// True for the first failure, the second, the fourth and so on, because a node that is down for a
// day fails millions of calls.
bool IsFailureWorthALine(uint64_t failures) { return (failures & (failures - 1)) == 0; }

// The last two may come from a port that served nodes before, and now serves only clients.
bool WasUnreachable(const grpc::Status& status) {
  return status.error_code() == grpc::StatusCode::UNAVAILABLE ||
         status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED ||
         status.error_code() == grpc::StatusCode::UNAUTHENTICATED ||
         status.error_code() == grpc::StatusCode::PERMISSION_DENIED;
}

}  // namespace

std::shared_ptr<grpc::Channel> ConnectAgain(const std::string& target, NodeId callee,
                                            ChannelUse use) {
  return grpc::CreateCustomChannel(target, PeerCredentials(callee), Arguments(use, ConnectTime()));
}

std::shared_ptr<grpc::Channel> ConnectPatiently(const std::string& target, NodeId callee,
                                                ChannelUse use) {
  return grpc::CreateCustomChannel(target, PeerCredentials(callee),
                                   Arguments(use, kPatientConnectTime));
}

std::shared_ptr<PeerRoute> PeerChannels::Find(NodeId node, ChannelUse use) {
  return RouteTo(node, use, addresses_.Find(node));
}

std::shared_ptr<PeerRoute> PeerChannels::Find(const ReplicaKey& key, ChannelUse use) {
  return RouteTo(key.id, use, addresses_.Choose(key));
}

std::shared_ptr<PeerRoute> PeerChannels::RouteTo(NodeId node, ChannelUse use,
                                                 const std::optional<std::string>& address) {
  if (!address.has_value()) return nullptr;
  const Key key{node, use};
  // The copies are declared before the lock, so that no channel ends while it is held.
  const Slot seen = SlotOf(key, *address);
  const std::optional<Slot> next = Renewed({node, use}, seen);
  if (!next.has_value()) return seen.route;
  MutexLock lock(&mutex_);
  Routes& routes = routes_[key];
  const auto found = routes.find(*address);
  // Another thread may have changed the slot meanwhile.
  if (found != routes.end() && found->second.route == seen.route &&
      found->second.successor == seen.successor) {
    found->second = *next;
    found->second.used_at = seen.used_at;
  }
  return next->route;
}

PeerChannels::Slot PeerChannels::SlotOf(const Key& key, const std::string& address) {
  {
    MutexLock lock(&mutex_);
    Routes& routes = routes_[key];
    const auto found = routes.find(address);
    if (found != routes.end()) {
      found->second.used_at = clock_.Now();
      return found->second;
    }
  }
  const Slot made = NewSlot(key, address);
  // Declared before the lock, so that the dropped routes end after it is released.
  Routes dropped;
  MutexLock lock(&mutex_);
  Routes& routes = routes_[key];
  if (routes.size() >= AddressBook::kAddressesMax * AddressBook::kDirectoriesMax) {
    dropped.swap(routes);
  }
  return routes.emplace(address, made).first->second;
}

PeerChannels::Slot PeerChannels::NewSlot(const Key& key, const std::string& address) const {
  const uint64_t version = PeerTlsFilesVersion();
  return {std::make_shared<PeerRoute>(address, ConnectAgain(address, key.first, key.second)),
          nullptr, clock_.Now(), version};
}

std::optional<PeerChannels::Slot> PeerChannels::Renewed(const Key& key, const Slot& slot) const {
  const PeerRoute& route = *slot.route;
  const grpc_connectivity_state state = route.channel->GetState(/*try_to_connect=*/false);
  if (state == GRPC_CHANNEL_IDLE && slot.files_version != PeerTlsFilesVersion()) {
    return NewSlot(key, route.address);
  }
  if (slot.route_is_patient && state != GRPC_CHANNEL_READY) return NewSlot(key, route.address);
  Duration life = kFailedSuccessorLife;
  Duration backoff = Duration::zero();
  if (slot.successor != nullptr) {
    if (state == GRPC_CHANNEL_READY)
      return Slot{slot.route, nullptr, slot.made_at, slot.files_version};
    const grpc_connectivity_state tried = slot.successor->GetState(/*try_to_connect=*/false);
    const auto& best = tried == GRPC_CHANNEL_READY ? slot.successor : slot.patient;
    if (best->GetState(/*try_to_connect=*/false) == GRPC_CHANNEL_READY) {
      Slot next{std::make_shared<PeerRoute>(route.address, best), nullptr, slot.made_at,
                slot.files_version};
      next.route_is_patient = best == slot.patient;
      next.route->failures.store(route.failures.load());
      return next;
    }
    if (tried != GRPC_CHANNEL_TRANSIENT_FAILURE) {
      life = kLookUpTime + ConnectTime() + slot.backoff;
      // Each look-up without an answer blocks a thread of gRPC, whose pool grows slowly. So while
      // none ends, the wait doubles; otherwise the calls to all other nodes would starve.
      backoff = std::min<Duration>(life + slot.backoff, kPatientConnectTime / 2);
    }
  }
  if (state != GRPC_CHANNEL_TRANSIENT_FAILURE) return std::nullopt;
  const MonoTime now = clock_.Now();
  if (now < slot.made_at + life) return std::nullopt;
  Slot next{slot.route,   ConnectAgain(route.address, key.first, key.second),
            now,          slot.files_version,
            slot.patient, slot.patient_since};
  next.backoff = backoff;
  next.successor->GetState(/*try_to_connect=*/true);
  if (next.patient == nullptr || now >= next.patient_since + kPatientConnectTime) {
    next.patient = ConnectPatiently(route.address, key.first, key.second);
    next.patient_since = now;
  }
  next.patient->GetState(/*try_to_connect=*/true);
  return next;
}

void PeerChannels::OnDone(NodeId node, PeerRoute& route, const grpc::Status& status,
                          uint64_t answers_before) {
  // This node has cancelled the call, so its status says nothing about the other node.
  if (status.error_code() == grpc::StatusCode::CANCELLED) return;
  if (!WasUnreachable(status)) {
    if (route.failures.load(std::memory_order_relaxed) == 0) return;
    if (route.failures.exchange(0) > 0) {
      LOG(INFO) << "node " << node << " can be reached again at " << route.address;
    }
    return;
  }
  const uint64_t failures = ++route.failures;
  LOG_IF(WARNING, IsFailureWorthALine(failures))
      << "node " << node << " cannot be reached at " << route.address << ", " << failures
      << " calls in a row: " << status.error_message();
  addresses_.Failed(node, route.address, answers_before);
  liveness_.NoteUnanswered(node, answers_before, clock_.Now());
}

void PeerChannels::DropUnused() {
  const MonoTime oldest = clock_.Now() - kUnusedChannelLife;
  // Declared before the lock, so that the routes end after it is released.
  std::vector<Routes::node_type> dropped;
  MutexLock lock(&mutex_);
  for (auto& [key, routes] : routes_) {
    for (auto next = routes.begin(); next != routes.end();) {
      const auto slot = next++;
      if (slot->second.used_at < oldest &&
          slot->second.route->channel->GetState(/*try_to_connect=*/false) != GRPC_CHANNEL_READY) {
        dropped.push_back(routes.extract(slot));
      }
    }
  }
}

void PeerChannels::OnMisrouted(NodeId node, const PeerRoute& route, uint64_t answers_before) {
  addresses_.Failed(node, route.address, answers_before);
  // One for each use. Declared before the lock, so that the routes end after it is released.
  std::vector<Routes::node_type> dropped;
  MutexLock lock(&mutex_);
  for (auto& [key, routes] : routes_) {
    if (key.first == node) dropped.push_back(routes.extract(route.address));
  }
}

}  // namespace quorum::transport
