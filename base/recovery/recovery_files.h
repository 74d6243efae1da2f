// The files that the steps of a recovery pass on (recovery_plan.h). They are text, because an
// operator must be able to read them:
//
//   inspection version=1 cluster_id=demo key=1/DIRECTORY format_level=1
//   replica partition=2:0 condition=sound generation=0 epoch=7 leader=2/DIRECTORY ... end=7:120 ...
//   sha256=DIGEST
//
// A point of a log is EPOCH:OFFSET. The last line holds the digest of all lines before it, so that
// a file that was cut short or edited is refused.
//
// Thread: pure functions.

#pragma once

#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "base/recovery/recovery_plan.h"

namespace quorum {

std::string EncodeInspection(const Inspection& inspection);
std::string EncodeRecoveryPlan(const RecoveryPlan& plan);

// The decoders accept any bytes. INVALID_ARGUMENT says what is wrong with them.
absl::StatusOr<Inspection> DecodeInspection(absl::string_view text);
absl::StatusOr<RecoveryPlan> DecodeRecoveryPlan(absl::string_view text);

}  // namespace quorum
