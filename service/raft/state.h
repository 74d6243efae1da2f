// State: everything that one replica knows, and the context of one step. The handlers are free
// functions over it. Each message or family of events has a file of its own. Only transitions.cc
// changes `role` and `election`.
//
// CheckBasic (invariants.h) checks these guarantees after every step:
//   1. election.epoch >= the epoch of the last record;
//   2. in Leader and Resigned, election.leader is this replica; in Follower it is another replica;
//      in Candidate there is no leader, and the vote is this replica's own;
//   3. committed <= log end, and exposed <= min(committed, durable end).
//
// Thread: the shard thread of its partition.

#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/cluster/election_state.h"
#include "base/cluster/voter_set.h"
#include "base/ids.h"
#include "base/prng.h"
#include "base/time.h"
#include "service/raft/config.h"
#include "service/raft/effect.h"
#include "service/raft/log_shape.h"
#include "service/raft/roles.h"

namespace quorum::raft {

// The clock, the random numbers and the output of one step. `write_number` is the number of the
// write that the shard makes of this round's effects. It is higher than that of every earlier
// round.
struct StepContext {
  MonoTime now;
  Prng& prng;
  uint64_t write_number;
  std::vector<Effect>& effects;
  // The longest time that the disk has lately needed to sync a write.
  Duration sync_time = Duration::zero();
  // See FirstElectionPatience in on_timer.h.
  Duration first_election_patience = Duration::zero();

  // The time by which disks and queues may delay one message of an election.
  Duration election_delay() const { return sync_time + first_election_patience; }
  void Emit(Effect effect);
};

// The Fetch that this replica has sent and that has no answer yet, or the time of the next one.
struct FetchState {
  // The number of the Fetch that has no answer yet; 0 if there is none.
  uint64_t outstanding = 0;
  // The number of the plain Fetch that the newest one continues; 0 if the newest is plain. All
  // Fetches since then form a *chain*, and a response to any of them counts for the newest.
  uint64_t chain_start = 0;
  ReplicaKey destination;
  MonoTime send_at;
  // A follower sometimes asks another replica than its leader. That replica may hang, and the
  // leader gets no acknowledgement meanwhile, so the follower gives up at this time. kNever for all
  // other Fetches.
  MonoTime give_up_at = kNever;
  int failures = 0;
  // The last Fetch to the leader failed, and the leader was asked again at once.
  bool asked_again = false;
  // A connection to the leader broke while the leader held a Fetch of this replica, in its present
  // role.
  bool connection_broke = false;
  // The next Fetch goes to another replica than the leader, because that one may know a newer
  // leader.
  bool ask_others = false;
  // The Fetch was sent with Refill::kDemanding.
  bool demands_refill = false;
};

// A request has named a later generation, and its sender is asked whether that is true
// (on_generation.h).
struct GenerationDoubt {
  // The number of the question.
  uint64_t question = 0;
  // Without an answer, the doubt ends at this time.
  MonoTime until = MonoTime::min();
};

// See State::stand_back.
inline constexpr int kStandBackTimeouts = 10;

struct State {
  State(ReplicaKey self_key, const Config& timeouts, LogShape shape, VoterSetHistory sets)
      : self(self_key), config(timeouts), log(std::move(shape)), voters(std::move(sets)) {}

  const ReplicaKey self;
  const Config config;
  // See RecoveredState::first_successor in replica.h.
  uint64_t first_successor = 0;

  ElectionState election;
  // The number of the write that stores `election`; 0 once it is synced. Until then no message
  // leaves the replica, so its timers stand still (on_timer.h).
  uint64_t election_write = 0;
  MonoTime election_written_at;
  Role role = Unattached{};
  // Rises with each change of role or epoch.
  uint64_t incarnation = 1;
  // The number of the last Send effect.
  uint64_t last_send_number = 0;

  LogShape log;
  VoterSetHistory voters;
  // The highest watermark that this replica has ever known. The log is never truncated below it.
  std::optional<Offset> committed;
  // False as long as `committed` is only the lower bound that was read from the disk. True once a
  // leader has named its watermark to this process, or this replica has committed as a leader.
  bool watermark_named = false;
  // Since the process started, this log has once reached the watermark of its leader, or this
  // replica has committed as a leader.
  bool was_in_step = false;
  // On a follower: since when the leader's watermark has been above the end of this log. Absent
  // while it is not.
  std::optional<MonoTime> behind_since;
  // Readers may see the records below this offset.
  Offset exposed;

  FetchState fetch;
  std::vector<ReplicaKey> discovery_peers;
  bool shutting_down = false;
  // Only while shutting down: the replica has waited for a new leader until its election timer
  // fired.
  bool waited_for_leader = false;
  std::optional<std::string> quarantine;
  // The end of the log was damaged when the process started, so it may have been longer than `log`
  // says.
  bool end_unknown = false;
  // The voter sets were damaged when the process started, so `voters` may lack any of them.
  bool voters_unknown = false;
  // While quarantined: the leader that the last answer has named.
  std::optional<ReplicaKey> refill_hint;
  // While nobody leads: the quarantined voters that have asked this replica for a refill, and when.
  std::vector<std::pair<ReplicaKey, MonoTime>> refill_askers;
  // How many election timeouts in a row this replica lets pass before it campaigns
  // (ResignRequested::stand_back). Absent if it does not stand back.
  std::optional<int> stand_back;
  GenerationDoubt doubt;
  MonoTime armed = kNever;

  bool IsVoter() const { return voters.Latest().Contains(self); }
  // Whether the log holds a voter set, and the latest one is known to be committed.
  bool IsLatestSetCommitted() const {
    return voters.LatestOffset().has_value() && voters.LatestOffset() < committed;
  }
  // The end of the records that a leader serves to `fetcher`. A replica outside the voter set gets
  // only committed ones. Otherwise a removed voter could hold the longest log, refuse its vote to
  // all others, and be unable to campaign itself.
  Offset ServedEnd(const std::optional<ReplicaKey>& fetcher) const;

  // The watermark that this replica names to others. A leader names none before it has committed a
  // record of its own epoch.
  std::optional<Offset> HighWatermark() const;

  // The fields that each answer of this replica starts with.
  ResponseHeader Header(RaftError error) const;
};

// The deadline of a new election timer. The time is random, at least the election timeout and less
// than twice as long, where the election timeout includes the time that a sync takes here.
MonoTime DrawElectionDeadline(const State& state, StepContext& context);
// The fetch timeout that a new follower uses: the configured one plus a random part below half the
// election timeout. Without the random part, all followers of a dead leader would ask for votes at
// the same moment.
Duration DrawFetchTimeout(const State& state, StepContext& context);
// How long to wait after `failures` failures in a row.
Duration RetryBackoff(const Config& config, int failures);

// Emits a Send effect and returns its number.
uint64_t SendTo(State& state, const ReplicaKey& peer, Gate gate, PeerMessage message,
                StepContext& context);

// Whether `correlation` names the outstanding Fetch, or an earlier one of its chain.
bool IsOutstanding(const State& state, const Correlation& correlation);
// Notes that the outstanding Fetch has its answer, which ends its chain. Returns false if
// `correlation` belongs to another request.
bool TakeOutstanding(State& state, const Correlation& correlation);

// All replicas that may know the leader, except this one and `except`.
std::vector<ReplicaKey> Acquaintances(const State& state, const std::optional<ReplicaKey>& except);

}  // namespace quorum::raft
