// Starts: which process starts of other data directories count here, and how this node names its
// own.
//
// A data directory that was wiped or restored has forgotten votes and acknowledgements. A process
// that runs on it would vote twice in one epoch, or take back what it has acknowledged. So messages
// of such a start are refused, and its answers are dropped as if they had been lost (KnownStarts
// decides which starts these are).
//
// Thread: the shard thread.

#pragma once

#include <optional>

#include "base/cluster/known_starts.h"
#include "service/shard/api/peer_messages.h"
#include "service/shard/state/shard_context.h"

namespace quorum::shard {

// How this node names itself in a message. `past` adds the earlier starts of its data directory.
PeerIdentity OwnIdentity(const ShardContext& context, bool past);

// Whether the start that has sent a message counts here.
KnownStarts::Verdict JudgeStart(const ShardContext& context, const PeerIdentity& peer);

// Whether a start that does not count here may be sound all the same: this node was away for so
// many of the peer's starts that the message no longer names the one that this node knows.
bool IsTooLongAgo(const ShardContext& context, const PeerIdentity& peer);

// Checks the answer of a peer. If the start of the peer does not count here, the result is absent,
// as if the answer had been lost. If the answer says that the start of this node does not count
// there, that is noted in KnownStarts.
std::optional<LaneResponse> TakeAnswer(const ShardContext& context,
                                       std::optional<LaneResponse> response);

// An answer of this node.
LaneResponse Respond(const ShardContext& context, LaneResponseBody body);

// An answer counts only if it comes from the node that was asked. An address may lead to another
// node, and even to this one, which would then take its own answer for that of a peer.
std::optional<LaneResponse> FromAsked(const ShardContext& context, const ReplicaKey& asked,
                                      std::optional<LaneResponse> response);

}  // namespace quorum::shard
