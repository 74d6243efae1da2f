// The six roles of a replica as data (docs/internals/protocol.md, "The six roles"). The data of a
// role disappears when the replica leaves the role. The epoch, its leader and the vote outlive a
// role, so they are in ElectionState (base/cluster/election_state.h).
//
// Thread: plain values.

#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <variant>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "service/raft/election.h"
#include "service/raft/event.h"
#include "service/raft/replica_progress.h"
#include "service/raft/trace.h"

namespace quorum::raft {

// Knows no leader that it can follow. A voter waits for one until its election timer fires. An
// observer waits without a limit, because it cannot campaign.
struct Unattached {
  // kNever for an observer.
  MonoTime election_deadline = kNever;
};

// Asks the voters whether they would vote for it (a poll, or pre-vote; KIP-996). The poll does not
// raise the epoch and binds nobody. A replica must win a poll before it becomes Candidate.
struct Prospective {
  Election election;
  MonoTime election_deadline;
  // The replica polls because the process of its leader seems to have ended. An answer from that
  // very leader ends the poll.
  bool leader_gone = false;
  // The poll rests only on a suspicion. If it fails, the replica follows until this time.
  std::optional<MonoTime> deadline_before_suspicion = std::nullopt;
};

// Has raised the epoch, has voted for itself, and asks the other voters for their votes.
struct Candidate {
  Election election;
  MonoTime election_deadline;
  // Until this time, voters without an answer may still be syncing their votes.
  MonoTime patient_until;
};

// A Fetch that the leader holds until there are new records or a new watermark.
struct ParkedFetch {
  Token token = 0;
  std::optional<ReplicaKey> replica;
  Offset fetch_offset;
  KnownHighWatermark known_high_watermark = KnownHighWatermark::kNotAsked;
  Offset high_watermark;
  bool watermark_may_wait = false;
  // See FetchRequest.
  std::optional<OffsetAndEpoch> loading = std::nullopt;
  bool refilling = false;
};

// An append that is in the log and waits for its commit.
struct PendingAppend {
  Token token = 0;
  Offset base_offset;
  Offset next_offset;
};

// See HandOverRequested.
struct HandOver {
  std::optional<ReplicaKey> successor;
  MonoTime deadline;
  bool must_leave = false;
};

struct Leader {
  // The offset of the LeaderChange record of this epoch.
  Offset epoch_start;
  // True once the watermark is above epoch_start.
  bool ready = false;
  // Every other voter, and every observer that has fetched in this epoch.
  std::map<ReplicaKey, ReplicaProgress> progress;
  std::vector<ParkedFetch> parked;
  // Ordered by offset. Config::appends_in_flight_max limits the number.
  std::deque<PendingAppend> pending_appends;
  // Until this time, the newest watermark is not sent to followers that may learn it late. An
  // answer that brings only the watermark costs a round trip, and the next record brings it too.
  MonoTime watermark_due;
  // A parked Fetch has not been told the newest watermark, so the timer must fire at watermark_due.
  bool keeps_watermark_back = false;
  // When BeginQuorumEpoch is sent next to the voters that do not fetch.
  MonoTime begin_due;
  MonoTime check_quorum_deadline;
  // When this leadership began.
  MonoTime since;
  std::optional<HandOver> hand_over;
};

struct Follower {
  MonoTime fetch_deadline;
  // The fetch timeout of this follower: the configured one plus a random part.
  Duration fetch_timeout;
  // True after the leader has answered this follower, until the leader seems to be gone. Meanwhile
  // the replica refuses the polls of others.
  bool has_fetched = false;
  // The leader has said that it resigns. fetch_deadline is now this voter's turn to campaign, as
  // the leader's list of successors gives it.
  bool leader_resigned = false;
  // The leader's process seems to have ended. fetch_deadline is now this voter's turn to campaign.
  bool leader_gone = false;
  // The leader has offered the snapshot of this start, and the log has not changed since.
  std::optional<OffsetAndEpoch> loading = std::nullopt;
  // The leader has named a divergence at the start of this log.
  bool start_disputed = false;
  // Set while leader_gone rests only on a suspicion: the fetch_deadline to which its end returns.
  std::optional<MonoTime> deadline_before_suspicion = std::nullopt;
};

// Has led this epoch and never leads it again. Tells the other voters to elect a successor until
// one of them leads.
struct Resigned {
  // Whether a voter can become the next leader, as far as this replica knows.
  enum class Standing {
    kUnknown,
    kMayLead,
    // The voter has answered that it shuts down or is quarantined. It may still vote.
    kCannotLead,
    // Two requests in a row have failed.
    kUnreachable,
  };
  struct Notice {
    ReplicaKey voter;
    // kNever once the voter has answered. A replica that shuts down asks again, because the voter
    // may shut down too.
    MonoTime send_at;
    uint64_t request_number = 0;
    int failures = 0;
    Standing standing = Standing::kUnknown;
  };
  // One for each other voter.
  std::vector<Notice> notices;
  std::vector<ReplicaKey> successors;
  MonoTime election_deadline;
};

using Role = std::variant<Unattached, Prospective, Candidate, Leader, Follower, Resigned>;

RoleKind KindOf(const Role& role);

}  // namespace quorum::raft
