#include "service/raft/on_generation.h"

#include <cstdint>
#include <optional>
#include <variant>

#include "base/generation.h"
#include "base/overloaded.h"
#include "base/plant.h"
#include "service/raft/claims.h"
#include "service/raft/transitions.h"

namespace quorum::raft {
namespace {

bool Doubts(const State& state, MonoTime now) { return now < state.doubt.until; }

bool HoldsNoLog(const State& state) {
  return state.log.end() == state.log.start() && !state.voters.LatestOffset().has_value();
}

void Supersede(State& state, Epoch epoch, StepContext& context) {
  const bool quarantined = state.quarantine.has_value();
  if (!quarantined) BecomeUnattached(state, epoch, "the partition was recovered", context);
  state.election = ElectionState{epoch, std::nullopt, std::nullopt, state.election.promised_end,
                                 /*superseded=*/true};
  WriteElection(state, context);
  // An earlier reason gives way, because only this one tells the operator what to do.
  state.quarantine.reset();
  Quarantine(state, kSupersededReason, context);
}

// `epoch` comes from a source that this replica believes.
void Learn(State& state, Epoch epoch, const std::optional<ReplicaKey>& leader,
           StepContext& context) {
  if (!IsLaterGeneration(state.election.epoch, epoch)) return;
  state.doubt = GenerationDoubt{};
  const bool goes_on = HoldsNoLog(state) || Planted(Plant::kGenerationIsNotCompared);
  if (!goes_on || state.quarantine.has_value()) {
    Supersede(state, epoch, context);
  } else if (leader.has_value() && leader != state.self) {
    BecomeFollower(state, epoch, *leader, "the partition was recovered", context);
  } else {
    BecomeUnattached(state, epoch, "the partition was recovered", context);
  }
}

void Doubt(State& state, Epoch epoch, const ReplicaKey& sender, StepContext& context) {
  if (!IsLaterGeneration(state.election.epoch, epoch) || state.quarantine.has_value()) return;
  if (sender.id < NodeId(1) || sender.directory.IsZero() || sender == state.self) return;
  if (Doubts(state, context.now)) return;
  RefuseClaim(state, sender, "it names a later generation, so its sender is asked", context);
  // A stranger is only asked. Otherwise one stray message would stop the partition for a while.
  const bool stops = IsKnown(state, sender);
  if (stops && std::holds_alternative<Leader>(state.role)) {
    BecomeResigned(state, std::nullopt, "a request names a later generation", context);
  }
  // A poll binds nobody, and every replica answers it with its epoch.
  const VoteRequest poll{state.self, sender, state.election.epoch, state.log.EndPoint(), true};
  const uint64_t question = SendTo(state, sender, Gate::kLog, poll, context);
  if (stops) state.doubt = GenerationDoubt{question, context.now + state.config.request_timeout};
}

template <typename Response>
std::optional<Event> OnAnswer(State& state, const Responded<Response>& answer,
                              StepContext& context) {
  const ResponseHeader& header = answer.response.header;
  // No replica is open at the peer, so the epoch has no meaning.
  if (header.error != RaftError::kUnknownTopicOrPartition) {
    Learn(state, header.epoch, header.leader, context);
  }
  if (answer.correlation.number == state.doubt.question) state.doubt = GenerationDoubt{};
  if (!Doubts(state, context.now)) return std::nullopt;
  return PeerFailed{answer.correlation};
}

}  // namespace

std::optional<Event> CompareGenerations(State& state, const Event& event, StepContext& context) {
  std::optional<Event> instead;
  std::visit(Overloaded{
                 [&](const VoteRequested& e) {
                   Doubt(state, e.request.epoch, e.request.candidate, context);
                 },
                 [&](const BeginQuorumEpochRequested& e) {
                   Doubt(state, e.request.epoch, e.request.leader, context);
                 },
                 [&](const EndQuorumEpochRequested& e) {
                   Doubt(state, e.request.epoch, e.request.leader, context);
                 },
                 [&](const FetchRequested& e) {
                   if (!e.request.replica.has_value()) return;
                   Doubt(state, e.request.current_leader_epoch, *e.request.replica, context);
                 },
                 [&](const LeaderHint& e) { Doubt(state, e.epoch, e.leader, context); },
                 [&](const VoteResponded& e) { instead = OnAnswer(state, e, context); },
                 [&](const BeginQuorumEpochResponded& e) { instead = OnAnswer(state, e, context); },
                 [&](const EndQuorumEpochResponded& e) { instead = OnAnswer(state, e, context); },
                 [&](const FetchResponded& e) { instead = OnAnswer(state, e, context); },
                 [&](const RecoveryKnown& e) { Learn(state, e.epoch, std::nullopt, context); },
                 [](const auto&) {},
             },
             event);
  return instead;
}

bool MayCampaignInGeneration(const State& state, MonoTime now) {
  return !Doubts(state, now) &&
         !IsLaterGeneration(state.log.epochs().LastEpoch(), state.election.epoch);
}

}  // namespace quorum::raft
