// One step of a replica has three parts. Dispatch gives the event to its handler, which changes the
// state. Finish then sends all requests that are due, and Arm sets the timer for the next deadline.
//
// The handlers themselves send no requests. They only note when a request is due, because many
// events can make the same request due: an answer, a failure, a timer or a new role. If each
// handler sent its own requests, one that forgot to do so would leave the replica waiting without
// an end.
//
// The invariants are checked after each step. A replica that breaks one has met a bug of this
// program. It is quarantined, and the other partitions of the process go on.

#include "service/raft/replica.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "base/check.h"
#include "base/overloaded.h"
#include "base/plant.h"
#include "service/raft/claims.h"
#include "service/raft/invariants.h"
#include "service/raft/on_append.h"
#include "service/raft/on_begin_quorum_epoch.h"
#include "service/raft/on_fetch.h"
#include "service/raft/on_generation.h"
#include "service/raft/on_hand_over.h"
#include "service/raft/on_refill.h"
#include "service/raft/on_resign.h"
#include "service/raft/on_snapshot.h"
#include "service/raft/on_timer.h"
#include "service/raft/on_vote.h"
#include "service/raft/on_voter_change.h"
#include "service/raft/transitions.h"
#include "service/raft/watermark.h"

namespace quorum::raft {
namespace {

bool IsSoleVoter(const State& state) {
  return state.voters.Latest().size() == 1 && state.IsVoter() &&
         !state.election.promised_end.has_value() && MayCampaignInGeneration(state, kNever);
}

void RefuseFetch(const State& state, Token token, StepContext& context) {
  context.Emit(ReplyFetch{token, state.Header(RaftError::kBrokerNotAvailable), std::nullopt,
                          state.log.start(), FetchedNothing{}});
}

// A quarantined replica answers every request with BROKER_NOT_AVAILABLE and only asks to be
// refilled.
void Refuse(State& state, const Event& event, StepContext& context) {
  const ResponseHeader header = state.Header(RaftError::kBrokerNotAvailable);
  std::visit(
      Overloaded{
          [&](const VoteRequested& request) {
            context.Emit(ReplyVote{request.token, VoteResponse{header, false}});
          },
          [&](const BeginQuorumEpochRequested& request) {
            context.Emit(ReplyBeginQuorumEpoch{request.token, BeginQuorumEpochResponse{header}});
          },
          [&](const EndQuorumEpochRequested& request) {
            context.Emit(ReplyEndQuorumEpoch{request.token, EndQuorumEpochResponse{header}});
          },
          [&](const FetchRequested& request) { RefuseFetch(state, request.token, context); },
          [&](const AppendRequested& request) {
            context.Emit(AppendRefused{request.token, header});
          },
          [](const VoteResponded&) {},
          [](const BeginQuorumEpochResponded&) {},
          [](const EndQuorumEpochResponded&) {},
          [&](const FetchResponded& e) {
            OnRefillAnswer(state, e.correlation, &e.response, context);
          },
          [&](const PeerFailed& e) { OnRefillAnswer(state, e.correlation, nullptr, context); },
          [](const WriteDurable&) {},
          [](const TimerFired&) {},
          [](const FetchAcknowledged&) {},
          [](const FetchWaitOver&) {},
          [](const FetchCancelled&) {},
          [&](const DiscoveryPeers& e) { state.discovery_peers = e.peers; },
          [](const LeaderHint&) {},
          [](const ResignRequested&) {},
          [](const ShutdownRequested&) {},
          [](const Damaged&) {},
          [](const StartMoved&) {},
          [](const SnapshotLoaded&) {},
          [](const RecoveryKnown&) {},
          [](const LeaderSuspected&) {},
          [](const VoterChangeRequested&) {},
          [](const HandOverRequested&) {},
          [&](const RefillWanted& e) { AskForRefill(state, e, context); },
      },
      event);
}

void OnWriteDurable(State& state, const WriteDurable& event, StepContext& context) {
  if (state.election_write != 0 && state.election_write <= event.write_number) {
    state.election_write = 0;
    ResumeTimers(state, context.now - state.election_written_at);
  }
  if (!state.log.OnDurable(event.write_number)) return;
  OnLogSynced(state, context);
  UpdateWatermark(state, context);
  // The watermark may stay the same while this replica syncs more of the committed records. Readers
  // may see those now.
  UpdateExposed(state, context);
}

// Each handler looks for the request by its number. Only the one that has sent it finds it.
void OnPeerFailed(State& state, const PeerFailed& event, StepContext& context) {
  OnVoteFailed(state, event.correlation, context);
  OnEndFailed(state, event.correlation, context);
  OnFetchFailed(state, event, context);
}

void OnDiscoveryPeers(State& state, const DiscoveryPeers& event, StepContext& context) {
  state.discovery_peers = event.peers;
  if (state.fetch.outstanding == 0 && state.fetch.send_at == kNever) {
    // The replica had nobody to ask for a leader, and now it may have.
    state.fetch.send_at = context.now;
  }
}

void OnLeaderHint(State& state, const LeaderHint& event, StepContext& context) {
  if (!IsAdoptable(state, event.epoch) || event.epoch < Epoch(1)) return;
  (void)Adopt(state, Claim{event.epoch, event.leader, event.leader, "a hint"}, context);
}

// The planted bug LeaderLeadsOnAfterRestart: the former leader goes on leading its epoch.
void ResumeLeadership(State& state, StepContext& context) {
  Leader role;
  role.epoch_start =
      state.log.epochs().LastEpoch() == state.election.epoch && !state.log.epochs().starts().empty()
          ? state.log.epochs().starts().back().second
          : state.log.end();
  role.begin_due = context.now;
  role.check_quorum_deadline = context.now + SilenceMax(state.config, role.ready);
  role.since = context.now;
  for (const Voter& voter : state.voters.Latest()) {
    if (voter.key != state.self) role.progress.emplace(voter.key, ReplicaProgress{});
  }
  state.role = std::move(role);
}

MonoTime FirstElectionDeadline(const State& state, std::optional<Duration> after,
                               StepContext& context) {
  if (!state.IsVoter()) return kNever;
  if (after.has_value()) return context.now + *after;
  return DrawElectionDeadline(state, context);
}

void TakeFirstRole(State& state, std::optional<Duration> first_campaign_after,
                   StepContext& context) {
  const std::optional<ReplicaKey>& leader = state.election.leader;
  if (IsSoleVoter(state)) {
    state.role = Unattached{context.now};
  } else if (leader == state.self && Planted(Plant::kLeaderLeadsOnAfterRestart)) {
    ResumeLeadership(state, context);
  } else if (leader == state.self) {
    // The replica must not lead its epoch again. Followers may hold records of the epoch that this
    // replica has lost in a crash, because a leader serves records before it has synced them. It
    // would give the same offsets, in the same epoch, to other records.
    Resigned role;
    role.election_deadline = DrawElectionDeadline(state, context);
    for (const Voter& voter : state.voters.Latest()) {
      if (voter.key == state.self) continue;
      role.notices.push_back(Resigned::Notice{voter.key, context.now});
    }
    state.role = std::move(role);
  } else if (leader.has_value() && state.voters.Latest().Contains(*leader)) {
    Follower role;
    role.fetch_timeout = DrawFetchTimeout(state, context);
    role.fetch_deadline = RoundUp(context.now + role.fetch_timeout, state.config.timer_grid);
    state.role = role;
  } else {
    state.role = Unattached{FirstElectionDeadline(state, first_campaign_after, context)};
  }
}

ReplicaDescription DescribeSelf(const State& state, MonoTime now) {
  ReplicaDescription row;
  row.key = state.self;
  row.voter = state.IsVoter();
  row.log_end = state.log.end();
  row.last_fetch = now;
  row.last_caught_up = now;
  row.high_watermark = state.HighWatermark();
  return row;
}

ReplicaDescription DescribePeer(const ReplicaKey& key, const ReplicaProgress& progress,
                                bool voter) {
  ReplicaDescription row;
  row.key = key;
  row.voter = voter;
  row.log_end = progress.durable_end;
  row.last_fetch = progress.last_fetch;
  row.last_caught_up = progress.last_caught_up;
  row.high_watermark = progress.known_high_watermark;
  row.loading = progress.loading;
  row.refilling = progress.refilling;
  return row;
}

}  // namespace

Replica::Replica(ReplicaKey self, const Config& config, RecoveredState recovered)
    : state_(self, config,
             LogShape(recovered.log_start, recovered.log_end,
                      LeaderEpochs(std::move(recovered.leader_epochs), recovered.start_epoch)),
             std::move(recovered.voters)),
      first_campaign_after_(recovered.first_campaign_after),
      damage_(recovered.damage) {
  CHECK(!self.directory.IsZero());
  CHECK(Validate(config).empty()) << Validate(config);
  CHECK_LE(recovered.high_watermark_bound, recovered.log_end);
  state_.election = recovered.election;
  state_.incarnation = recovered.first_incarnation;
  state_.first_successor = recovered.first_successor;
  state_.end_unknown = damage_ != nullptr && !recovered.end_is_sound;
  state_.voters_unknown = recovered.voters_unknown && !Planted(Plant::kRefillTrustsDamagedVoters);
  const Offset committed = std::max(recovered.high_watermark_bound, recovered.log_start);
  if (committed > Offset(0)) state_.committed = committed;
}

void Replica::Start(StepContext& context) {
  const Epoch last = state_.log.epochs().LastEpoch();
  if (state_.election.epoch < last) {
    state_.election = ElectionState{last, std::nullopt, std::nullopt, state_.election.promised_end};
  }
  // Written even if it has not changed. The quorum gate then holds back every message until this
  // process has synced a write of its own.
  WriteElection(state_, context);
  if (state_.election.superseded || damage_ != nullptr) {
    Quarantine(state_, state_.election.superseded ? kSupersededReason : damage_, context);
    return;
  }
  state_.fetch.send_at = context.now;
  TakeFirstRole(state_, first_campaign_after_, context);
  context.Emit(LeadershipChanged{state_.election.epoch, state_.election.leader, false});
  UpdateExposed(state_, context);
  if (IsSoleVoter(state_)) LeadAlone(state_, context);
  Finish(context);
  Arm(context);
}

void Replica::Step(const Event& event, StepContext& context) {
  const std::optional<Event> instead = CompareGenerations(state_, event, context);
  if (state_.quarantine.has_value()) {
    Refuse(state_, event, context);
    return;
  }
  const Progression before = Remember(state_);
  Dispatch(instead.has_value() ? *instead : event, context);
  Finish(context);
  const char* wrong = CheckBasic(state_);
  if (wrong == nullptr && !Planted(Plant::kTruncationBelowWatermark))
    wrong = CheckDelta(before, state_);
  if (wrong != nullptr) {
    QUORUM_BUG(wrong << " role=" << role() << ' ' << state_.election
                     << " end=" << state_.log.end());
    Quarantine(state_, wrong, context);
  }
  Arm(context);
}

bool Replica::MayRest(const TimerFired& fired, MonoTime now) const {
  return raft::MayRest(state_, fired, now);
}

MonoTime Replica::Renew(const std::vector<PeerSeen>& seen, MonoTime now) {
  raft::Renew(state_, seen, now);
  state_.armed = NextDeadline(state_);
  return state_.armed;
}

void Replica::Dispatch(const Event& event, StepContext& context) {
  State& state = state_;
  std::visit(Overloaded{
                 [&](const VoteRequested& e) { OnVoteRequest(state, e, context); },
                 [&](const BeginQuorumEpochRequested& e) { OnBeginRequest(state, e, context); },
                 [&](const EndQuorumEpochRequested& e) { OnEndRequest(state, e, context); },
                 [&](const FetchRequested& e) { OnFetchRequest(state, e, context); },
                 [&](const FetchAcknowledged& e) { OnFetchAcknowledged(state, e, context); },
                 [&](const VoteResponded& e) { OnVoteResponse(state, e, context); },
                 [&](const BeginQuorumEpochResponded& e) { OnBeginResponse(state, e, context); },
                 [&](const EndQuorumEpochResponded& e) { OnEndResponse(state, e, context); },
                 [&](const FetchResponded& e) { OnFetchResponse(state, e, context); },
                 [&](const PeerFailed& e) { OnPeerFailed(state, e, context); },
                 [&](const AppendRequested& e) { OnAppend(state, e, context); },
                 [&](const WriteDurable& e) { OnWriteDurable(state, e, context); },
                 [&](const TimerFired& e) { OnTimer(state, e, context); },
                 [&](const FetchWaitOver& e) { OnFetchWaitOver(state, e.token, context); },
                 [&](const FetchCancelled& e) { OnFetchCancelled(state, e.token); },
                 [&](const DiscoveryPeers& e) { OnDiscoveryPeers(state, e, context); },
                 [&](const LeaderHint& e) { OnLeaderHint(state, e, context); },
                 [&](const ResignRequested& e) { OnResign(state, e, context); },
                 [&](const ShutdownRequested&) { OnShutdown(state, context); },
                 [&](const Damaged& e) { Quarantine(state, e.reason, context); },
                 [&](const StartMoved& e) {
                   OnStartMoved(state, e);
                   // Followers that load the old snapshot must learn of the new one.
                   if (auto* leader = std::get_if<Leader>(&state.role))
                     WakeFetches(state, *leader, context);
                 },
                 [&](const SnapshotLoaded& e) { OnSnapshotLoaded(state, e, context); },
                 [](const RefillWanted&) {},
                 [](const RecoveryKnown&) {},
                 [&](const VoterChangeRequested& e) { OnVoterChange(state, e, context); },
                 [&](const LeaderSuspected& e) { OnLeaderSuspected(state, e, context); },
                 [&](const HandOverRequested& e) { OnHandOver(state, e, context); },
             },
             event);
}

void Replica::Finish(StepContext& context) {
  if (state_.quarantine.has_value()) return;
  EndKeptPromise(state_, context);
  // After each event, because the replica may win an election that began before the shutdown.
  if (state_.shutting_down) OnHandOver(state_, {std::nullopt, /*must_leave=*/true}, context);
  ContinueHandOver(state_, context);
  auto* unattached = std::get_if<Unattached>(&state_.role);
  if (unattached != nullptr && unattached->election_deadline == kNever && state_.IsVoter()) {
    unattached->election_deadline = DrawElectionDeadline(state_, context);
  }
  SendDueVotes(state_, context);
  SendDueBegins(state_, context);
  SendDueNotices(state_, context);
  SendDueFetch(state_, context);
}

void Replica::Arm(StepContext& context) {
  const MonoTime deadline = NextDeadline(state_);
  if (deadline == state_.armed && deadline > context.now) return;
  state_.armed = deadline;
  context.Emit(ArmTimer{deadline});
}

bool Replica::StandsBy(uint64_t given_in, std::optional<Epoch> vote) const {
  if (given_in == state_.incarnation) return true;
  if (state_.quarantine.has_value() || Planted(Plant::kSlowSyncsCountAsSilence)) return false;
  return vote == state_.election.epoch;
}

bool Replica::is_ready_leader() const {
  const Leader* leader = std::get_if<Leader>(&state_.role);
  return leader != nullptr && leader->ready && !state_.quarantine.has_value();
}

bool Replica::hands_over() const {
  const Leader* leader = std::get_if<Leader>(&state_.role);
  return leader != nullptr && leader->hand_over.has_value();
}

bool Replica::HearsLeader() const {
  if (state_.quarantine.has_value()) return false;
  if (role() == RoleKind::kLeader) return true;
  const Follower* follower = std::get_if<Follower>(&state_.role);
  return follower != nullptr && follower->has_fetched && state_.fetch.failures == 0;
}

std::optional<OffsetAndEpoch> Replica::loading() const {
  const Follower* follower = std::get_if<Follower>(&state_.role);
  if (follower == nullptr || state_.quarantine.has_value()) return std::nullopt;
  return follower->loading;
}

ElectionState Replica::ElectionWithPromise() const {
  if (Planted(Plant::kReturningReplicaForgetsPromise)) return state_.election;
  return WithPromise(state_, std::nullopt);
}

bool Replica::ShutdownFinished() const {
  // A quarantined replica does not handle ShutdownRequested, and leads nothing that it could hand
  // over.
  if (state_.quarantine.has_value()) return true;
  if (!state_.shutting_down || role() == RoleKind::kLeader) return false;
  if (!state_.IsVoter() || IsSoleVoter(state_)) return true;
  if (const auto* resigned = std::get_if<Resigned>(&state_.role)) {
    return !HasPossibleSuccessor(state_, *resigned);
  }
  if (state_.waited_for_leader) return true;
  return state_.election.leader.has_value() && *state_.election.leader != state_.self;
}

Duration Replica::Lag(MonoTime now) const {
  if (role() != RoleKind::kFollower || !state_.behind_since.has_value()) return Duration::zero();
  return std::max(now - *state_.behind_since, Duration::zero());
}

std::vector<ReplicaDescription> Replica::Describe(MonoTime now) const {
  std::vector<ReplicaDescription> rows;
  const Leader* leader = std::get_if<Leader>(&state_.role);
  if (leader == nullptr) return rows;
  rows.push_back(DescribeSelf(state_, now));
  for (const bool voters : {true, false}) {
    for (const auto& [key, progress] : leader->progress) {
      if (state_.voters.Latest().Contains(key) != voters) continue;
      if (!voters && progress.HasVanished(now)) continue;
      rows.push_back(DescribePeer(key, progress, voters));
    }
  }
  return rows;
}

}  // namespace quorum::raft
