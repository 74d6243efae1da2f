// Effect: one thing that a step of a replica asks its shard to do. Nothing has happened yet when
// Step returns: the shard carries out the effects in their order.
//
// Gates. A message must not leave before the state that it rests on is on the disk. Otherwise a
// crash could take the state back while others rely on it.
//   * Quorum gate: each Send and each Reply waits until the last PersistElection of the same
//     replica is synced.
//   * Log gate: a Send with Gate::kLog waits in addition until every earlier append and truncation
//     of the replica is synced.
//
// Only WithdrawFromSessions waits for nothing. If the replica changes its role or epoch while a
// peer message waits, the message is dropped, because it speaks for a role that has ended.
// DESIGN.md gives the reasons.
//
// Thread: plain values.

#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/cluster/election_state.h"
#include "base/cluster/voter_set.h"
#include "base/ids.h"
#include "base/log/control_record.h"
#include "base/time.h"
#include "service/raft/event.h"
#include "service/raft/messages.h"
#include "service/raft/trace.h"

namespace quorum::raft {

enum class Gate { kQuorum, kLog };

// Store the election state.
struct PersistElection {
  ElectionState election;
};

// Append the client batch of `token` at `base_offset`.
struct AppendClientBatch {
  Token token = 0;
  Offset base_offset;
  Epoch epoch;
  // This batch is the first one of `epoch`.
  bool starts_epoch = false;
};

// Append one control batch. It starts an epoch or changes the voters.
struct AppendControlBatch {
  Offset base_offset;
  Epoch epoch;
  std::vector<ControlRecord> records;
  bool starts_epoch = false;
  // The voter set in the batch, and the offset of its record.
  std::optional<std::pair<Offset, VoterSet>> voters;
};

// Append the first `count` batches of the FetchResponse that this step has handled.
struct AppendFetchedBatches {
  size_t count = 0;
  // The epochs that start in these batches.
  std::vector<std::pair<Epoch, Offset>> epoch_starts;
  std::vector<std::pair<Offset, VoterSet>> voters;
};

// Cut the log, the leader epochs and the voter sets at `end`.
struct TruncateTo {
  Offset end;
};

// Replace the log by the snapshot of this step's SnapshotLoaded. The write closes the quorum gate,
// so nobody learns of the new log before it is synced.
struct InstallSnapshot {};

// The leader allows this quarantined replica to give up its log. Replace it by a blank replica with
// this election state, in one write.
struct BeginRefill {
  ElectionState election;
};

// Send a request to a peer. The answer, or the failure, must bring back `incarnation` and `number`.
struct Send {
  ReplicaKey to;
  uint64_t incarnation = 0;
  uint64_t number = 0;
  Gate gate = Gate::kQuorum;
  PeerMessage message;
};

struct ReplyVote {
  Token token = 0;
  VoteResponse response;
};
struct ReplyBeginQuorumEpoch {
  Token token = 0;
  BeginQuorumEpochResponse response;
};
struct ReplyEndQuorumEpoch {
  Token token = 0;
  EndQuorumEpochResponse response;
};

// Send the records from `from` up to `end` (exclusive): as many as fit, and at least one whole
// batch. The range is valid only while the replica keeps its present role incarnation.
struct ServeRecords {
  Offset from;
  Offset end;
};

// Answer a Fetch.
struct ReplyFetch {
  Token token = 0;
  ResponseHeader header;
  std::optional<Offset> high_watermark;
  Offset log_start;
  std::variant<FetchedNothing, ServeRecords, FetchedDivergence, FetchedSnapshot> payload;
  // See FetchResponse::committed.
  std::optional<Offset> committed = std::nullopt;
  // See FetchResponse::leader_end. An answer with it also waits behind the log gate.
  std::optional<OffsetAndEpoch> leader_end = std::nullopt;
};

// The replica holds this Fetch, and a later effect answers it. The shard watches the deadline and
// sends FetchWaitOver.
struct ParkFetch {
  Token token = 0;
};

// The batch of this append is committed. It stays in the log permanently.
struct AppendCommitted {
  Token token = 0;
  Offset base_offset;
  Epoch epoch;
};

// The append is not in the log and will never be.
struct AppendRefused {
  Token token = 0;
  ResponseHeader header;
};

// The append is in the log of a leader that has lost its epoch. Nobody knows yet whether it will be
// committed.
struct AppendUnknown {
  Token token = 0;
  ResponseHeader header;
};

// Readers of this node may see the records below `exposed`, which is never above the durable end of
// the log.
struct CommitAdvanced {
  Offset exposed;
  Offset high_watermark;
};

// The next deadline of the replica; kNever if it has none. Replaces the earlier one.
struct ArmTimer {
  MonoTime deadline;
};

// The leader, the epoch, or this replica's readiness to lead has changed.
struct LeadershipChanged {
  Epoch epoch;
  std::optional<ReplicaKey> leader;
  // This replica leads and has committed a record of its epoch.
  bool ready = false;
};

// The replica has changed its role or epoch, or is quarantined. A fetch session vouches for each
// partition that it does not mention. So the next message of each session must name this partition
// and withdraw it.
struct WithdrawFromSessions {
  ResponseHeader header;
};

// From now on the replica refuses everything. Its data stays as it is.
struct Quarantined {
  std::string reason;
};

struct Trace {
  TraceEvent event;
};

using Effect =
    std::variant<PersistElection, AppendClientBatch, AppendControlBatch, AppendFetchedBatches,
                 TruncateTo, Send, ReplyVote, ReplyBeginQuorumEpoch, ReplyEndQuorumEpoch,
                 ReplyFetch, ParkFetch, AppendCommitted, AppendRefused, AppendUnknown,
                 CommitAdvanced, ArmTimer, LeadershipChanged, WithdrawFromSessions, Quarantined,
                 Trace, InstallSnapshot, BeginRefill>;

}  // namespace quorum::raft
