// Event: everything that can happen to a replica. The shard makes the events, and Replica::Step
// handles them.
//
// Thread: plain values.

#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "base/cluster/voter_set.h"
#include "base/ids.h"
#include "base/time.h"
#include "service/raft/messages.h"

namespace quorum::raft {

// Names a caller who waits for an answer. The replica does not interpret it. No two open calls have
// the same token.
using Token = uint64_t;

// A request of a peer or of an anonymous reader. The replica answers with the Reply effect of the
// same token.
template <typename Request>
struct Requested {
  Token token = 0;
  Request request;
};
using VoteRequested = Requested<VoteRequest>;
using BeginQuorumEpochRequested = Requested<BeginQuorumEpochRequest>;
using EndQuorumEpochRequested = Requested<EndQuorumEpochRequest>;
using FetchRequested = Requested<FetchRequest>;

// A Fetch that only acknowledges, because the leader has sent ahead of it. It gets no response.
// Ignored unless MayStand (on_fetch.h).
struct FetchAcknowledged {
  FetchRequest request;
};

// Names the request of this replica that an answer belongs to. Both numbers come from the Send
// effect. The replica drops an answer to a request of an earlier role, and a second answer to the
// same request.
struct Correlation {
  ReplicaKey peer;
  uint64_t incarnation = 0;
  uint64_t number = 0;
};

template <typename Response>
struct Responded {
  Correlation correlation;
  Response response;
};
using VoteResponded = Responded<VoteResponse>;
using BeginQuorumEpochResponded = Responded<BeginQuorumEpochResponse>;
using EndQuorumEpochResponded = Responded<EndQuorumEpochResponse>;
using FetchResponded = Responded<FetchResponse>;

// Why a request of this replica got no answer.
enum class PeerFailure {
  // A time-out, an ended session or an unreadable answer. It does not tell whether the peer is
  // alive.
  kUnknown,
  // The connection that carried the request broke: the link failed, or the peer's process ended.
  kConnectionBroke,
  // No connection can be made: the peer's machine answers that no process listens there.
  kRefused,
};

// A request of this replica got no answer. The peer may have received it or not.
struct PeerFailed {
  Correlation correlation;
  PeerFailure failure = PeerFailure::kUnknown;
};

// A client wants to append `record_count` records as one batch.
struct AppendRequested {
  Token token = 0;
  int64_t record_count = 0;
  // If present, the records are appended only if this replica leads exactly this epoch.
  std::optional<Epoch> leader_epoch;
};

// All writes up to this number are synced.
struct WriteDurable {
  uint64_t write_number = 0;
};

// When the node last heard from a peer of this partition through a fetch session, in the present
// role and epoch of this replica.
struct PeerSeen {
  ReplicaKey peer;
  MonoTime at;
};

// The deadline of the last ArmTimer has come. A session proves that a peer is alive for all
// partitions of the session at once. The replica learns this only here, so that an idle partition
// costs nothing between two timers.
struct TimerFired {
  // For a leader its voters, for a follower its leader. Other peers are not needed.
  std::vector<PeerSeen> seen;
};

// A parked Fetch has waited long enough. Ignored if the Fetch has been answered already.
struct FetchWaitOver {
  Token token = 0;
};

// The caller of a parked Fetch has gone away and needs no answer.
struct FetchCancelled {
  Token token = 0;
};

// The replicas that the catalog names for this partition. They may know the leader. The list
// replaces the earlier one.
struct DiscoveryPeers {
  std::vector<ReplicaKey> peers;
};

// Another node says who leads an epoch, from its own election state.
struct LeaderHint {
  ReplicaKey leader;
  Epoch epoch;
};

// Give up the leadership of `epoch` at once, because this replica's disk is stuck or its log is
// wrong. Appends in flight get unknown outcomes. If `preferred` is a voter, it becomes the first
// successor.
struct ResignRequested {
  Epoch epoch;
  std::optional<ReplicaKey> preferred;
  // The log or the image of this replica differs from that of a majority. It lets others campaign
  // first until its start has moved.
  bool stand_back = false;
};

// Append this voter set. Ignored unless this replica leads and the change is safe
// (on_voter_change.cc).
struct VoterChangeRequested {
  VoterSet voters;
};

// Refuse appends until `successor` holds the whole log, and then resign in its favour. Without a
// successor, resign as soon as all appends are committed. So no append gets an unknown outcome. If
// that takes longer than half a fetch timeout, the leader goes on. Ignored unless this replica
// leads and `successor` is absent or another voter.
struct HandOverRequested {
  std::optional<ReplicaKey> successor;
  // The leader cannot go on, so it resigns when the time is over.
  bool must_leave = false;
};

// The process is going to stop. A leader hands over. The replica goes on voting, and refuses
// appends.
struct ShutdownRequested {};

// The stored data of this partition is damaged, or cannot be read. The replica is quarantined.
struct Damaged {
  const char* reason = "";
};

// The log begins at this point from now on. The point is committed and synced.
struct StartMoved {
  Offset start;
};

// The snapshot of `start` is here, checked and synced. Ignored unless the replica still waits for
// it.
struct SnapshotLoaded {
  OffsetAndEpoch start;
  // The voter set in force there, with the offset of its record.
  std::optional<std::pair<Offset, VoterSet>> voters;
};

// A quarantined replica asks one peer whether it may give up its log. The shard repeats the event
// until a leader allows it. `demanded`: see Refill::kDemanding.
struct RefillWanted {
  bool demanded = false;
};

// The catalog says that the partition was recovered from a lost majority, beginning with `epoch`.
struct RecoveryKnown {
  Epoch epoch;
};

// The node of this replica's leader has gone silent, or that suspicion has ended.
struct LeaderSuspected {
  bool begins = true;
};

using Event =
    std::variant<VoteRequested, BeginQuorumEpochRequested, EndQuorumEpochRequested, FetchRequested,
                 VoteResponded, BeginQuorumEpochResponded, EndQuorumEpochResponded, FetchResponded,
                 PeerFailed, AppendRequested, WriteDurable, TimerFired, FetchWaitOver,
                 FetchCancelled, DiscoveryPeers, LeaderHint, ResignRequested, ShutdownRequested,
                 Damaged, StartMoved, SnapshotLoaded, RefillWanted, RecoveryKnown,
                 VoterChangeRequested, HandOverRequested, FetchAcknowledged, LeaderSuspected>;

}  // namespace quorum::raft
