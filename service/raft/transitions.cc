// A change of role has many consequences. The epoch, leader and vote must reach the disk before any
// message tells of them. The peers must learn that statements of the old role no longer hold.
// Clients that wait for a former leader need an answer. Late answers to requests of the old role
// must be ignored.
//
// If each handler changed the role itself, each would have to remember all of this in the right
// order, and one mistake can elect two leaders in an epoch. So the functions of this file only
// build the new role and its election state. TransitionTo does the rest, the same for every change.
// It also checks that the change is legal. An illegal one is always a bug of this program, because
// handlers refuse bad messages before they come here.

#include "service/raft/transitions.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "base/check.h"
#include "service/raft/on_append.h"
#include "service/raft/on_fetch.h"
#include "service/raft/on_resign.h"
#include "service/raft/on_timer.h"
#include "service/raft/watermark.h"

namespace quorum::raft {
namespace {

// Whether a role of kind `from` may become one of kind `to` in the same epoch
// (docs/internals/protocol.md, "Transitions").
bool IsLegalInSameEpoch(RoleKind from, RoleKind to) {
  switch (to) {
    case RoleKind::kUnattached:
      return from == RoleKind::kProspective;
    case RoleKind::kProspective:
      return from == RoleKind::kUnattached || from == RoleKind::kCandidate ||
             from == RoleKind::kFollower;
    case RoleKind::kCandidate:
      return false;
    case RoleKind::kLeader:
      return from == RoleKind::kCandidate;
    case RoleKind::kFollower:
      return from == RoleKind::kUnattached || from == RoleKind::kProspective ||
             from == RoleKind::kCandidate || from == RoleKind::kFollower;
    case RoleKind::kResigned:
      return from == RoleKind::kLeader;
  }
  return false;
}

// A replica enters a higher epoch as Unattached or Follower. Only a Prospective enters it as
// Candidate.
bool IsLegalInHigherEpoch(RoleKind from, RoleKind to) {
  switch (to) {
    case RoleKind::kUnattached:
    case RoleKind::kFollower:
      return true;
    case RoleKind::kCandidate:
      return from == RoleKind::kProspective;
    case RoleKind::kProspective:
    case RoleKind::kLeader:
    case RoleKind::kResigned:
      return false;
  }
  return false;
}

bool NeedsVoter(RoleKind to) {
  return to == RoleKind::kProspective || to == RoleKind::kCandidate || to == RoleKind::kLeader;
}

void CheckLegal(const State& state, RoleKind to, const ElectionState& next) {
  const RoleKind from = KindOf(state.role);
  CHECK_GE(next.epoch, state.election.epoch) << "the epoch of a replica never falls";
  if (next.epoch == state.election.epoch) {
    CHECK(IsLegalInSameEpoch(from, to)) << from << " -> " << to << " in epoch " << next.epoch;
    if (state.election.voted.has_value() && to != RoleKind::kLeader) {
      CHECK(next.voted == state.election.voted) << "the vote lives as long as the epoch";
    }
    const bool exchanged = next.leader != state.election.leader;
    if (from == RoleKind::kFollower && to == from) CHECK(exchanged) << "it follows that leader";
    if (state.election.leader.has_value() && exchanged) {
      CHECK(next.leader.has_value() && !IsLeaderCertain(state)) << "the leader is certain";
    }
  } else {
    CHECK(IsLegalInHigherEpoch(from, to)) << from << " -> " << to << " in epoch " << next.epoch;
  }
  if (NeedsVoter(to)) CHECK(state.IsVoter()) << to << " is for voters only";
}

// The election state on entering `epoch`, which is the current epoch or a higher one. A higher
// epoch starts without a leader and without a vote.
ElectionState InEpoch(const State& state, Epoch epoch) {
  CHECK_GE(epoch, state.election.epoch) << "the epoch of a replica never falls";
  if (epoch == state.election.epoch) return state.election;
  return ElectionState{epoch, std::nullopt, std::nullopt, state.election.promised_end};
}

void Persist(State& state, const ElectionState& next, StepContext& context) {
  if (state.election == next) return;
  state.election = next;
  WriteElection(state, context);
}

// Only this function assigns the role. A message waits only for PersistElection effects that come
// before it, so the election state is stored before anything else is emitted. The new incarnation
// makes late answers to requests of the old role recognisable.
void TransitionTo(State& state, Role role, const ElectionState& next, const char* reason,
                  StepContext& context) {
  const RoleKind from = KindOf(state.role);
  const RoleKind to = KindOf(role);
  CheckLegal(state, to, next);
  const bool led = from == RoleKind::kLeader;
  const bool leader_changed =
      next.epoch != state.election.epoch || next.leader != state.election.leader || led;
  const bool deposed = led && !std::get<Leader>(state.role).hand_over.has_value() &&
                       !state.shutting_down && !(state.stand_back > 0);
  Role old = std::exchange(state.role, std::move(role));
  ++state.incarnation;
  state.fetch = FetchState{};
  state.fetch.send_at = context.now;
  Persist(state, next, context);
  context.Emit(WithdrawFromSessions{state.Header(RaftError::kNotLeaderOrFollower)});
  if (led) SettleLostLeadership(state, std::get<Leader>(old), context);
  context.Emit(
      Trace{TraceEvent{TraceKind::kTransition, next.epoch, from, to, next.leader, std::nullopt,
                       state.log.end(), reason, /*sender_unknown=*/false, deposed}});
  if (leader_changed) context.Emit(LeadershipChanged{next.epoch, next.leader, false});
}

// All voters that this replica knows may have been replaced while it was away. Then its polls never
// get a majority of answers, and only a Fetch to another replica finds the leader. A replica does
// not fetch while it polls, so it must pause between two polls.
bool MustSearch(const State& state, const Prospective& role, MonoTime now) {
  const auto is_no_voter = [&state](const ReplicaKey& key) {
    return !state.voters.Latest().Contains(key);
  };
  return role.election_deadline <= now &&
         std::any_of(state.discovery_peers.begin(), state.discovery_peers.end(), is_no_voter);
}

// The election deadline for a replica that becomes Unattached. The old timer goes on where there is
// one. With a new timer for each epoch, a candidate that raises the epoch again and again would
// keep this replica from ever campaigning.
MonoTime InheritedElectionDeadline(const State& state, StepContext& context) {
  if (!state.IsVoter()) return kNever;
  if (const auto* unattached = std::get_if<Unattached>(&state.role)) {
    if (unattached->election_deadline != kNever) return unattached->election_deadline;
  }
  if (const auto* prospective = std::get_if<Prospective>(&state.role)) {
    const bool pauses =
        prospective->election.IsLost() || MustSearch(state, *prospective, context.now);
    if (!pauses) return prospective->election_deadline;
  }
  if (const auto* candidate = std::get_if<Candidate>(&state.role)) {
    return candidate->election_deadline;
  }
  if (const auto* resigned = std::get_if<Resigned>(&state.role)) {
    return resigned->election_deadline;
  }
  return DrawElectionDeadline(state, context);
}

std::vector<ReplicaKey> KeysOf(const VoterSet& voters) {
  std::vector<ReplicaKey> keys;
  keys.reserve(voters.size());
  for (const Voter& voter : voters) keys.push_back(voter.key);
  return keys;
}

// Appends the records that open an epoch: LeaderChange, and the voter set if the log holds none
// yet. The first leader of a partition writes that set, so that replicas that are opened later
// learn it from the log.
void AppendEpochStart(State& state, std::vector<ReplicaKey> granting, StepContext& context) {
  const VoterSet voters = state.voters.Latest();
  const Offset base = state.log.end();
  AppendControlBatch batch;
  batch.base_offset = base;
  batch.epoch = state.election.epoch;
  batch.records.push_back(LeaderChange{state.self, KeysOf(voters), std::move(granting)});
  Offset next = base + 1;
  if (!state.voters.LatestOffset().has_value()) {
    batch.records.push_back(VotersRecord{voters});
    batch.voters.emplace(next, voters);
    state.voters.Append(next, voters);
    next = next + 1;
  }
  batch.starts_epoch = state.log.Append(base, next, state.election.epoch, context.write_number);
  CHECK(batch.starts_epoch) << "epoch " << state.election.epoch << " has records already";
  context.Emit(std::move(batch));
}

}  // namespace

void BecomeUnattached(State& state, Epoch epoch, const char* reason, StepContext& context) {
  const ElectionState next = InEpoch(state, epoch);
  Unattached role{InheritedElectionDeadline(state, context)};
  // A new replica may be born after the first candidate has asked for its vote. That candidate
  // needs time to announce its victory. This happens once, so it cannot keep the replica from
  // campaigning.
  const bool newborn =
      state.log.end() == state.log.start() && state.election.epoch == state.log.EndPoint().epoch;
  if (newborn && epoch > state.election.epoch) {
    const Duration delay = std::min(context.election_delay(), 2 * state.config.fetch_timeout);
    role.election_deadline = std::max(role.election_deadline, context.now + 2 * delay);
  }
  TransitionTo(state, role, next, reason, context);
}

void BecomeFollower(State& state, Epoch epoch, const ReplicaKey& leader, const char* reason,
                    StepContext& context) {
  CHECK(leader != state.self) << "a replica never follows itself";
  ElectionState next = InEpoch(state, epoch);
  next.leader = leader;
  Follower role;
  role.fetch_timeout = DrawFetchTimeout(state, context);
  role.fetch_deadline = RoundUp(context.now + role.fetch_timeout, state.config.timer_grid);
  TransitionTo(state, role, next, reason, context);
}

void BecomeProspective(State& state, const char* reason, StepContext& context) {
  Prospective role{Election(state.voters.Latest(), state.self, context.now),
                   DrawElectionDeadline(state, context)};
  TransitionTo(state, std::move(role), state.election, reason, context);
}

void BecomeCandidate(State& state, const char* reason, StepContext& context) {
  const std::optional<Epoch> epoch = TakeNextEpoch(state, context);
  if (!epoch.has_value()) return;
  const ElectionState next{*epoch, std::nullopt, state.self, state.election.promised_end};
  Candidate role{Election(state.voters.Latest(), state.self, context.now),
                 DrawElectionDeadline(state, context), context.now + VotePatience(state.config)};
  if (const auto* poll = std::get_if<Prospective>(&state.role)) {
    for (const ReplicaKey& voter : poll->election.Granting()) {
      if (Election::Ballot* ballot = role.election.Find(voter)) ballot->expected = true;
    }
  }
  TransitionTo(state, std::move(role), next, reason, context);
}

void BecomeLeader(State& state, StepContext& context) {
  CHECK(std::holds_alternative<Candidate>(state.role)) << KindOf(state.role);
  const Election& election = std::get<Candidate>(state.role).election;
  CHECK(election.IsWon()) << "a majority makes a leader";
  const std::vector<ReplicaKey> granting = election.Granting();
  Leader role;
  role.epoch_start = state.log.end();
  role.begin_due = context.now;
  role.check_quorum_deadline = context.now + SilenceMax(state.config, role.ready);
  role.since = context.now;
  for (const Voter& voter : state.voters.Latest()) {
    if (voter.key != state.self) role.progress.emplace(voter.key, ReplicaProgress{});
  }
  ElectionState next = state.election;
  next.leader = state.self;
  // The vote is not needed any more: `leader` forbids every other vote in this epoch just as well.
  next.voted = std::nullopt;
  TransitionTo(state, std::move(role), next, "won the election", context);
  AppendEpochStart(state, granting, context);
}

void BecomeResigned(State& state, const std::optional<ReplicaKey>& preferred, const char* reason,
                    StepContext& context) {
  CHECK(std::holds_alternative<Leader>(state.role)) << KindOf(state.role);
  const Leader& leader = std::get<Leader>(state.role);
  Resigned role;
  role.successors = SortSuccessors(state, leader, preferred);
  role.election_deadline = DrawElectionDeadline(state, context);
  for (const Voter& voter : state.voters.Latest()) {
    if (voter.key == state.self) continue;
    role.notices.push_back(Resigned::Notice{voter.key, context.now});
  }
  TransitionTo(state, std::move(role), state.election, reason, context);
}

void WriteElection(State& state, StepContext& context) {
  state.election_write = context.write_number;
  state.election_written_at = context.now;
  context.Emit(PersistElection{state.election});
}

void RecordVote(State& state, const ReplicaKey& candidate, StepContext& context) {
  const RoleKind kind = KindOf(state.role);
  CHECK(kind == RoleKind::kUnattached || kind == RoleKind::kProspective) << kind;
  CHECK(!state.election.voted.has_value());
  CHECK(candidate != state.self);
  ElectionState next = state.election;
  next.voted = candidate;
  Persist(state, next, context);
  if (auto* unattached = std::get_if<Unattached>(&state.role)) {
    // A new timer, so that the candidate has time to win and to announce itself.
    // A much longer wait, such as that after a hand-over, is not shortened.
    if (!state.IsVoter()) return;
    MonoTime& deadline = unattached->election_deadline;
    const MonoTime usual = DrawElectionDeadline(state, context);
    const bool longer =
        deadline != kNever && deadline > context.now + 2 * state.config.election_timeout;
    deadline = longer ? std::max(deadline, usual) : usual;
  } else {
    std::get<Prospective>(state.role).election_deadline = DrawElectionDeadline(state, context);
  }
}

std::optional<Epoch> TakeNextEpoch(State& state, StepContext& context) {
  const Epoch next = Next(state.election.epoch);
  if (next < kEpochLimit) return next;
  Quarantine(state, "the epochs are used up", context);
  return std::nullopt;
}

void Quarantine(State& state, const char* reason, StepContext& context) {
  if (state.quarantine.has_value()) return;
  state.quarantine = reason;
  state.refill_hint = state.election.leader;
  ++state.incarnation;
  state.fetch = FetchState{};
  context.Emit(WithdrawFromSessions{state.Header(RaftError::kBrokerNotAvailable)});
  if (auto* leader = std::get_if<Leader>(&state.role)) {
    SettleLostLeadership(state, *leader, context);
    leader->parked.clear();
    leader->pending_appends.clear();
  }
  context.Emit(Trace{TraceEvent{TraceKind::kQuarantine, state.election.epoch, KindOf(state.role),
                                KindOf(state.role), state.election.leader, std::nullopt,
                                state.log.end(), reason}});
  context.Emit(Quarantined{reason});
}

bool IsLeaderCertain(const State& state) {
  return state.election.leader == state.self ||
         state.log.epochs().LastEpoch() == state.election.epoch;
}

}  // namespace quorum::raft
