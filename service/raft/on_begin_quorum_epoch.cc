#include "service/raft/on_begin_quorum_epoch.h"

#include <variant>

#include "service/raft/claims.h"
#include "service/raft/transitions.h"

namespace quorum::raft {
namespace {

void Reply(const State& state, Token token, RaftError error, StepContext& context) {
  context.Emit(ReplyBeginQuorumEpoch{token, BeginQuorumEpochResponse{state.Header(error)}});
}

// A Prospective whose leader announces itself follows it again, because the poll assumed that the
// leader was gone.
void FollowAgain(State& state, const ReplicaKey& leader, StepContext& context) {
  if (std::holds_alternative<Prospective>(state.role) && state.election.leader == leader) {
    BecomeFollower(state, state.election.epoch, leader, "the leader is alive", context);
  }
}

}  // namespace

void OnBeginRequest(State& state, const BeginQuorumEpochRequested& event, StepContext& context) {
  const BeginQuorumEpochRequest& request = event.request;
  const Claim claim{request.epoch, request.leader, request.leader, "BeginQuorumEpoch"};
  const RaftError error = AdoptFromLeader(state, request.voter, claim, context);
  if (error == RaftError::kNone) FollowAgain(state, request.leader, context);
  Reply(state, event.token, error, context);
}

void OnBeginResponse(State& state, const BeginQuorumEpochResponded& event, StepContext& context) {
  if (event.correlation.incarnation != state.incarnation) return;
  if (!std::holds_alternative<Leader>(state.role)) return;
  // The leader announces itself again in the next period, so a failed announcement needs no retry
  // here.
  (void)HandleHeader(state, event.correlation.peer, event.response.header, context);
}

void SendDueBegins(State& state, StepContext& context) {
  Leader* leader = std::get_if<Leader>(&state.role);
  if (leader == nullptr || leader->begin_due > context.now) return;
  const Duration period = state.config.fetch_timeout / 2;
  leader->begin_due = RoundUp(context.now + period, state.config.timer_grid);
  for (const Voter& voter : state.voters.Latest()) {
    if (voter.key == state.self) continue;
    const auto found = leader->progress.find(voter.key);
    const bool fetches = found != leader->progress.end() && found->second.last_fetch.has_value() &&
                         *found->second.last_fetch > context.now - period;
    if (fetches) continue;
    const BeginQuorumEpochRequest request{state.self, voter.key, state.election.epoch};
    SendTo(state, voter.key, Gate::kQuorum, request, context);
  }
}

}  // namespace quorum::raft
