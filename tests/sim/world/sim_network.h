// SimNetwork: carries the requests and registrations that simulated nodes send to each other.
// Messages are delayed, lost, duplicated, or overtake each other. A request may be executed and its
// answer lost, and a link may be cut in one direction only. Each call ends exactly once, with an
// answer or without one, unless the process of its caller ends before.
//
// Nodes also learn from broken connections (docs/internals/protocol.md, "A dead leader"), so these
// are simulated, too. When a process ends, its machine closes the connections at once, except if it
// lost power. Sometimes a connection breaks although both processes live, and new connections may
// be refused for a while, as a firewall does it. The caller learns both reasons, as it would from
// gRPC and from its own attempt to connect.
//
// Thread: the simulator's only one.

#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>

#include "base/ids.h"
#include "base/prng.h"
#include "service/controller/api/catalog_api.h"
#include "service/rpc/address_book.h"
#include "service/shard/api/peer_messages.h"
#include "service/shard/api/peer_transport.h"
#include "service/shard/api/shard_api.h"
#include "tests/sim/world/event_queue.h"
#include "tests/sim/world/sim_options.h"
#include "tests/sim/world/statistics.h"
#include "tests/sim/world/tracer.h"

namespace quorum::sim {

// The sender of a call that comes from no node. It knows all addresses, and no cut affects it.
inline constexpr NodeId kOutside(0);

// The side of a node that the network uses.
class NetworkHost {
 public:
  virtual ~NetworkHost() = default;
  // Null while the process does not run.
  virtual shard::ShardApi* ShardOf(Lane lane) = 0;
  // The controller of the process that runs on this directory; null if no process does.
  virtual controller::ControllerApi* ControllerOf(const ReplicaKey& key) = 0;
  // The key with which the node answers another one that looks for a cluster; empty while the
  // process does not run.
  virtual std::optional<ReplicaKey> Introduction() const = 0;
  // The addresses of all nodes, itself included, as this process knows them. Null while the process
  // does not run.
  virtual AddressBook* Addresses() = 0;
  virtual const Clock& HostClock() const = 0;
  // A request has arrived. Returns a function that must see its answer, or null.
  virtual std::function<void(const shard::LaneResponse&)> Watch(
      const shard::LaneRequest& request) = 0;
  // Answers ControllerLink::ConfirmCatalog of another node. The process must run.
  virtual void ProveCatalog(Duration timeout, std::function<void(std::optional<Offset>)> done) = 0;
};

// Is told of each request and answer at the moment when it leaves its node.
class NetworkObserver {
 public:
  virtual ~NetworkObserver() = default;
  virtual void OnRequestLeaves(const shard::LaneRequest& request) = 0;
  virtual void OnAnswerLeaves(const shard::LaneRequest& request,
                              const shard::LaneResponse& response) = 0;
};

class SimNetwork {
 public:
  using RegistrationDone = std::function<void(std::optional<controller::ControllerResult>)>;

  SimNetwork(EventQueue* queue, const NetworkOptions& options, Prng prng, Prng lies, Tracer* tracer,
             Statistics* statistics, NetworkObserver* observer);

  void Register(NodeId node, NetworkHost* host) { hosts_[node] = host; }
  // From now on, the node is reached at `address` only.
  void Listen(NodeId node, const std::string& address);

  // Sends a request of the process that runs on node `from`. `timeout` is in world time.
  void Call(NodeId from, shard::LaneRequest request, Duration timeout, shard::PeerDone done);
  void CallController(NodeId from, const ReplicaKey& to, const controller::NodeRequest& request,
                      Duration timeout, RegistrationDone done);
  void ConfirmCatalog(NodeId from, const ReplicaKey& to, Duration timeout,
                      std::function<void(std::optional<Offset>)> done);
  void Report(NodeId from, const ReplicaKey& to, const controller::NodeReport& report,
              Duration timeout);
  // Asks `to` to open a new connection to the caller. See PeerTransport::DialBack.
  void DialBack(NodeId from, const ReplicaKey& to, Duration timeout,
                std::function<void(bool)> done);
  // Returns a random other node, or nothing if that node cannot be reached now. Stands for the
  // bootstrap list of a real node.
  std::optional<ReplicaKey> Discover(NodeId from);
  // The process of the node has ended. Its own calls are forgotten. The calls of others to it break
  // soon, unless the machine lost power, because only a running machine closes its connections.
  void EndCallsOf(NodeId node, bool power_cut);
  // Lets connections break at random from now on, until Heal.
  void StartResets();

