// PeerTransport: sends the requests of a shard to other nodes. In production it uses gRPC. In
// tests/sim it is a simulated network.
//
// Thread: any shard thread may call Send, which never blocks. `done` runs on any thread, and must
// only post to the shard's mailbox. It runs in order for each response with `more`, and then once.

#pragma once

#include <functional>
#include <optional>
#include <utility>

#include "base/ids.h"
#include "base/time.h"
#include "service/raft/event.h"
#include "service/shard/api/peer_messages.h"

namespace quorum::shard {

// The outcome of a request: its answer, or the reason why there is none. After a failure nobody
// knows whether the request was executed. Both constructors are implicit, so that a transport can
// pass either value to PeerDone.
struct PeerResult {
  PeerResult(LaneResponse answer) : response(std::move(answer)) {}
  PeerResult(raft::PeerFailure reason) : failure(reason) {}

  std::optional<LaneResponse> response;
  raft::PeerFailure failure = raft::PeerFailure::kUnknown;
};
using PeerDone = std::function<void(PeerResult)>;

class PeerTransport {
 public:
  virtual ~PeerTransport() = default;

  // Sends `request` to the node that its envelope names. If there is no final answer after
  // `timeout`, the request fails.
  virtual void Send(LaneRequest request, Duration timeout, PeerDone done) = 0;

  // Asks `voter` to open a new connection to the address that this node announces. `done` gets true
  // only if the voter has answered within `timeout` that it has found this directory there.
  virtual void DialBack(const ReplicaKey& voter, Duration timeout,
                        std::function<void(bool)> done) = 0;
};

}  // namespace quorum::shard
