// The reasons why a data directory cannot be used, as tokens of a FatalError. They are a contract
// with operators and tests.
//
// Thread: plain values.

#pragma once

#include <string>

#include "absl/status/status.h"
#include "base/fatal_error.h"

namespace quorum::storage {

// With kExitBadConfig: the request cannot be fulfilled as it is.
inline constexpr char kLocked[] = "LOCKED";
inline constexpr char kNotEmpty[] = "NOT_EMPTY";
inline constexpr char kBadRequest[] = "BAD_REQUEST";
inline constexpr char kPlanOutdated[] = "PLAN_OUTDATED";
// With kExitIdentity: this is not the directory that the caller expects.
inline constexpr char kNotFormatted[] = "NOT_FORMATTED";
inline constexpr char kHalfFormatted[] = "HALF_FORMATTED";
inline constexpr char kClusterMismatch[] = "CLUSTER_MISMATCH";
inline constexpr char kNodeMismatch[] = "NODE_MISMATCH";
inline constexpr char kDirectoryMismatch[] = "DIRECTORY_MISMATCH";
// The cluster has refused this start, or this directory permanently.
inline constexpr char kFenced[] = "FENCED";
// With kExitDamage: promised data is lost, or data cannot be read or written.
inline constexpr char kCorrupt[] = "CORRUPT";
inline constexpr char kIncomplete[] = "INCOMPLETE";
inline constexpr char kUnknownVersion[] = "UNKNOWN_VERSION";
inline constexpr char kQuorumStateMissing[] = "QUORUM_STATE_MISSING";
inline constexpr char kQuorumStateBehindLog[] = "QUORUM_STATE_BEHIND_LOG";
inline constexpr char kBehindAckedFloor[] = "BEHIND_ACKED_FLOOR";
inline constexpr char kAckedFloorMissing[] = "ACKED_FLOOR_MISSING";
inline constexpr char kIoError[] = "IO_ERROR";

// Turns an error of reading the store into a FatalError: DATA_LOSS is damage, UNIMPLEMENTED is a
// version that this program does not know, anything else is a failure of the disk.
inline FatalError ErrorOfStatus(const absl::Status& status) {
  const std::string message(status.message().data(), status.message().size());
  if (absl::IsDataLoss(status)) return DamageError(kCorrupt, message);
  if (absl::IsUnimplemented(status)) return DamageError(kUnknownVersion, message);
  return DamageError(kIoError, message);
}

}  // namespace quorum::storage
