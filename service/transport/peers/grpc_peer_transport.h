// GrpcPeerTransport sends the requests of the shards to other nodes (shard/api/peer_transport.h).
//
// Each call ends at its deadline at the latest. A call to a node that is down fails quickly, and
// the shard decides when to try again.
//
// A follower should start an election soon after the process of its leader has ended. Two signs
// together prove that it has: the connection that carried its Fetches is lost, and the leader's
// machine refuses a new one to the same IP address, because no process listens there. So if a Fetch
// fails, the shard is told whether its connection broke, or whether a new one is refused.
//
// Thread: Send from any shard thread. Completions run on the pollers. The destructor cancels
// what is outstanding and waits for the completions, so the shards must outlive it.

#pragma once

#include <grpcpp/support/byte_buffer.h>

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "base/cluster/known_address.h"
#include "base/cluster/known_starts.h"
#include "base/ids.h"
#include "base/mutex.h"
#include "service/rpc/founding.h"
#include "service/shard/api/peer_messages.h"
#include "service/shard/api/peer_transport.h"
#include "service/transport/peers/dial_back.h"
#include "service/transport/runtime/outstanding_calls.h"
#include "service/transport/runtime/peer_channels.h"
#include "service/transport/runtime/unary_client.h"

namespace quorum::transport {

class GrpcPeerTransport : public shard::PeerTransport {
 public:
  // This process.
  struct Self {
    std::string cluster_id;
    KnownAddress address;
    // If null, the start of a responder is not checked here.
    KnownStarts* starts;
  };

  // The objects that the arguments refer to must outlive this object. If `founding` is null,
  // requests do not name the founding voters. Only DialBack needs `self`.
  explicit GrpcPeerTransport(PeerChannels& channels, Founding* founding = nullptr, Self self = {})
      : channels_(channels), founding_(founding), self_(std::move(self)) {}

  void Send(shard::LaneRequest request, Duration timeout, shard::PeerDone done) override;
  void DialBack(const ReplicaKey& voter, Duration timeout, std::function<void(bool)> done) override;

  // Cancels all outstanding requests. Later ones fail at once. Returns when no completion runs any
  // more.
  void Shutdown() { calls_.CancelAndWait(); }

 private:
  // One call. `route` is null if the address is not known.
  struct Asked {
    ReplicaKey key;
    std::shared_ptr<PeerRoute> route;
    // AddressBook::Answers before the call.
    uint64_t answers_before;
  };

  void Fetch(const Asked& asked, const grpc::ByteBuffer& request, bool standing, Duration timeout,
             shard::PeerDone done);
  // Returns the answer or the kind of failure, for the shard.
  template <typename Response>
  shard::PeerResult ResultOf(const Asked& asked, const grpc::Status& status,
                             const Response& response) const;
  // Returns the request with the hash of this node's founding voters.
  template <typename Request>
  Request Signed(Request request) const;
  // Stores the addresses that an answer names.
  void Note(const ReplicaKey& asked, const PeerRoute& route, uint64_t answers_before,
            const shard::LaneResponse& answer) const;

  // Finds out why a Fetch to the address `peer` has failed, if it has, and then calls `done`.
  void Explain(NodeId node, const std::string& peer, bool is_retry, shard::PeerResult result,
               const shard::PeerDone& done);
  // Reports kRefused if the address in `fetched_at_` refuses new connections.
  void ExplainRefusal(NodeId node, raft::PeerFailure otherwise, const shard::PeerDone& done);

  PeerChannels& channels_;
  Founding* const founding_;
  const Self self_;
  Mutex mutex_;
  // For each node, the IP address of the last Fetch that it answered or whose connection broke.
  // Limited by the size of the cluster.
  std::map<NodeId, std::string> fetched_at_ ABSL_GUARDED_BY(mutex_);
  DialBackClient dial_backs_{channels_, calls_};
  OutstandingCalls calls_;
};

}  // namespace quorum::transport
