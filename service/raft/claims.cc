#include "service/raft/claims.h"

#include <algorithm>
#include <variant>

#include "base/check.h"
#include "base/plant.h"
#include "service/raft/transitions.h"

namespace quorum::raft {
namespace {

constexpr char kUnknownSource[] =
    "neither its source nor the leader is known to hold this partition";

void EmitRefusal(const State& state, TraceKind kind, const ReplicaKey& peer, const char* reason,
                 StepContext& context, bool sender_unknown = false) {
  const RoleKind role = KindOf(state.role);
  context.Emit(Trace{TraceEvent{kind, state.election.epoch, role, role, state.election.leader, peer,
                                state.log.end(), reason, sender_unknown}});
}

// Returns why the replica does not accept a claim that would change something; null if it accepts
// the claim.
const char* FindDoubt(const State& state, const Claim& claim) {
  if (claim.leader == state.self) return "it names this replica for an epoch that it never led";
  if (claim.leader.has_value() && claim.epoch < Epoch(1)) return "nobody leads epoch 0";
  const bool same_epoch = claim.epoch == state.election.epoch;
  if (same_epoch && state.election.leader.has_value() && IsLeaderCertain(state)) {
    return "it names a second leader of this epoch";
  }
  if (Planted(Plant::kAnyClaimIsBelieved)) return nullptr;
  if (IsKnown(state, claim.source)) return nullptr;
  if (claim.leader.has_value() && IsKnown(state, *claim.leader)) return nullptr;
  // The winner may need this replica for its majority, and nobody else may be left to name it.
  const bool has_vote = claim.leader.has_value() && claim.leader == state.election.voted;
  return same_epoch && has_vote ? nullptr : kUnknownSource;
}

ResponseAction ActOnError(const State& state, const ReplicaKey& peer, RaftError error,
                          StepContext& context) {
  switch (error) {
    case RaftError::kNone:
    case RaftError::kUnsupportedVersion:
      return ResponseAction::kContinue;
    case RaftError::kInvalidRequest:
      RefuseAnswer(state, peer, "it calls a request of this replica invalid", context);
      return ResponseAction::kBackOff;
    case RaftError::kUnknownTopicOrPartition:
    case RaftError::kNotLeaderOrFollower:
    case RaftError::kBrokerNotAvailable:
    case RaftError::kFencedLeaderEpoch:
    case RaftError::kUnknownLeaderEpoch:
    case RaftError::kInvalidVoterKey:
    case RaftError::kInconsistentVoterSet:
    case RaftError::kThrottled:
    case RaftError::kRequestTimedOut:
      return ResponseAction::kBackOff;
  }
  return ResponseAction::kBackOff;
}

}  // namespace

bool IsAdoptable(const State& state, Epoch epoch) {
  if (epoch < Epoch(0) || epoch >= kEpochLimit) return false;
  return epoch.value() - state.election.epoch.value() <= kEpochJumpMax;
}

bool IsKnown(const State& state, const ReplicaKey& key) {
  if (state.voters.Latest().Contains(key) || state.election.leader == key) return true;
  const auto& peers = state.discovery_peers;
  return std::find(peers.begin(), peers.end(), key) != peers.end();
}

bool Adopt(State& state, const Claim& claim, StepContext& context) {
  CHECK(IsAdoptable(state, claim.epoch));
  if (claim.epoch < state.election.epoch) return true;
  const bool higher = claim.epoch > state.election.epoch;
  // An epoch without a leader belongs to an election that nobody has won yet. A voter enters it,
  // because it can campaign in the next one. An observer cannot campaign. It would only wait there,
  // and the leader of a lower epoch would no longer serve it.
  if (!claim.leader.has_value() && !(higher && state.IsVoter())) return true;
  if (!higher && claim.leader == state.election.leader) {
    // A restarted replica whose voter set lacks the leader remembers that leader, but follows it
    // only after somebody has named it again.
    if (std::holds_alternative<Unattached>(state.role) && claim.leader != state.self) {
      BecomeFollower(state, claim.epoch, *claim.leader, claim.reason, context);
    }
    return true;
  }
  const char* doubt = FindDoubt(state, claim);
  if (doubt != nullptr) {
    const bool unknown = doubt == static_cast<const char*>(kUnknownSource);
    EmitRefusal(state, TraceKind::kClaimRefused, claim.source, doubt, context, unknown);
    return false;
  }
  if (claim.leader.has_value()) {
    BecomeFollower(state, claim.epoch, *claim.leader, claim.reason, context);
  } else {
    BecomeUnattached(state, claim.epoch, claim.reason, context);
  }
  return true;
}

RaftError AdoptFromLeader(State& state, const ReplicaKey& voter, const Claim& claim,
                          StepContext& context) {
  const bool well_formed = claim.source.id >= NodeId(1) && !claim.source.directory.IsZero() &&
                           claim.epoch >= Epoch(1) && IsAdoptable(state, claim.epoch);
  if (!well_formed) return RaftError::kInvalidRequest;
  // Checked before anything is adopted, because a message that has reached the wrong node must not
  // change it.
  if (voter != state.self) return RaftError::kInvalidVoterKey;
  if (claim.epoch < state.election.epoch) return RaftError::kFencedLeaderEpoch;
  return Adopt(state, claim, context) ? RaftError::kNone : RaftError::kInconsistentVoterSet;
}

void RefuseClaim(const State& state, const ReplicaKey& source, const char* reason,
                 StepContext& context) {
  EmitRefusal(state, TraceKind::kClaimRefused, source, reason, context);
}

void RefuseUnknownSender(const State& state, const ReplicaKey& source, StepContext& context) {
  EmitRefusal(state, TraceKind::kClaimRefused, source,
              "its sender is not known to hold this partition", context, /*sender_unknown=*/true);
}

void RefuseAnswer(const State& state, const ReplicaKey& peer, const char* reason,
                  StepContext& context) {
  EmitRefusal(state, TraceKind::kAnswerRefused, peer, reason, context);
}

ResponseAction HandleHeader(State& state, const ReplicaKey& peer, const ResponseHeader& header,
                            StepContext& context) {
  // In both cases the epoch in the answer has no meaning: no replica is open at the peer, or the
  // epoch is out of range.
  if (header.error == RaftError::kUnknownTopicOrPartition || !IsAdoptable(state, header.epoch)) {
    return ResponseAction::kBackOff;
  }
  if (header.epoch < state.election.epoch || header.error == RaftError::kUnknownLeaderEpoch) {
    return ResponseAction::kBackOff;
  }
  const uint64_t incarnation = state.incarnation;
  const bool higher = header.epoch > state.election.epoch;
  const Claim claim{header.epoch, header.leader, peer, "an answer says so"};
  if (!Adopt(state, claim, context)) return ResponseAction::kBackOff;
  const bool changed = state.incarnation != incarnation;
  if (changed && (higher || header.error != RaftError::kNone)) return ResponseAction::kDone;
  // An observer has not entered that epoch, because nobody leads it yet.
  if (header.epoch > state.election.epoch) return ResponseAction::kBackOff;
  return ActOnError(state, peer, header.error, context);
}

}  // namespace quorum::raft
