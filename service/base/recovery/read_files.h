// Reads inspections and plans (service/base/cluster/recovery_files.h) after they have passed
// through terminals, editors and chats. Line ends, a byte order mark, blank lines and blanks at the
// ends of a line do not count for the digest.
//
// Reading stops at the first line that has no place in the file, so a wrong file costs little.
// UNAVAILABLE has the reason why the source cannot be read. Other errors say what is wrong with the
// text. No error names the file.
//
// Thread: any.

#pragma once

#include <cstddef>

#include "absl/status/statusor.h"
#include "service/base/recovery_plan.h"
#include "service/base/text/byte_source.h"

namespace quorum {

// The first line of a plan lists all partitions without a survivor.
inline constexpr size_t kRecoveryLineBytesMax = size_t{8} << 20;
// Enough for 300,000 replicas of one node.
inline constexpr size_t kRecoveryFileBytesMax = size_t{128} << 20;

absl::StatusOr<Inspection> ReadInspection(text::ByteSource& source);
absl::StatusOr<RecoveryPlan> ReadRecoveryPlan(text::ByteSource& source);

}  // namespace quorum
