// TraceEvent: one value for each role transition, vote, watermark move, truncation and refusal. The
// server writes them as JSON lines, the golden files in tests/interaction contain them, and the
// simulator counts them.
//
// Thread: plain values.

#pragma once

#include <optional>
#include <ostream>

#include "base/ids.h"

namespace quorum::raft {

enum class RoleKind { kUnattached, kProspective, kCandidate, kLeader, kFollower, kResigned };

const char* Name(RoleKind kind);
inline std::ostream& operator<<(std::ostream& out, RoleKind kind) { return out << Name(kind); }

enum class TraceKind {
  // `from` became `to`. Epoch, leader and offset (the log end) are those after the transition.
  kTransition,
  // The replica gave its vote in `epoch` to `peer`.
  kVoteGranted,
  // The replica refused `peer` a vote or a pre-vote in `epoch`.
  kVoteRefused,
  // The high watermark changed to `offset`.
  kHighWatermark,
  // The log was cut to `offset`.
  kTruncation,
  // The replica was quarantined.
  kQuarantine,
  // `peer` named a leader or an epoch that this replica does not accept.
  kClaimRefused,
  // The replica could not use an answer of `peer`.
  kAnswerRefused,
  // The leader has appended a voter set at `offset`. The reason is "added" or "removed" with that
  // replica as `peer`, or "plan confirmed" without one.
  kVoterChange,
};

const char* Name(TraceKind kind);

struct TraceEvent {
  TraceKind kind = TraceKind::kTransition;
  Epoch epoch;
  RoleKind from = RoleKind::kUnattached;
  RoleKind to = RoleKind::kUnattached;
  std::optional<ReplicaKey> leader;
  std::optional<ReplicaKey> peer;
  Offset offset;
  // A short reason in this program's own words. It never contains bytes of a peer.
  const char* reason = "";
  // Only for kClaimRefused: the claim may be true, but the replica does not know its sender.
  bool sender_unknown = false;
  // Only for kTransition: a leadership has ended, although the replica neither transferred it nor
  // stood back for a better one.
  bool deposed = false;
};

}  // namespace quorum::raft
