// PeerChannels: this node's connections to the other nodes. There is one for each ChannelUse.
//
// gRPC repeats a failed look-up of a host name after ever longer pauses, up to two minutes, and no
// argument changes that. A node that returns at a new IP address would stay out of reach for so
// long. But a new channel looks the name up at once. So while a channel fails, its use starts a
// second one, which takes over once it has connected. Calls stay on the old channel until then,
// because they fail at once there.
//
// Both give up an attempt soon, to find a node that has moved. A slow handshake would then never
// end, so a third, patient channel is tried too. It serves only until its connection breaks.
//
// A channel keeps the certificates with which it was made. New ones replace it only while it is not
// connected, so that a wrong rotation cuts no connection that works.
//
// Example:
//   const std::shared_ptr<PeerRoute> route = channels.Find(node, ChannelUse::kControl);
//   const uint64_t answers = channels.addresses().Answers(node);
//   ... a call on route->channel, if there is a route ...
//   channels.OnDone(node, *route, status, answers);
//
// Thread: any. No lock is held while gRPC is called.

#pragma once

#include <grpcpp/channel.h>
#include <grpcpp/support/status.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "base/ids.h"
#include "base/mutex.h"
#include "base/system_clock.h"
#include "base/time.h"
#include "service/rpc/address_book.h"
#include "service/rpc/peer_calls.h"
#include "service/rpc/peer_liveness.h"
#include "service/rpc/wire_limits.h"
#include "service/transport/runtime/forward_sender.h"
#include "service/transport/runtime/stream_pool.h"
#include "service/transport/runtime/stream_queue.h"

namespace quorum::transport {

// A connection to one address of a node.
struct PeerRoute {
  PeerRoute(std::string to, std::shared_ptr<grpc::Channel> over)
      : address(std::move(to)), channel(std::move(over)) {}

  const std::string address;
  const std::shared_ptr<grpc::Channel> channel;
  StreamPool fetches{channel, "/quorum.v1.ObserverService/Fetch"};
  StreamQueue forwards{kStreamsPerConnection};
  ForwardSender small_forwards;
  // The number of calls in a row that did not reach the node.
  std::atomic<uint64_t> failures{0};
};

// Null if there is no route.
inline std::shared_ptr<grpc::Channel> ChannelOf(const std::shared_ptr<PeerRoute>& route) {
  return route == nullptr ? nullptr : route->channel;
}

// Returns a channel that shares no connection with any other, so it resolves `target` again. With
// TLS, the server must prove that it is `callee`. Node 0 stands for any node.
std::shared_ptr<grpc::Channel> ConnectAgain(const std::string& target, NodeId callee = NodeId(0),
                                            ChannelUse use = ChannelUse::kControl);

// The same, but an attempt to connect may take kPatientConnectTime, which is gRPC's default.
inline constexpr Duration kPatientConnectTime = std::chrono::seconds(20);
std::shared_ptr<grpc::Channel> ConnectPatiently(const std::string& target,
                                                NodeId callee = NodeId(0),
                                                ChannelUse use = ChannelUse::kControl);

class PeerChannels {
 public:
  // `addresses` must outlive this.
  explicit PeerChannels(AddressBook& addresses) : addresses_(addresses) {}

  AddressBook& addresses() const { return addresses_; }
  PeerLiveness& liveness() { return liveness_; }

  // Returns the connection to the node's current address, or null if the address is not known. gRPC
  // connects later, by itself. Ask again for each call, because the connection may be replaced.
  std::shared_ptr<PeerRoute> Find(NodeId node, ChannelUse use);
  // The same for one data directory of the node (AddressBook::Choose).
  std::shared_ptr<PeerRoute> Find(const ReplicaKey& key, ChannelUse use);

  // Must be called after each call with its status. If the node could not be reached, or did
  // not take this process for a node, this is logged, and later calls use the next known address.
  // `answers_before` is addresses().Answers(node) before the call.
  void OnDone(NodeId node, PeerRoute& route, const grpc::Status& status, uint64_t answers_before);

  // Must be called if another node answered at this address. The connection is closed, so that gRPC
  // resolves the host name again.
  void OnMisrouted(NodeId node, const PeerRoute& route, uint64_t answers_before);

  // Drops the channels that have no connection, and that no call has asked for lately. gRPC would
  // dial a former address or a departed node forever.
  void DropUnused();

 private:
  struct Slot {
    std::shared_ptr<PeerRoute> route;
    // The channel that is tried beside a failing route; null if there is none.
    std::shared_ptr<grpc::Channel> successor;
    // When the newer of the two channels was made.
    MonoTime made_at;
    // The route has these certificates or newer ones (PeerTlsFilesVersion).
    uint64_t files_version = 0;
    // The patient channel beside a failing route, if any, and when it was made.
    std::shared_ptr<grpc::Channel> patient = nullptr;
    MonoTime patient_since = {};
    bool route_is_patient = false;
    MonoTime used_at = made_at;
    // The extra time of the successor, because earlier ones were replaced before they had ended.
    Duration backoff = Duration::zero();
  };
  // By address. There may be several, because AddressBook tries the addresses of a node in turn.
  using Routes = std::map<std::string, Slot>;
  using Key = std::pair<NodeId, ChannelUse>;

  std::shared_ptr<PeerRoute> RouteTo(NodeId node, ChannelUse use,
                                     const std::optional<std::string>& address);
  // Returns a copy of the slot, which is made if it is missing.
  Slot SlotOf(const Key& key, const std::string& address);
  // Returns the next state of a slot whose channel may have failed or recovered; nothing if the
  // slot stays as it is.
  std::optional<Slot> Renewed(const Key& key, const Slot& slot) const;
  Slot NewSlot(const Key& key, const std::string& address) const;

  const SystemClock clock_{};
  AddressBook& addresses_;
  PeerLiveness liveness_{addresses_};
  Mutex mutex_;
  // One entry per node and use: bounded by the address book.
  std::map<Key, Routes> routes_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::transport
