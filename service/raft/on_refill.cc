#include "service/raft/on_refill.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <variant>
#include <vector>

#include "base/plant.h"
#include "service/raft/claims.h"
#include "service/raft/on_timer.h"
#include "service/raft/transitions.h"

namespace quorum::raft {

namespace {

// The leader's log end in an answer, if it can be right. The log of a leader ends in its own epoch.
std::optional<OffsetAndEpoch> NamedEnd(const State& state, const FetchResponse& response) {
  const std::optional<OffsetAndEpoch>& end = response.leader_end;
  if (!end.has_value() || end->epoch != response.header.epoch) return std::nullopt;
  if (end->epoch < state.election.epoch || !IsAdoptable(state, end->epoch)) return std::nullopt;
  if (end->offset <= Offset(0) || end->offset >= kOffsetLimit) return std::nullopt;
  return end;
}

bool HoldsCommitted(const State& state, const Leader& leader, const ReplicaKey& voter,
                    MonoTime now) {
  if (voter == state.self) return state.log.durable_end() >= state.committed;
  const auto found = leader.progress.find(voter);
  if (found == leader.progress.end()) return false;
  const ReplicaProgress& progress = found->second;
  if (progress.refilling || progress.loading.has_value()) return false;
  return progress.last_fetch > now - SilenceMax(state.config, true) &&
         progress.Counted() >= state.committed;
}

bool AllowsRefill(const State& state, const Leader& leader, const FetchRequest& request,
                  MonoTime now) {
  if (request.refill == Refill::kDemanding) return true;
  // A replica that knows more committed records than its leader may hold their last copy.
  if (!leader.ready || request.high_watermark > state.committed) return false;
  const VoterSet& voters = state.voters.Latest();
  const auto holders = std::count_if(voters.begin(), voters.end(), [&](const Voter& voter) {
    return voter.key != request.replica && HoldsCommitted(state, leader, voter.key, now);
  });
  return static_cast<size_t>(holders) >= voters.Majority();
}

// True if a log that ends at `theirs`, at or above the known commit, has the record of the latest
// set of voters. The epoch counts, because a longer log may end in a stale tail.
bool HoldsLatestSet(const State& state, const OffsetAndEpoch& theirs) {
  const std::optional<Offset> set = state.voters.LatestOffset();
  if (!set.has_value() || *set < state.log.start() || state.IsLatestSetCommitted()) return true;
  // Damage may hide the epoch of the record, which is at most the replica's own.
  const bool hidden = state.end_unknown || *set >= state.log.end();
  const Epoch epoch = hidden ? state.election.epoch : state.log.epochs().EpochAt(*set);
  return OffsetAndEpoch{*set, epoch} < theirs;
}

// True if the voters have not changed since the start of the log.
bool HasKeptItsVoters(const State& state) {
  const auto& sets = state.voters.entries();
  // The first set is the second record at the latest. Otherwise damage has hidden earlier sets.
  if (sets.empty() || sets.front().first > state.log.start() + 1) return false;
  return std::none_of(sets.begin(), sets.end(), [&](const auto& entry) {
    return entry.second.FindDifference(state.voters.Latest()).has_value();
  });
}

// The promise with which this replica may give up its log although nobody leads. Absent unless the
// answer shows that its sender holds all committed records of this replica.
std::optional<OffsetAndEpoch> PromiseWithoutLeader(const State& state,
                                                   const FetchResponse& response) {
  const std::optional<OffsetAndEpoch>& theirs = response.leader_end;
  if (response.header.error != RaftError::kNotLeaderOrFollower || state.election.superseded ||
      !state.voters.Latest().Contains(state.fetch.destination) || !theirs.has_value() ||
      theirs->offset >= kOffsetLimit || theirs->epoch < Epoch(0) ||
      theirs->offset < state.committed.value_or(Offset(0))) {
    return std::nullopt;
  }
  // With two voters, each commit has needed the other one. A higher promise would keep it from
  // being elected. The commits of a larger set before it may have left the other one out. So may
  // those of a later set, which is why the rule needs all sets of the log.
  if (state.voters.Latest().size() == 2 && !state.voters_unknown) {
    if (!state.fetch.demands_refill) return std::nullopt;
    if (HasKeptItsVoters(state) || HoldsLatestSet(state, *theirs)) return theirs;
  }
  if (state.end_unknown || *theirs < DefendedEnd(state)) return std::nullopt;
  return WithPromise(state, std::nullopt).promised_end;
}

// Notes the request of a quarantined voter. True if the other voters cannot form a majority, and
// another quarantined one keeps its copy. A voter that is only down is no reason to give up a log.
bool TooManyAsk(State& state, const ReplicaKey& asker, MonoTime now) {
  // An asker chooses its peer at random, so it may not come here for several turns.
  constexpr int kRememberedTimeouts = 10;
  const VoterSet& voters = state.voters.Latest();
  if (!voters.Contains(asker)) return false;
  auto& askers = state.refill_askers;
  const auto is_outdated = [&](const auto& seen) {
    return seen.first == asker || !voters.Contains(seen.first) ||
           now - seen.second > kRememberedTimeouts * state.config.fetch_timeout;
  };
  askers.erase(std::remove_if(askers.begin(), askers.end(), is_outdated), askers.end());
  askers.emplace_back(asker, now);
  if (askers.size() < 2 || voters.size() - askers.size() >= voters.Majority()) return false;
  // The next one must show again that it is needed.
  askers.clear();
  return true;
}

}  // namespace

OffsetAndEpoch DefendedEnd(const State& state) {
  OffsetAndEpoch end = state.log.EndPoint();
  if (Planted(Plant::kEmptyLogVotesAsEpochZero) && state.log.epochs().starts().empty()) {
    end.epoch = Epoch(0);
  }
  if (Planted(Plant::kRefilledVotesByItsNewLog)) return end;
  return std::max(end, state.election.promised_end.value_or(end));
}

ElectionState WithPromise(const State& state, const std::optional<OffsetAndEpoch>& leader_end) {
  ElectionState election = state.election;
  election.superseded = false;
  if (state.end_unknown && Planted(Plant::kDamagedLogPromisesNothing)) return election;
  OffsetAndEpoch end =
      state.end_unknown ? OffsetAndEpoch{kOffsetLimit, election.epoch} : state.log.EndPoint();
  end = std::max(end, election.promised_end.value_or(end));
  if (end.offset == kOffsetLimit) end = leader_end.value_or(end);
  // Epoch 0 has no records, so there is nothing to promise.
  if (end.epoch > Epoch(0)) election.promised_end = end;
  return election;
}

void LimitPromise(State& state, const FetchResponse& response, StepContext& context) {
  std::optional<OffsetAndEpoch>& promise = state.election.promised_end;
  if (!promise.has_value() || promise->offset != kOffsetLimit) return;
  const std::optional<OffsetAndEpoch> end = NamedEnd(state, response);
  if (!end.has_value()) return;
  promise = end;
  WriteElection(state, context);
}

void EndKeptPromise(State& state, StepContext& context) {
  std::optional<OffsetAndEpoch>& promise = state.election.promised_end;
  if (!promise.has_value() || state.log.EndPoint() < *promise) return;
  // The records are in the same write or in an earlier one, so a crash cannot lose them alone.
  promise.reset();
  WriteElection(state, context);
}

void AskForRefill(State& state, const RefillWanted& event, StepContext& context) {
  const std::vector<ReplicaKey> peers = Acquaintances(state, std::nullopt);
  if (state.fetch.outstanding != 0 || peers.empty()) return;
  // At most every second request follows a hint, because old hints may lead in a circle.
  // The leader of a recovered partition may be in no list that a superseded replica has.
  const bool known = state.election.superseded
                         ? state.refill_hint.has_value() && state.refill_hint != state.self
                         : std::find(peers.begin(), peers.end(), state.refill_hint) != peers.end();
  const bool hinted = !state.fetch.ask_others && known;
  state.fetch.ask_others = hinted;
  state.fetch.destination = hinted ? *state.refill_hint : peers[context.prng.Below(peers.size())];
  state.fetch.demands_refill = event.demanded;

  FetchRequest request;
  request.replica = state.self;
  request.current_leader_epoch = state.election.epoch;
  request.known_high_watermark = KnownHighWatermark::kKnown;
  request.high_watermark = state.committed.value_or(Offset(0));
  request.refill = event.demanded ? Refill::kDemanding : Refill::kAsking;
  state.fetch.outstanding = SendTo(state, state.fetch.destination, Gate::kQuorum, request, context);
}

void OnRefillAnswer(State& state, const Correlation& correlation, const FetchResponse* response,
                    StepContext& context) {
  if (!TakeOutstanding(state, correlation) || response == nullptr) return;
  state.refill_hint = response->header.leader;
  if (const auto promise = PromiseWithoutLeader(state, *response)) {
    ElectionState election = state.election;
    election.promised_end = promise;
    context.Emit(BeginRefill{election});
    return;
  }
  const std::optional<OffsetAndEpoch> end = NamedEnd(state, *response);
  if (!end.has_value() || response->header.leader != correlation.peer ||
      response->header.error != RaftError::kBrokerNotAvailable) {
    return;
  }
  ElectionState election = WithPromise(state, end);
  if (end->epoch > election.epoch) {
    election = ElectionState{end->epoch, correlation.peer, std::nullopt, election.promised_end};
  }
  context.Emit(BeginRefill{election});
}

void ForgetProgress(Leader& leader, const FetchRequest& request) {
  const auto found = leader.progress.find(*request.replica);
  if (found == leader.progress.end()) return;
  ReplicaProgress& progress = found->second;
  if (request.replica_incarnation < progress.incarnation) return;
  progress.durable_end.reset();
  progress.last_caught_up.reset();
  progress.known_high_watermark.reset();
  progress.report = ReplicaReport{};
  progress.rolled_back = false;
  progress.refilling = true;
}

void OnRefillRequest(State& state, const FetchRequested& event, StepContext& context) {
  const FetchRequest& request = event.request;
  auto* leader = std::get_if<Leader>(&state.role);
  // The error ends the claim of the fetch session, because a quarantined replica follows nobody.
  const RaftError error =
      leader == nullptr ? RaftError::kNotLeaderOrFollower : RaftError::kBrokerNotAvailable;
  ReplyFetch reply{event.token, state.Header(error), std::nullopt, state.log.start(),
                   FetchedNothing{}};
  if (leader == nullptr) {
    // See PromiseWithoutLeader.
    const auto* follower = std::get_if<Follower>(&state.role);
    const bool is_led = follower != nullptr && follower->has_fetched;
    if (!state.election.promised_end.has_value() &&
        (request.refill == Refill::kDemanding ||
         (!is_led && TooManyAsk(state, *request.replica, context.now)))) {
      reply.leader_end = state.log.EndPoint();
    }
  } else if (request.current_leader_epoch <= state.election.epoch) {
    // The order matters. Otherwise an old acknowledgement could still commit a record that only
    // this leader holds.
    ForgetProgress(*leader, request);
    if (AllowsRefill(state, *leader, request, context.now)) reply.leader_end = state.log.EndPoint();
  }
  context.Emit(reply);
}

}  // namespace quorum::raft
