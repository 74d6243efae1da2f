// ChannelPool: one gRPC channel per address, made on first use and kept while it works.
//
// The pool tells whether a node can be reached *before* a call is sent. If a connection is lost
// after a call has left, nobody knows whether the node executed the call. So an append is sent only
// over an established connection.
//
// The channels do not retry by themselves and take no service config from DNS, because only the
// caller may decide to repeat an append. Keep-alive pings find a dead peer within 20 s. HTTP
// proxies are ignored. A message may have up to 16 MiB.
//
// A restarted pod has another IP address, and its name may be missing for a while. gRPC repeats a
// failed look-up after ever longer pauses, up to two minutes. So a channel that fails is replaced
// by a new one, which looks the name up at once.
//
// A handshake that takes long may wait for a machine that is gone, or may be about to succeed, as
// behind a tunnel. So its channel counts as failed, but goes on beside the replacements. The first
// one that connects is used.
//
// A channel keeps the TLS files from which it was made. So one whose connection has ended is
// replaced too, and the next connection presents a renewed certificate.
//
// A *probe* is a DescribeCluster that the node answers itself. It has two uses
// (docs/client-contract.md, "Choosing a node"):
//   * A new connection takes calls only after a probe has shown the client's own cluster.
//   * A frozen machine closes no connection, and looks like a call that takes long. A node is
//     *silent* if it leaves a probe unanswered while another node answers one. The second condition
//     keeps a client at its node when the fault is the client's own link or processor.
//
// One name may stand for all nodes, and lead to one that cannot serve. So the first probes behind
// such a name ask for the controller, and calls pass over a node that does not reach it. They find
// the name's other addresses among their candidates (internal/name_seeds.h).
//
// Thread: the event loop's.

#pragma once

#include <grpcpp/channel.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/time.h"
#include "client/cpp/calls/cluster_identity.h"
#include "client/cpp/calls/event_loop.h"
#include "client/cpp/calls/metadata_cache.h"
#include "client/cpp/calls/name_seeds.h"
#include "client/credentials.h"
#include "client/error.h"
#include "quorum/v1/admin.grpc.pb.h"
#include "quorum/v1/key.grpc.pb.h"
#include "quorum/v1/lead.grpc.pb.h"
#include "quorum/v1/log.grpc.pb.h"

namespace quorum::client {

// The stubs for the calls to one address.
struct NodeStubs {
  std::shared_ptr<grpc::Channel> channel;
  std::unique_ptr<v1::LogService::Stub> log;
  std::unique_ptr<v1::AdminService::Stub> admin;
  std::unique_ptr<v1::LeadService::Stub> lead;
  std::unique_ptr<v1::KeyService::Stub> keys;
};

class ChannelPool {
 public:
  // `node` is null if the address could not be reached; otherwise it is valid as long as the pool.
  // Its members may be replaced later. A call that has started keeps its channel.
  using Connected = std::function<void(NodeStubs* node)>;

  // A node is probed when an answer is this late, and at most once in this time.
  static constexpr Duration kProbeAfter = std::chrono::milliseconds(250);

  struct Cluster {
    // Knows the given addresses, and learns the others from the probes. Null: all count as given.
    MetadataCache* cache;
    // The cluster to stay in, if it is known in advance.
    std::shared_ptr<const v1::DescribeClusterResponse> description;
    // Moves the calls away from a node that has become silent.
    std::function<void(const std::string& address)> on_silent;
  };

  // `loop` must outlive the pool. `credentials` may be null.
  explicit ChannelPool(EventLoop& loop, std::shared_ptr<Credentials> credentials = nullptr,
                       Cluster cluster = {});

  // Calls `connected` when the connection is established and checked, when the first attempt fails,
  // or when `time_max` has passed. If the state is known already, it calls it before it returns.
  void Connect(const std::string& address, Duration time_max, Connected connected);
  // True if Connect would succeed at once. Otherwise takes the next step towards that.
  bool IsReady(const std::string& address);

