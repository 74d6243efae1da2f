// Parses the text files of an offline recovery from a lost majority: inspections, which list a
// stopped node's replicas, and recovery plans (base/recovery/recovery_files.h). Operators
// copy them through terminals, editors and chats. So the file's checksum ignores line endings, a
// byte order mark, blank lines, and leading and trailing whitespace.
//
// Reading stops at the first unexpected line, so a wrong file costs little. UNAVAILABLE has the
// reason why the source cannot be read. Other errors say what is wrong with the text. No error
// names the file.
//
// Thread: any.

#pragma once

#include <cstddef>

#include "absl/status/statusor.h"
#include "base/recovery/recovery_plan.h"
#include "base/text/byte_source.h"

namespace quorum {

// The first line of a plan lists all partitions without a surviving replica.
inline constexpr size_t kRecoveryLineBytesMax = size_t{8} << 20;
// Enough for 300,000 replicas of one node.
inline constexpr size_t kRecoveryFileBytesMax = size_t{128} << 20;

absl::StatusOr<Inspection> ReadInspection(text::ByteSource& source);
absl::StatusOr<RecoveryPlan> ReadRecoveryPlan(text::ByteSource& source);

}  // namespace quorum