  // After Cut, messages from one node to the other are lost until Mend. A link that was cut several
  // times needs as many calls of Mend.
  void Cut(NodeId from, NodeId to) { ++cuts_[{from, to}]; }
  void Mend(NodeId from, NodeId to);
  bool IsCut(NodeId from, NodeId to) const;
  // Whether `to` refuses new connections of `from`, although its process lives.
  bool Refuses(NodeId from, NodeId to) const;
  // The node that listens at the address; 0 if there is none.
  NodeId NodeAt(const std::string& address) const;
  // The rates of the faults. Heal sets them to zero.
  const NetworkOptions& options() const { return options_; }
  // Sets the function that runs when a connection between two living processes breaks.
  void WatchResets(std::function<void(NodeId from, NodeId to)> on_reset) {
    on_reset_ = std::move(on_reset);
  }
  // Ends all faults of the network: cuts, losses, duplicates, slow messages, thin lines and broken
  // connections.
  void Heal();

 private:
  struct Registration {
    ReplicaKey to;
    controller::NodeRequest request;
    Duration timeout;
  };
  struct Confirmation {
    ReplicaKey to;
    Duration timeout;
  };
  struct Reporting {
    ReplicaKey to;
    controller::NodeReport report;
  };
  struct Dialing {
    ReplicaKey to;
  };
  using Request = std::variant<shard::LaneRequest, Registration, Confirmation, Reporting, Dialing>;
  using Answer =
      std::variant<shard::LaneResponse, controller::ControllerResult, std::optional<Offset>, bool>;
  struct Message {
    uint64_t call = 0;
    NodeId from;
    ReplicaKey to;
    Request request;
    // The address that the sender has for `to`; empty if the run finds nodes by their ids.
    std::string address{};
    // AddressBook::Answers when it was sent.
    uint64_t answers_before = 0;
    // The node that gets a misrouted message instead of `to`.
    std::optional<NodeId> detour{};
  };
  using MessagePointer = std::shared_ptr<const Message>;
  // The answer to a call, or the reason why there is none.
  struct Outcome {
    std::optional<Answer> answer;
    raft::PeerFailure failure = raft::PeerFailure::kUnknown;
  };
  struct Waiting {
    NodeId from;
    MessagePointer message;
    std::function<void(Outcome)> done;
    // The responses to a standing Fetch share a stream. So they arrive in order, and none arrives
    // after a lost one.
    WorldTime last_arrival = {};
    bool stream_lost = false;
  };

  Duration DrawDelay();
  // Puts the answer on the line to the node. Returns how long it takes until its last byte is
  // there.
  Duration Carry(NodeId to, const Answer& answer);
  // Decides where the message goes. Returns false if its sender knows no address.
  bool Route(Message* message);
  NodeId DestinationOf(const Message& message) const;
  // Updates the caller's address book when a call ends.
  void NoteRoute(const Message& message, const std::optional<Answer>& answer);
  // Updates the receiver's address book when a request arrives.
  void NoteSender(NetworkHost& host, const shard::LaneRequest& request) const;
  void Send(Message message, Duration timeout, std::function<void(Outcome)> done);
  // Breaks the connection between two nodes. The open calls from one to the other fail.
  void Break(NodeId from, NodeId to);
  void ResetOne();
  void Deliver(const MessagePointer& message);
  // Returns false if no process runs there.
  bool DeliverTo(NetworkHost& host, const MessagePointer& message,
                 const shard::LaneRequest& request);
  bool DeliverTo(NetworkHost& host, const MessagePointer& message,
                 const Registration& registration);
  bool DeliverTo(NetworkHost& host, const MessagePointer& message,
                 const Confirmation& confirmation);
  bool DeliverTo(NetworkHost& host, const MessagePointer& message, const Reporting& reporting);
  bool DeliverTo(NetworkHost& host, const MessagePointer& message, const Dialing& dialing);
  void Return(const MessagePointer& message, Answer answer);
  void Garble(shard::FetchAnswerEntry* entry);
  // Ends a call as a machine does on which no process listens.
  void Refuse(uint64_t call, Duration delay);
  void Complete(uint64_t call, Outcome outcome);

  EventQueue& queue_;
  NetworkOptions options_;
  Prng prng_;
  // Only for misrouted messages. With a generator of their own, they do not change the other events
  // of a seed.
  Prng lies_;
  // Only for broken and refused connections.
  Prng connections_;
  Tracer& tracer_;
  Statistics& statistics_;
  NetworkObserver& observer_;
  std::function<void(NodeId, NodeId)> on_reset_;
  std::map<NodeId, NetworkHost*> hosts_;
  std::map<std::string, NodeId> listeners_;
  std::map<std::pair<NodeId, NodeId>, int> cuts_;
  // Until when the second node refuses connections of the first one, although its process lives.
  std::map<std::pair<NodeId, NodeId>, WorldTime> refused_until_;
  // When the line to each node has carried all that was put on it.
  std::map<NodeId, WorldTime> line_free_at_;
  uint64_t last_call_ = 0;
  std::map<uint64_t, Waiting> waiting_;
};

}  // namespace quorum::sim
