// A replica has several deadlines but only one timer. When the timer fires, some deadline may have
// passed. This does not prove that a peer is silent, because a fetch session proves for all its
// partitions at once that the peer is alive. A message for each partition would be simpler, but a
// node with ten thousand idle partitions would have to handle thousands of them a second. So
// OnTimer first moves the deadlines by what the sessions have heard (Renew). Only then does it let
// the role act, if its deadline has still passed (Expire).
//
// Each role has its own overload of three functions: Expire is the action, RoleDeadline the time of
// the next one, and Postpone moves the deadlines of a replica that has waited for its own disk
// (on_timer.h explains why).

#include "service/raft/on_timer.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <variant>
#include <vector>

#include "base/plant.h"
#include "service/raft/on_fetch.h"
#include "service/raft/on_generation.h"
#include "service/raft/on_vote.h"
#include "service/raft/transitions.h"

namespace quorum::raft {
namespace {

void Campaign(State& state, const char* reason, StepContext& context) {
  BecomeProspective(state, reason, context);
  ConcludeElection(state, context);
}

// How many other voters must fetch from a leader so that it is sure of a majority.
size_t FetchersNeeded(const State& state) {
  const VoterSet& voters = state.voters.Latest();
  if (voters.empty()) return 0;
  return voters.Majority() - (voters.Contains(state.self) ? 1 : 0);
}

// The last time at which a majority fetched from this leader. Of the voters that are needed for a
// majority, the one with the oldest Fetch decides. A voter that has not fetched yet counts from the
// beginning of the leadership.
MonoTime MajoritySeen(const State& state, const Leader& leader, size_t needed) {
  std::vector<MonoTime> seen;
  for (const Voter& voter : state.voters.Latest()) {
    if (voter.key == state.self) continue;
    const auto found = leader.progress.find(voter.key);
    const bool known = found != leader.progress.end() && found->second.last_fetch.has_value();
    seen.push_back(known ? std::max(*found->second.last_fetch, leader.since) : leader.since);
  }
  std::sort(seen.begin(), seen.end(), std::greater<>());
  return seen[needed - 1];
}

void Note(State& state, const PeerSeen& seen) {
  if (auto* leader = std::get_if<Leader>(&state.role)) {
    const auto found = leader->progress.find(seen.peer);
    if (found != leader->progress.end()) found->second.OnSeen(seen.at, state.ServedEnd(seen.peer));
    return;
  }
  auto* follower = std::get_if<Follower>(&state.role);
  if (follower == nullptr || follower->leader_resigned) return;
  if (state.election.leader != seen.peer) return;
  // The session has last heard the leader before its silence.
  if (follower->deadline_before_suspicion.has_value()) return;
  // The leader holds a Fetch of this follower and has no news for it. That proves as much as an
  // empty answer.
  follower->has_fetched = true;
  const MonoTime deadline = RoundUp(seen.at + follower->fetch_timeout, state.config.timer_grid);
  follower->fetch_deadline = std::max(follower->fetch_deadline, deadline);
}

// A replica that shuts down does not campaign, but waits for another candidate
// (docs/internals/protocol.md, "Events in each role"). If none comes in time, it stops without a
// new leader. Returns true if the replica shuts down.
bool LeavesInstead(State& state, MonoTime* deadline) {
  if (!state.shutting_down) return false;
  state.waited_for_leader = true;
  *deadline = kNever;
  return true;
}

// A replica below its promised end must not lead, and one that stands back lets others try first.
// Returns true, and sets a new deadline, if the replica does not campaign now.
bool WaitsInstead(State& state, MonoTime* deadline, StepContext& context) {
  const bool promised =
      state.election.promised_end.has_value() && !Planted(Plant::kRefilledCampaigns);
  const bool stands_back = state.stand_back > 0;
  const bool may_campaign = state.IsVoter() && MayCampaignInGeneration(state, context.now);
  if (may_campaign && !promised && !stands_back) return false;
  if (stands_back) --*state.stand_back;
  *deadline =
      std::max(DrawElectionDeadline(state, context), context.now + state.config.retry_backoff);
  return true;
}

// Any replica may be a voter and not know it yet, because it has not read its addition. So each one
// must notice a silent leader, because it refuses all polls until then.
bool WatchesLeader(const State& state, const Follower& role) {
  if (!Planted(Plant::kObserverRefusesPollsPermanently)) return true;
  return state.IsVoter() || role.loading.has_value() || state.election.promised_end.has_value();
}

void Expire(State& state, Unattached& role, StepContext& context) {
  if (!state.IsVoter() || role.election_deadline > context.now) return;
  if (LeavesInstead(state, &role.election_deadline)) return;
  if (WaitsInstead(state, &role.election_deadline, context)) return;
  Campaign(state, "the election timer fired", context);
}

void Expire(State& state, Prospective& role, StepContext& context) {
  if (role.election_deadline > context.now) return;
  LeaveProspective(state, "the pre-vote timed out", context);
}

// Another election helps only if a voter has refused. Voters without an answer may still be syncing
// their votes, and a new epoch would cost them another sync. So the candidate asks them again, in
// case a request was lost. It also waits after a refusal, if the voters that have granted its poll
// can still elect it. Otherwise two fast voters with different logs would never let a slow third
// one decide.
bool ShouldWaitForVotes(const Candidate& role, MonoTime now) {
  if (Planted(Plant::kSlowSyncsCountAsSilence)) return false;
  const bool may_win = !role.election.HasRefusal() || role.election.ExpectsMajority();
  return may_win && now < role.patient_until;
}

void Expire(State& state, Candidate& role, StepContext& context) {
  if (role.election_deadline > context.now) return;
  if (LeavesInstead(state, &role.election_deadline)) return;
  if (!ShouldWaitForVotes(role, context.now)) {
    Campaign(state, "the election was not won in time", context);
    return;
  }
  role.election.AskAgain(context.now);
  role.election_deadline = DrawElectionDeadline(state, context);
}

// When the parked Fetches must learn a watermark that was kept back from them.
MonoTime WatermarkDeadline(const Leader& role) {
  return role.keeps_watermark_back ? role.watermark_due : kNever;
}

void Expire(State& state, Leader& role, StepContext& context) {
  if (WatermarkDeadline(role) <= context.now) WakeFetches(state, role, context);
  // Renew has moved the deadline already if enough voters have fetched lately.
  if (FetchersNeeded(state) == 0 || role.check_quorum_deadline > context.now) return;
  BecomeResigned(state, std::nullopt, "check-quorum failed", context);
}

// Whether the next Fetch waits until the fetched records are synced.
bool FetchWaitsForDisk(const State& state) { return state.log.durable_end() < state.log.end(); }

void Expire(State& state, Follower& role, StepContext& context) {
  if (!WatchesLeader(state, role) || role.fetch_deadline > context.now) return;
  if (FetchWaitsForDisk(state) && !role.leader_resigned && !role.leader_gone &&
      !Planted(Plant::kSlowSyncsCountAsSilence)) {
    role.fetch_deadline = RoundUp(context.now + role.fetch_timeout, state.config.timer_grid);
    return;
  }
  // The leader is silent, so this replica may support another one from now on.
  role.has_fetched = false;
  if (LeavesInstead(state, &role.fetch_deadline)) return;
  if (WaitsInstead(state, &role.fetch_deadline, context)) return;
  const bool leader_gone = role.leader_gone;
  const char* reason = leader_gone ? "the leader's process has ended" : "the fetch timer fired";
  const std::optional<MonoTime> deadline = role.deadline_before_suspicion;
  if (deadline.has_value()) reason = "the leader's node is silent";
  BecomeProspective(state, reason, context);
  auto& poll = std::get<Prospective>(state.role);
  poll.leader_gone = leader_gone;
  poll.deadline_before_suspicion = deadline;
  ConcludeElection(state, context);
}

void Expire(State& state, Resigned& role, StepContext& context) {
  if (state.shutting_down || role.election_deadline > context.now) return;
  const std::optional<Epoch> next = TakeNextEpoch(state, context);
  if (next.has_value()) BecomeUnattached(state, *next, "no successor was elected", context);
}

MonoTime RoleDeadline(const State& state, const Unattached& role) {
  return state.IsVoter() ? role.election_deadline : kNever;
}

MonoTime RoleDeadline(const State&, const Prospective& role) {
  return std::min(role.election_deadline, role.election.NextSend());
}

MonoTime RoleDeadline(const State&, const Candidate& role) {
  return std::min(role.election_deadline, role.election.NextSend());
}

MonoTime RoleDeadline(const State& state, const Leader& role) {
  const bool alone = state.voters.Latest().size() <= 1 && state.IsVoter();
  if (alone) return WatermarkDeadline(role);
  const MonoTime check = FetchersNeeded(state) == 0 ? kNever : role.check_quorum_deadline;
  const MonoTime hand_over = role.hand_over.has_value() ? role.hand_over->deadline : kNever;
  return std::min({role.begin_due, check, WatermarkDeadline(role), hand_over});
}

MonoTime RoleDeadline(const State& state, const Follower& role) {
  return WatchesLeader(state, role) ? role.fetch_deadline : kNever;
}

MonoTime RoleDeadline(const State& state, const Resigned& role) {
  MonoTime deadline = state.shutting_down ? kNever : role.election_deadline;
  for (const Resigned::Notice& notice : role.notices) {
    deadline = std::min(deadline, notice.send_at);
  }
  return deadline;
}

void Postpone(Duration by, MonoTime* deadline) {
  if (*deadline != kNever) *deadline += by;
}

void Postpone(Duration by, Election* election) {
  for (Election::Ballot& ballot : election->ballots()) Postpone(by, &ballot.send_at);
}

void Postpone(Duration by, Unattached& role) { Postpone(by, &role.election_deadline); }

void Postpone(Duration by, Prospective& role) {
  Postpone(by, &role.election_deadline);
  Postpone(by, &role.election);
}

void Postpone(Duration by, Candidate& role) {
  Postpone(by, &role.election_deadline);
  Postpone(by, &role.patient_until);
  Postpone(by, &role.election);
}

void Postpone(Duration by, Leader& role) {
  Postpone(by, &role.since);
  Postpone(by, &role.begin_due);
  Postpone(by, &role.check_quorum_deadline);
}

void Postpone(Duration by, Follower& role) { Postpone(by, &role.fetch_deadline); }

void Postpone(Duration by, Resigned& role) {
  Postpone(by, &role.election_deadline);
  for (Resigned::Notice& notice : role.notices) Postpone(by, &notice.send_at);
}

bool MayRestAs(const State& state, const Follower& role, const TimerFired& event, MonoTime now) {
  if (role.leader_resigned || role.leader_gone || event.seen.empty()) return false;
  return state.election.leader == event.seen.front().peer &&
         event.seen.front().at + state.config.fetch_timeout > now;
}

// A leader needs no timer while it has no BeginQuorumEpoch and no watermark to send.
bool MayRestAs(const State& state, const Leader& role, const TimerFired& event, MonoTime now) {
  if (!role.ready || role.keeps_watermark_back || state.shutting_down) return false;
  if (role.hand_over.has_value()) return false;
  // A healthy process is heard from at least once in each fetch_max_wait, which is below half of
  // the fetch timeout.
  const MonoTime since = now - state.config.fetch_timeout * 3 / 4;
  return std::all_of(
      state.voters.Latest().begin(), state.voters.Latest().end(), [&](const Voter& voter) {
        return voter.key == state.self ||
               std::any_of(event.seen.begin(), event.seen.end(), [&](const PeerSeen& seen) {
                 return seen.peer == voter.key && seen.at > since;
               });
      });
}

bool StandsStill(const State& state) {
  return state.election_write != 0 && !Planted(Plant::kSlowSyncsCountAsSilence);
}

}  // namespace

Duration SilenceMax(const Config& config, bool ready) {
  constexpr int kPatienceBeforeFirstCommit = 10;
  const Duration limit = config.fetch_timeout + config.fetch_timeout / 2;
  return ready ? limit : kPatienceBeforeFirstCommit * limit;
}

// Until a vote is answered, the disk needs four syncs at most: one for the writes that it is busy
// with and one for those with the vote, and after each of them one for the acked floor
// (docs/internals/architecture.md, "Storage"). A disk that needs more than a fetch timeout for one
// sync counts as stuck.
Duration VotePatience(const Config& config) {
  constexpr int kSyncsOfAVote = 4;
  return kSyncsOfAVote * config.fetch_timeout;
}

void LeadAlone(State& state, StepContext& context) {
  Campaign(state, "it is the only voter", context);
}

void ResumeTimers(State& state, Duration waited) {
  if (waited <= Duration::zero() || Planted(Plant::kSlowSyncsCountAsSilence)) return;
  std::visit([waited](auto& role) { Postpone(waited, role); }, state.role);
}

void OnLogSynced(State& state, const StepContext& context) {
  auto* follower = std::get_if<Follower>(&state.role);
  if (follower == nullptr || FetchWaitsForDisk(state)) return;
  // This deadline is the follower's turn to campaign, which a sync must not move.
  if (follower->leader_resigned || follower->leader_gone) return;
  // After a short sync the old deadline is good enough.
  const MonoTime deadline = context.now + follower->fetch_timeout;
  if (follower->fetch_deadline + follower->fetch_timeout / 8 > deadline) return;
  follower->fetch_deadline = RoundUp(deadline, state.config.timer_grid);
}

bool MayRest(const State& state, const TimerFired& event, MonoTime now) {
  if (state.quarantine.has_value() || StandsStill(state)) return false;
  if (const auto* follower = std::get_if<Follower>(&state.role)) {
    return MayRestAs(state, *follower, event, now);
  }
  const auto* leader = std::get_if<Leader>(&state.role);
  return leader != nullptr && MayRestAs(state, *leader, event, now);
}

void Renew(State& state, const std::vector<PeerSeen>& seen, MonoTime now) {
  for (const PeerSeen& peer : seen) Note(state, peer);
  auto* leader = std::get_if<Leader>(&state.role);
  const size_t needed = FetchersNeeded(state);
  if (leader == nullptr || needed == 0 || leader->check_quorum_deadline > now) return;
  leader->check_quorum_deadline =
      MajoritySeen(state, *leader, needed) + SilenceMax(state.config, leader->ready);
}

void OnTimer(State& state, const TimerFired& event, StepContext& context) {
  if (StandsStill(state)) return;
  Renew(state, event.seen, context.now);
  std::visit([&](auto& role) { Expire(state, role, context); }, state.role);
}

MonoTime NextDeadline(const State& state) {
  if (state.quarantine.has_value() || StandsStill(state)) return kNever;
  const MonoTime role =
      std::visit([&](const auto& current) { return RoleDeadline(state, current); }, state.role);
  return std::min(role, NextFetchTime(state));
}

Duration FirstElectionPatience(const State& state, const Event& event, size_t replica_count) {
  constexpr Duration kPerReplica = std::chrono::milliseconds(2);
  if (state.log.end() > state.log.start()) return Duration::zero();
  const bool heard = std::holds_alternative<VoteRequested>(event) ||
                     std::holds_alternative<VoteResponded>(event) ||
                     std::holds_alternative<FetchResponded>(event);
  if (!heard) return Duration::zero();
  return std::min(static_cast<int64_t>(replica_count) * kPerReplica, state.config.fetch_timeout);
}

}  // namespace quorum::raft
