// An election has two rounds, and this file holds both sides of both.
//
// First a replica asks the others whether they would vote for it. This is a *poll*, or pre-vote. It
// binds nobody and does not raise the epoch. Only after a majority has said yes does the replica
// raise the epoch, vote for itself and ask for real votes. Each voter gives one real vote per epoch
// and stores it before it answers.
//
// Plain Raft has no poll. There, a replica that is cut off raises its epoch again and again, and
// ends the work of a healthy leader when it returns. Here it polls in its old epoch, and the others
// refuse, because they still get answers from their leader.
//
// Each role judges a request in its own overload of Grants. The rest of the file keeps several
// candidates from getting in each other's way, because votes that are split between two candidates
// elect nobody.

#include "service/raft/on_vote.h"

#include <algorithm>
#include <variant>

#include "base/check.h"
#include "base/plant.h"
#include "service/raft/claims.h"
#include "service/raft/on_refill.h"
#include "service/raft/on_resign.h"
#include "service/raft/on_timer.h"
#include "service/raft/transitions.h"

namespace quorum::raft {
namespace {

bool IsWellFormedVote(const State& state, const VoteRequest& request) {
  if (request.candidate.id < NodeId(1) || request.candidate.directory.IsZero()) return false;
  if (request.candidate == state.self) return false;
  if (request.log_end.offset < Offset(0) || request.log_end.offset >= kOffsetLimit) return false;
  if (request.log_end.epoch < Epoch(0) || !IsAdoptable(state, request.epoch)) return false;
  // Nobody has led the epoch of a candidate yet, so its log cannot hold a record of that epoch.
  return request.pre_vote ? request.log_end.epoch <= request.epoch
                          : request.log_end.epoch < request.epoch;
}

// Compares with the end of this log in memory, not with the durable end. A record that is not
// synced yet may be synced, acknowledged and committed by the old leader before the candidate wins.
// The candidate must hold that record too.
bool IsUpToDate(const State& state, const VoteRequest& request) {
  return request.log_end >= DefendedEnd(state);
}

// Whether an Unattached or Prospective gives its real vote to the candidate.
bool GrantsOpenVote(const State& state, const VoteRequest& request) {
  if (state.election.voted.has_value()) return *state.election.voted == request.candidate;
  if (state.election.leader.has_value()) return false;
  return IsUpToDate(state, request);
}

// The answer of each role to a request of its own epoch (docs/internals/protocol.md, "Granting
// votes").
bool Grants(const State& state, const Unattached&, const VoteRequest& request) {
  return request.pre_vote ? IsUpToDate(state, request) : GrantsOpenVote(state, request);
}

// When the process of a leader has ended, the voters campaign in turns. Under load a turn can be
// shorter than a round trip, and then two voters poll at the same time. If their logs are equal and
// each grants the other's poll, both campaign and split the votes. So the voter whose turn comes
// first refuses the other's poll.
bool GoesFirst(const State& state, const Prospective& poll, const VoteRequest& request) {
  return poll.leader_gone && request.log_end == state.log.EndPoint() &&
         PlaceAfterLeader(state, state.self) < PlaceAfterLeader(state, request.candidate);
}

bool Grants(const State& state, const Prospective& poll, const VoteRequest& request) {
  if (!request.pre_vote) return GrantsOpenVote(state, request);
  return IsUpToDate(state, request) && !GoesFirst(state, poll, request);
}

// A candidate has given its vote to itself.
bool Grants(const State& state, const Candidate&, const VoteRequest& request) {
  return request.pre_vote && IsUpToDate(state, request);
}

bool Grants(const State&, const Leader&, const VoteRequest&) { return false; }

// A follower refuses polls while its leader answers, because the leader is alive. It makes an
// exception for a poll of the leader itself, which leads no longer if it polls.
bool Grants(const State& state, const Follower& follower, const VoteRequest& request) {
  if (!request.pre_vote || !IsUpToDate(state, request)) return false;
  return !follower.has_fetched || state.election.leader == request.candidate;
}

// This replica has led the epoch, so it must not help another one to lead it. A poll is about the
// next epoch, so it may grant one.
bool Grants(const State& state, const Resigned&, const VoteRequest& request) {
  return request.pre_vote && IsUpToDate(state, request);
}

// True if this replica leads, or if its leader has answered it since it became a follower.
bool HasLiveLeader(const State& state) {
  if (std::holds_alternative<Leader>(state.role)) return true;
  const auto* follower = std::get_if<Follower>(&state.role);
  return follower != nullptr && follower->has_fetched;
}

// A higher epoch ends the present leadership, so not everybody may cause one. A known candidate
// may. An unknown one may belong to a voter set that this log does not hold yet. It campaigns
// because it has no leader, so it is accepted only by a replica that has no leader either. An
// observer may be a voter of that later set, and the candidate may need its vote. But an observer
// cannot campaign, so it leaves an invented epoch only if its leader knows it. It therefore accepts
// only if it has read a voter set, as each new voter has, and the candidate's log is ahead.
bool MayRaiseEpoch(const State& state, const VoteRequest& request) {
  if (Planted(Plant::kAnyClaimIsBelieved)) return true;
  if (IsKnown(state, request.candidate)) return true;
  const bool may_be_voter =
      state.voters.LatestOffset().has_value() && state.log.EndPoint() < request.log_end;
  return !HasLiveLeader(state) && (state.IsVoter() || may_be_voter);
}

void ReplyToVote(const State& state, Token token, RaftError error, bool granted,
                 StepContext& context) {
  context.Emit(ReplyVote{token, VoteResponse{state.Header(error), granted}});
}

void TraceVote(const State& state, const VoteRequest& request, bool granted, StepContext& context) {
  if (request.pre_vote && granted) return;
  const TraceKind kind = granted ? TraceKind::kVoteGranted : TraceKind::kVoteRefused;
  const RoleKind role = KindOf(state.role);
  context.Emit(Trace{TraceEvent{kind, state.election.epoch, role, role, state.election.leader,
                                request.candidate, request.log_end.offset,
                                request.pre_vote ? "pre-vote" : "vote"}});
}

Election* ElectionOf(State& state) {
  if (auto* prospective = std::get_if<Prospective>(&state.role)) return &prospective->election;
  if (auto* candidate = std::get_if<Candidate>(&state.role)) return &candidate->election;
  return nullptr;
}

// Returns the ballot that an answer belongs to; null if no answer to that request is expected any
// more.
Election::Ballot* FindBallot(State& state, const Correlation& correlation) {
  Election* election = ElectionOf(state);
  if (election == nullptr || correlation.incarnation != state.incarnation) return nullptr;
  Election::Ballot* ballot = election->Find(correlation.peer);
  if (ballot == nullptr || ballot->request_number != correlation.number) return nullptr;
  return ballot;
}

void BackOffBallot(const State& state, Election::Ballot& ballot, StepContext& context) {
  if (ballot.send_at == kNever) return;
  ballot.request_number = 0;
  ++ballot.failures;
  ballot.send_at = context.now + RetryBackoff(state.config, ballot.failures);
}

// When to ask a voter again after its answer. A voter that has refused a poll may grant it a moment
// later, when it misses the leader too. Its refusal counts until then. A real vote is final.
MonoTime AskAgainAt(const State& state, Election::Answer answer, const StepContext& context) {
  const auto* poll = std::get_if<Prospective>(&state.role);
  if (poll == nullptr || answer == Election::Answer::kGranted) return kNever;
  const Config& config = state.config;
  // All voters notice the end of a process within a moment, so asking again soon helps.
  const Duration wait = poll->leader_gone
                            ? config.retry_backoff
                            : std::max(config.election_timeout / 4, config.retry_backoff);
  return RoundUp(context.now + wait, config.timer_grid);
}

// This replica polls, and has just granted the poll of `other`, which has answered this replica's
// own poll before. `other` would grant that one now, or has. If both polls were won, both replicas
// would campaign and split the votes. A voter with a slow disk makes that likely, because its
// answers to both leave after the same sync. So this replica lets `other` go first: it counts no
// grant that it has asked for already, and asks again later.
void GiveWay(State& state, const ReplicaKey& other, StepContext& context) {
  auto* prospective = std::get_if<Prospective>(&state.role);
  if (prospective == nullptr) return;
  Election::Ballot* ballot = prospective->election.Find(other);
  if (ballot == nullptr || ballot->answer == Election::Answer::kNone) return;
  if (ballot->answer == Election::Answer::kGranted) ballot->answer = Election::Answer::kNone;
  ballot->request_number = 0;
  ballot->send_at = AskAgainAt(state, ballot->answer, context);
}

// A voter that rejected our pre-vote sends its own, so it now misses the leader too. Only the voter
// that goes first skips the backoff, so that two cannot trigger each other in a loop.
void RetryPreVote(State& state, const VoteRequest& request, const StepContext& context) {
  auto* prospective = std::get_if<Prospective>(&state.role);
  if (prospective == nullptr || !GoesFirst(state, *prospective, request)) return;
  // Among five voters it can win without us, and a retry could split the vote.
  if (state.voters.Latest().size() >= 5) return;
  Election::Ballot* ballot = prospective->election.Find(request.candidate);
  if (ballot == nullptr || ballot->answer != Election::Answer::kRefused) return;
  // A later time is the timeout of a retry in flight, whose response must still count.
  if (ballot->send_at <= AskAgainAt(state, ballot->answer, context)) ballot->send_at = context.now;
}

// This replica has just granted a poll, so a candidacy probably follows. The candidate syncs its
// own vote before it asks for others, and this replica learns of the candidacy only then. It must
// not campaign in the meantime, because on slow disks every election would then have several
// candidates. The delay ends some time after this replica has entered its epoch, because a
// candidate that gets no answers polls without an end.
void AwaitCampaign(State& state, const StepContext& context) {
  if (Planted(Plant::kSlowSyncsCountAsSilence)) return;
  const MonoTime campaign = std::min(context.now + 2 * context.election_delay(),
                                     state.election_written_at + 2 * VotePatience(state.config));
  if (auto* unattached = std::get_if<Unattached>(&state.role)) {
    unattached->election_deadline = std::max(unattached->election_deadline, campaign);
  } else if (auto* follower = std::get_if<Follower>(&state.role)) {
    follower->fetch_deadline = std::max(follower->fetch_deadline, campaign);
  } else if (auto* candidate = std::get_if<Candidate>(&state.role)) {
    if (!candidate->election.IsLost()) return;
    candidate->election_deadline = std::max(candidate->election_deadline, campaign);
  }
}

// A replica that stands back lets others campaign first. If it has to refuse one poll after the
// other because its log is longer, nobody else can win, and further waiting only delays the leader.
void StandBackLess(State& state, const VoteRequest& request) {
  if (!request.pre_vote || IsUpToDate(state, request) || HasLiveLeader(state)) return;
  if (state.stand_back > 0) --*state.stand_back;
}

// Notes the answer of a voter. A voter may change its answer to a poll, but not its real vote.
void Count(State& state, Election::Ballot& ballot, bool granted, StepContext& context) {
  const Election::Answer answer = granted ? Election::Answer::kGranted : Election::Answer::kRefused;
  const bool standard = std::holds_alternative<Candidate>(state.role);
  if (standard && ballot.answer != Election::Answer::kNone && ballot.answer != answer) {
    // The first answer counts, because the voter has stored it.
    RefuseAnswer(state, ballot.voter, "it is a second answer to one vote", context);
    return;
  }
  ballot.answer = answer;
  ballot.send_at = AskAgainAt(state, answer, context);
  ConcludeElection(state, context);
}

// A replica may poll because the process of its leader seems to have ended. If that leader answers
// the poll, only a connection had broken, and the replica follows it again. Otherwise a third voter
// that hangs could keep the poll undecided, and the leader would get no Fetch from this replica
// meanwhile.
bool FollowNamedLeader(State& state, const VoteResponded& event, StepContext& context) {
  const auto* poll = std::get_if<Prospective>(&state.role);
  if (poll == nullptr || !poll->leader_gone || event.response.granted) return false;
  if (event.response.header.leader != event.correlation.peer) return false;
  BecomeFollower(state, state.election.epoch, event.correlation.peer, "the leader is alive",
                 context);
  return true;
}

}  // namespace

void OnVoteRequest(State& state, const VoteRequested& event, StepContext& context) {
  const VoteRequest& request = event.request;
  if (!IsWellFormedVote(state, request)) {
    ReplyToVote(state, event.token, RaftError::kInvalidRequest, false, context);
    return;
  }
  // Checked before anything is adopted, because a message that has reached the wrong node must not
  // change it.
  if (request.voter != state.self) {
    ReplyToVote(state, event.token, RaftError::kInvalidVoterKey, false, context);
    return;
  }
  if (request.epoch < state.election.epoch) {
    ReplyToVote(state, event.token, RaftError::kFencedLeaderEpoch, false, context);
    return;
  }
  if (request.epoch > state.election.epoch) {
    if (!MayRaiseEpoch(state, request)) {
      RefuseUnknownSender(state, request.candidate, context);
      ReplyToVote(state, event.token, RaftError::kInconsistentVoterSet, false, context);
      return;
    }
    BecomeUnattached(state, request.epoch, "a vote request of a higher epoch", context);
  }
  const bool granted =
      std::visit([&](const auto& role) { return Grants(state, role, request); }, state.role);
  if (granted && !request.pre_vote && !state.election.voted.has_value()) {
    RecordVote(state, request.candidate, context);
  }
  if (granted && request.pre_vote) {
    GiveWay(state, request.candidate, context);
    AwaitCampaign(state, context);
  }
  if (request.pre_vote) RetryPreVote(state, request, context);
  StandBackLess(state, request);
  TraceVote(state, request, granted, context);
  ReplyToVote(state, event.token, RaftError::kNone, granted, context);
}

void OnVoteResponse(State& state, const VoteResponded& event, StepContext& context) {
  Election::Ballot* ballot = FindBallot(state, event.correlation);
  if (ballot == nullptr) return;
  const ResponseAction action =
      HandleHeader(state, event.correlation.peer, event.response.header, context);
  if (action == ResponseAction::kDone) return;
  // If the answer names a leader of this epoch, this replica follows that leader now, and its
  // election is over.
  ballot = FindBallot(state, event.correlation);
  if (ballot == nullptr) return;
  if (action == ResponseAction::kBackOff) {
    BackOffBallot(state, *ballot, context);
    return;
  }
  if (event.response.header.error == RaftError::kUnsupportedVersion) {
    if (std::holds_alternative<Prospective>(state.role)) {
      BecomeCandidate(state, "a voter knows no pre-vote", context);
    } else {
      BackOffBallot(state, *ballot, context);
    }
    return;
  }
  ballot->failures = 0;
  if (FollowNamedLeader(state, event, context)) return;
  Count(state, *ballot, event.response.granted, context);
}

void OnVoteFailed(State& state, const Correlation& correlation, StepContext& context) {
  Election::Ballot* ballot = FindBallot(state, correlation);
  if (ballot != nullptr) BackOffBallot(state, *ballot, context);
}

void SendDueVotes(State& state, StepContext& context) {
  Election* election = ElectionOf(state);
  if (election == nullptr || election->NextSend() > context.now) return;
  const bool pre_vote = std::holds_alternative<Prospective>(state.role);
  for (Election::Ballot& ballot : election->ballots()) {
    if (ballot.send_at > context.now) continue;
    const VoteRequest request{state.self, ballot.voter, state.election.epoch, state.log.EndPoint(),
                              pre_vote};
    // The voters compare their logs with the log end in this request, so it must be synced. The
    // candidate's own vote must be synced too.
    ballot.request_number = SendTo(state, ballot.voter, Gate::kLog, request, context);
    ballot.send_at = context.now + state.config.request_timeout;
  }
}

void ConcludeElection(State& state, StepContext& context) {
  if (const auto* prospective = std::get_if<Prospective>(&state.role)) {
    if (prospective->election.IsWon()) {
      BecomeCandidate(state, "a majority would vote for it", context);
    } else if (prospective->election.IsLost()) {
      LeaveProspective(state, "a majority refuses", context);
    }
  }
  if (const auto* candidate = std::get_if<Candidate>(&state.role)) {
    if (candidate->election.IsWon()) BecomeLeader(state, context);
  }
}

void LeaveProspective(State& state, const char* reason, StepContext& context) {
  CHECK(std::holds_alternative<Prospective>(state.role));
  if (!state.election.leader.has_value() || *state.election.leader == state.self) {
    return BecomeUnattached(state, state.election.epoch, reason, context);
  }
  const std::optional<MonoTime> usual = std::get<Prospective>(state.role).deadline_before_suspicion;
  BecomeFollower(state, state.election.epoch, *state.election.leader, reason, context);
  if (!usual.has_value() || Planted(Plant::kLonePreVoteRestartsTimeout)) return;
  // The other voters may only now begin to miss the leader. If this replica has the longest log, a
  // whole new timeout would make the failover slower than one without a suspicion.
  const MonoTime soon = RoundUp(context.now + state.config.retry_backoff, state.config.timer_grid);
  std::get<Follower>(state.role).fetch_deadline = std::max(*usual, soon);
}

}  // namespace quorum::raft