  // A caller waits for this node, so the pool finds out whether it is silent.
  void Probe(const std::string& address);
  // A call has failed without an answer. gRPC or a proxy may have connected to another process
  // since, so the address is checked again.
  void Doubt(const std::string& address);
  // A call that was sent at this time got no response. Later calls get a new connection, which a
  // load balancer may give to another node.
  void Reconnect(const std::string& address, MonoTime sent_at);

  // INCONSISTENT_CLUSTER_ID if the address led to another cluster at its last check.
  std::optional<Error> StrangerAt(const std::string& address) const;
  // True once a node has accepted the credentials and has described its cluster.
  bool was_accepted() const { return answer_.has_value(); }
  // Whether that description has several nodes.
  bool has_several_nodes() const { return answer_.has_value() && answer_->nodes_size() > 1; }
  // The address of one of them; empty if it is not known.
  std::string AddressOf(int32_t node_id) const;
  // Makes their addresses candidates, because a node is lost, late or cut off.
  void LearnAddresses();
  // A call has failed at this address, so its name may have better ones by now.
  void LookUp(const std::string& address) { names_.LookUp(address); }
  // True once a node has answered and was passed over.
  bool has_passed_over() const { return has_passed_over_; }
  // When a node last became silent.
  MonoTime silence_at() const { return silence_at_; }

  // From now on no address can be reached, and no operation is started on the loop's queue.
  void Close();

 private:
  struct ProbeCall;
  struct Node {
    std::string address;
    NodeStubs stubs;
    MonoTime made_at;
    // When the channel last began to connect.
    MonoTime dialed_at;
    // A replaced channel whose handshake goes on. May be null.
    std::shared_ptr<grpc::Channel> slow;
    // The channel replaces one that has failed, and has not connected yet.
    bool in_doubt = false;
    bool was_ready = false;
    bool watched = false;
    // The present connection leads to the client's cluster; some connection has done so.
    bool checked = false;
    bool was_checked = false;
    bool silent = false;
    bool was_passed_over = false;
    std::optional<Error> wrong_cluster;
    // The probe on its way, the end of the last one, and the time that the node has for one.
    std::shared_ptr<ProbeCall> probe_call;
    MonoTime answered_at = MonoTime::min();
    Duration patience = Duration(0);
    // The calls of Connect that wait, in their order.
    std::map<uint64_t, std::pair<EventLoop::TimerId, Connected>> waiters;

    // The present channel has shown a stranger.
    bool IsRejected() const { return wrong_cluster.has_value() && answered_at >= made_at; }
  };

  Node& NodeAt(const std::string& address);
  // Null stands for a new channel.
  void UseChannel(Node* node, std::shared_ptr<grpc::Channel> channel);
  bool IsSlow(const Node& node, grpc_connectivity_state state) const;
  void Advance(Node* node);
  void Serve(Node* node, bool usable);
  void Ask(Node* node);
  void OnOverdue(Node* node);
  void OnAnswer(Node* node, const ProbeCall& probe_call);
  // Returns whether the waiting calls may use the connection.
  bool Check(Node* node, const ProbeCall& probe_call);
  // Returns whether they should rather try the other addresses of the name.
  bool PassOver(Node* node, const ProbeCall& probe_call);

  EventLoop& loop_;
  const std::shared_ptr<Credentials> credentials_;
  const Cluster cluster_;
  NameSeeds names_{loop_, cluster_.cache};
  // Probes ask for the controller until one has reached it, or until it seems to be down.
  MonoTime seeks_controller_until_ = kNever;
  bool has_passed_over_ = false;
  ClusterIdentity identity_;
  // The last answer of the client's own cluster. Its addresses become candidates only when a node
  // is lost or late, so that a command that was given one node shows the view of that node.
  std::optional<v1::DescribeClusterResponse> answer_;
  MonoTime silence_at_ = MonoTime::min();
  uint64_t last_waiter_ = 0;
  bool closed_ = false;
  // Bounded by the addresses that MetadataCache knows.
  std::map<std::string, Node> nodes_;
};

}  // namespace quorum::client
