// Durations, sizes, times and lists as people type them.
//
// Whitespace around a value and before a unit is ignored, and so is the case of a unit. Each error
// is INVALID_ARGUMENT. Its message quotes the text safely and names the accepted forms, so the
// caller adds only the name of the option. The caller also checks the range.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"

namespace quorum::text {

// "500ms", "1.5s", "1h30m", "7d", "1w 2d", "10 minutes". Each number needs a unit, except a lone 0.
// "1M" is refused, because it may mean a month. The result is not negative, and its milliseconds
// fit an int64_t.
absl::StatusOr<absl::Duration> ParseDuration(absl::string_view text);

// A duration of whole milliseconds, or a bare whole number. Only the latter can be negative.
absl::StatusOr<int64_t> ParseMilliseconds(absl::string_view text);

// Bytes. KiB to PiB and Ki to Pi are powers of 1024; KB to PB and K to P are powers of 1000, as in
// Kubernetes. "1.1KiB" is rounded down. "1m" is refused, because it may mean minutes or milli.
// Only a bare whole number can be negative.
absl::StatusOr<int64_t> ParseSize(absl::string_view text);

// Returns milliseconds since 1970, never below 0. The forms are:
//   * a date with an optional time and zone: "2026-01-31", "2026-01-31 12:00",
//     "2026-01-31T12:00:00.5+01:00". Without a zone it is UTC.
//   * milliseconds since 1970 (12 or 13 digits, or 0), or seconds since 1970 (10 digits, or any
//     number after "@"). Other bare numbers are refused, because their unit would be a guess.
//   * an age above zero, such as "90m" or "2 days ago", or "now".
absl::StatusOr<int64_t> ParseTime(absl::string_view text, absl::Time now);
// Writes milliseconds since 1970 as "2026-01-31T12:00:00.500Z", which ParseTime reads back exactly.
std::string FormatTime(int64_t time_ms);

// Splits at commas, and trims the items and drops empty ones, so the result may be empty.
// Whitespace inside an item is refused as a missing comma.
absl::StatusOr<std::vector<std::string>> SplitList(absl::string_view text);

}  // namespace quorum::text
