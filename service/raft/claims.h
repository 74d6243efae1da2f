// Claims: what a replica does when a message names a leader or a higher epoch (DESIGN.md, "Which
// leaders and epochs a replica accepts").
//
// The message may be forged, may have reached the wrong node, or may come from a node that was
// founded by mistake. None of these may stop a replica. So a claim that the replica does not accept
// changes nothing: it is traced, and the replica goes on as before.
//
// Thread: the shard thread of the partition.

#pragma once

#include <optional>

#include "base/ids.h"
#include "service/raft/errors.h"
#include "service/raft/state.h"

namespace quorum::raft {

// A statement of `source` about an epoch and its leader. A leader that announces itself is its own
// source.
struct Claim {
  Epoch epoch;
  std::optional<ReplicaKey> leader;
  ReplicaKey source;
  // The message that carried the claim, for traces.
  const char* reason = "";
};

// True if the replica may adopt `epoch`: it is not negative, is below 2^62, and is at most 2^32
// above the replica's own epoch.
bool IsAdoptable(const State& state, Epoch epoch);

// True if the latest voter set of this replica contains `key`, if the catalog assigns `key` to the
// partition, or if this replica follows `key` already.
bool IsKnown(const State& state, const ReplicaKey& key);

// Enters the claimed epoch if it is higher, and follows the claimed leader if the replica did not
// know it (docs/internals/protocol.md, "Answers and claims"). The claimed epoch must be adoptable.
// An observer enters a higher epoch only together with its leader. Returns false if the replica
// does not accept the claim; then nothing has changed, and the refusal is traced.
bool Adopt(State& state, const Claim& claim, StepContext& context);

// Checks a message in which a leader tells `voter` that it leads (BeginQuorumEpoch) or that it
// resigns (EndQuorumEpoch), and adopts its claim. Returns the error for the answer.
RaftError AdoptFromLeader(State& state, const ReplicaKey& voter, const Claim& claim,
                          StepContext& context);

// Traces that the replica does not accept a claim of `source`, and why.
void RefuseClaim(const State& state, const ReplicaKey& source, const char* reason,
                 StepContext& context);
// The same, if the only reason is that the replica does not know `source`.
void RefuseUnknownSender(const State& state, const ReplicaKey& source, StepContext& context);
// Traces that the replica could not use an answer of `peer`, and why. Such an answer never
// quarantines the replica, because other versions of this program may send answers that this one
// cannot use.
void RefuseAnswer(const State& state, const ReplicaKey& peer, const char* reason,
                  StepContext& context);

enum class ResponseAction {
  // The answer needs no further handling: it has changed the role of this replica.
  kDone,
  // The answer cannot be used. Ask again after a back-off.
  kBackOff,
  // The handler of this RPC goes on with the answer.
  kContinue,
};

// The part of response handling that all peer RPCs share. Adopts the epoch and the leader in
// `header`, an answer of `peer`, if this replica accepts that claim, and decides how to go on.
// INVALID_REQUEST leads to a back-off like any other error, because the peer may run another
// version.
ResponseAction HandleHeader(State& state, const ReplicaKey& peer, const ResponseHeader& header,
                            StepContext& context);

}  // namespace quorum::raft
