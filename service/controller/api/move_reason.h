// MoveReason: why the assignment of a partition was changed (docs/internals/voters.md).
//
// Thread: plain values.

#pragma once

namespace quorum::controller {

// The catalog stores these numbers.
enum class MoveReason {
  // The partition does not move.
  kNone = 0,
  kOperator = 1,
  kLostDisk = 2,
  kDrain = 3,
  kSilentNode = 4,
  kBalance = 5,
  // Only for `__metadata`.
  kTooFewVoters = 6,
  kRecovery = 7,
};

// For people; completes "the partition moves because". Empty for kNone.
inline const char* Explain(MoveReason reason) {
  switch (reason) {
    case MoveReason::kNone:
      return "";
    case MoveReason::kOperator:
      return "an operator has changed its replicas";
    case MoveReason::kLostDisk:
      return "a lost disk is replaced";
    case MoveReason::kDrain:
      return "a node is drained";
    case MoveReason::kSilentNode:
      return "a node has been unreachable for too long";
    case MoveReason::kBalance:
      return "a node gets its share of the replicas";
    case MoveReason::kTooFewVoters:
      return "the metadata log has too few voters";
    case MoveReason::kRecovery:
      return "it was recovered from a lost majority";
  }
  return "";
}

}  // namespace quorum::controller
