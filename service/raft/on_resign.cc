// Without this file, the voters would notice only after the fetch timeout that their leader has
// stopped. A leader that resigns tells them at once. But if all voters campaigned at once, they
// would split their votes. So the leader also sends a list of successors, the one with the longest
// log first, and each voter waits for its turn.
//
// A process can also end before it tells anybody. The voters then take turns in an order that each
// of them can compute alone (TurnAfterLeader).
//
// A replica that shuts down goes on voting and waits for its successor as long as there can be one.

#include "service/raft/on_resign.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "base/check.h"
#include "service/raft/claims.h"
#include "service/raft/transitions.h"

namespace quorum::raft {
namespace {

// Two turns are at least this far apart, unless the list of successors is so long that they would
// exceed the cap.
constexpr Duration kSuccessorStep = std::chrono::milliseconds(20);

void ReplyToEnd(const State& state, Token token, RaftError error, StepContext& context) {
  context.Emit(ReplyEndQuorumEpoch{token, EndQuorumEpochResponse{state.Header(error)}});
}

std::optional<size_t> PositionOf(const ReplicaKey& key, const std::vector<ReplicaKey>& list) {
  const auto found = std::find(list.begin(), list.end(), key);
  if (found == list.end()) return std::nullopt;
  return static_cast<size_t>(found - list.begin());
}

// The leader itself says that it resigns. The follower campaigns when its turn comes. Until then it
// grants the polls of other voters.
void TakeTurn(State& state, const EndQuorumEpochRequest& request, StepContext& context) {
  Follower* follower = std::get_if<Follower>(&state.role);
  if (follower == nullptr || state.election.leader != request.leader) return;
  // A leader names all its voters. So a replica that it names has not read its addition yet.
  if (!state.IsVoter() && !PositionOf(state.self, request.preferred_successors).has_value()) return;
  // A leader that shuts down repeats this message. The repetition must not move the turn that it
  // has given.
  if (follower->leader_resigned) return;
  const Duration wait = SuccessorBackoff(PositionOf(state.self, request.preferred_successors),
                                         request.preferred_successors.size(),
                                         state.config.election_backoff_max, context.prng);
  follower->fetch_deadline = context.now + wait;
  follower->has_fetched = false;
  follower->leader_resigned = true;
}

Resigned::Notice* FindNotice(State& state, const Correlation& correlation) {
  Resigned* resigned = std::get_if<Resigned>(&state.role);
  if (resigned == nullptr || correlation.incarnation != state.incarnation) return nullptr;
  for (Resigned::Notice& notice : resigned->notices) {
    if (notice.voter == correlation.peer && notice.request_number == correlation.number) {
      return &notice;
    }
  }
  return nullptr;
}

void BackOffNotice(const State& state, Resigned::Notice& notice, const StepContext& context) {
  notice.request_number = 0;
  ++notice.failures;
  notice.send_at = context.now + RetryBackoff(state.config, notice.failures);
}

// When to ask a voter again whether it can lead. Only a replica that shuts down must know this.
MonoTime NotifyAgainAt(const State& state, const StepContext& context) {
  if (!state.shutting_down) return kNever;
  const Duration wait = std::max(state.config.election_timeout / 4, state.config.retry_backoff);
  return RoundUp(context.now + wait, state.config.timer_grid);
}

}  // namespace

void OnEndRequest(State& state, const EndQuorumEpochRequested& event, StepContext& context) {
  const EndQuorumEpochRequest& request = event.request;
  const Claim claim{request.epoch, request.leader, request.leader, "EndQuorumEpoch"};
  const RaftError error = AdoptFromLeader(state, request.voter, claim, context);
  if (error != RaftError::kNone) {
    ReplyToEnd(state, event.token, error, context);
    return;
  }
  TakeTurn(state, request, context);
  // A replica that shuts down does not become a successor, so the sender need not wait for it.
  ReplyToEnd(state, event.token,
             state.shutting_down ? RaftError::kBrokerNotAvailable : RaftError::kNone, context);
}

void OnEndResponse(State& state, const EndQuorumEpochResponded& event, StepContext& context) {
  if (FindNotice(state, event.correlation) == nullptr) return;
  const ResponseAction action =
      HandleHeader(state, event.correlation.peer, event.response.header, context);
  Resigned::Notice* notice = FindNotice(state, event.correlation);
  if (notice == nullptr || action == ResponseAction::kDone) return;
  if (action == ResponseAction::kBackOff) {
    notice->standing = Resigned::Standing::kCannotLead;
    BackOffNotice(state, *notice, context);
    return;
  }
  notice->standing = Resigned::Standing::kMayLead;
  notice->failures = 0;
  notice->request_number = 0;
  notice->send_at = NotifyAgainAt(state, context);
}

void OnEndFailed(State& state, const Correlation& correlation, StepContext& context) {
  Resigned::Notice* notice = FindNotice(state, correlation);
  if (notice == nullptr) return;
  BackOffNotice(state, *notice, context);
  if (notice->failures >= 2) notice->standing = Resigned::Standing::kUnreachable;
}

bool HasPossibleSuccessor(const State& state, const Resigned& resigned) {
  size_t voting = state.IsVoter() ? 1 : 0;
  bool successor = false;
  for (const Resigned::Notice& notice : resigned.notices) {
    if (notice.standing == Resigned::Standing::kUnreachable) continue;
    ++voting;
    successor = successor || notice.standing != Resigned::Standing::kCannotLead;
  }
  return successor && voting >= state.voters.Latest().Majority();
}

void OnResign(State& state, const ResignRequested& event, StepContext& context) {
  if (!std::holds_alternative<Leader>(state.role) || event.epoch != state.election.epoch) return;
  if (event.stand_back) state.stand_back = kStandBackTimeouts;
  BecomeResigned(state, event.preferred, "asked to resign", context);
}

void OnShutdown(State& state, StepContext& context) {
  if (state.shutting_down) return;
  state.shutting_down = true;
  Resigned* resigned = std::get_if<Resigned>(&state.role);
  if (resigned == nullptr) return;
  for (Resigned::Notice& notice : resigned->notices) {
    if (notice.send_at == kNever) notice.send_at = context.now;
  }
}

void SendDueNotices(State& state, StepContext& context) {
  Resigned* resigned = std::get_if<Resigned>(&state.role);
  if (resigned == nullptr) return;
  for (Resigned::Notice& notice : resigned->notices) {
    if (notice.send_at > context.now) continue;
    const EndQuorumEpochRequest request{state.self, notice.voter, state.election.epoch,
                                        resigned->successors};
    notice.request_number = SendTo(state, notice.voter, Gate::kQuorum, request, context);
    notice.send_at = context.now + state.config.request_timeout;
  }
}

std::vector<ReplicaKey> SortSuccessors(const State& state, const Leader& leader,
                                       const std::optional<ReplicaKey>& preferred) {
  std::vector<std::pair<std::optional<Offset>, ReplicaKey>> ranked;
  for (const Voter& voter : state.voters.Latest()) {
    if (voter.key == state.self) continue;
    const auto found = leader.progress.find(voter.key);
    ranked.emplace_back(found == leader.progress.end() ? std::nullopt : found->second.Counted(),
                        voter.key);
  }
  std::sort(ranked.begin(), ranked.end(), [&preferred](const auto& a, const auto& b) {
    const bool a_first = preferred == a.second;
    const bool b_first = preferred == b.second;
    if (a_first != b_first) return a_first;
    if (a.first != b.first) return a.first > b.first;
    return a.second < b.second;
  });
  std::vector<ReplicaKey> successors;
  successors.reserve(ranked.size());
  for (const auto& entry : ranked) successors.push_back(entry.second);
  return successors;
}

Duration SuccessorBackoff(std::optional<size_t> position, size_t count, Duration cap, Prng& prng) {
  CHECK(cap > Duration::zero());
  const Duration step =
      std::min(kSuccessorStep, Duration(cap.count() / static_cast<int64_t>(count + 1)));
  if (!position.has_value()) return prng.Between(step, cap);
  CHECK_LT(*position, count);
  if (*position == 0) return Duration::zero();
  // The last successor waits for half of the cap, the one before it for a quarter, and so on. A
  // shift by 64 or more is undefined in C++.
  const size_t places_before_last = count - *position;
  const int64_t halved = places_before_last < 63 ? cap.count() >> places_before_last : 0;
  const Duration linear = step * static_cast<int64_t>(*position);
  return std::max(linear, Duration(halved)) + prng.Between(Duration::zero(), step / 2);
}

uint64_t PlaceAfterLeader(const State& state, const ReplicaKey& successor) {
  uint64_t successors = 0;
  uint64_t before = 0;
  for (const Voter& voter : state.voters.Latest()) {
    if (voter.key == state.election.leader) continue;
    if (voter.key == successor) before = successors;
    ++successors;
  }
  // Each partition begins at another voter. Otherwise the first voter would take over all
  // partitions of the old leader.
  return successors == 0 ? 0 : (before + state.first_successor) % successors;
}

Duration TurnAfterLeader(const State& state, Duration sync_time) {
  const auto place = static_cast<int64_t>(PlaceAfterLeader(state, state.self));
  // The candidate syncs its own vote before it asks the others, and they sync theirs before they
  // answer.
  return place * (kSuccessorStep + 2 * sync_time);
}

}  // namespace quorum::raft
