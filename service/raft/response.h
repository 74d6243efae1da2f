// The part of response handling that all peer RPCs share (docs/internals/protocol.md, "Answers and
// claims").
//
// Thread: the shard thread of the partition.

#pragma once

#include "service/raft/state.h"

namespace quorum::raft {

enum class ResponseAction {
  // The answer needs no further handling: it has changed the role of this replica.
  kDone,
  // The answer cannot be used. Ask again after a back-off.
  kBackOff,
  // The handler of this RPC goes on with the answer.
  kContinue,
};

// Adopts the epoch and the leader in `header`, an answer of `peer`, if this replica accepts that
// claim (claims.h), and decides how to go on. INVALID_REQUEST leads to a back-off like any other
// error, because the peer may run another version.
ResponseAction HandleHeader(State& state, const ReplicaKey& peer, const ResponseHeader& header,
                            StepContext& context);

}  // namespace quorum::raft
