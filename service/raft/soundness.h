// Soundness is the health of a voter: whether the majority of its partition could rely on it now,
// and if not, why. The leader's shard judges it (service/shard/peers/voter_health.h). `quorumctl
// status`, the health
// of a node and the placement of replicas all use that one judgement. No rule of the protocol does.
//
// Thread: plain values.

#pragma once

namespace quorum::raft {

enum class Soundness {
  kSound,

  // A replica in one of these states is *missing*: the partition has to do without it.
  kSilent,
  kRefilling,
  kLoading,

  // A replica in one of these states is degraded (IsWeak). It still counts for the leader's
  // CheckQuorum, but appends or the next election would wait for it if the majority needed it.
  kNoRoom,
  kRolledBack,
  kStalled,
  kBehind,
  kUnreachable,
};

inline bool IsMissing(Soundness soundness) {
  return soundness == Soundness::kSilent || soundness == Soundness::kRefilling ||
         soundness == Soundness::kLoading;
}

inline bool IsWeak(Soundness soundness) {
  return soundness != Soundness::kSound && !IsMissing(soundness);
}

// For people; completes "the replica".
inline const char* Explain(Soundness soundness) {
  switch (soundness) {
    case Soundness::kSound:
      return "is healthy";
    case Soundness::kSilent:
      return "is not fetching from its leader";
    case Soundness::kRefilling:
      return "is being rebuilt";
    case Soundness::kLoading:
      return "loads a snapshot";
    case Soundness::kNoRoom:
      return "is low on disk space";
    case Soundness::kRolledBack:
      return "has lost records that it had acknowledged; it counts again after `quorumctl elect`";
    case Soundness::kStalled:
      return "is behind its leader and makes no progress";
    case Soundness::kBehind:
      return "has lagged behind its leader for too long";
    case Soundness::kUnreachable:
      return "cannot be reached by another voter";
  }
  return "";
}

}  // namespace quorum::raft
