// ParseJsonRecord: reads one line of `append --input=json`.
//
// The parser is streaming (SAX) and stops at the first error. It builds no tree, so time and memory
// are linear in the length of the line.
//
// Thread: pure functions.

#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "base/time.h"
#include "quorum/v1/record.pb.h"

namespace quorum::client::quorumctl {

inline constexpr int kJsonDepthMax = 64;
inline constexpr int kJsonHeadersMax = 1'000'000;

struct JsonRecord {
  v1::Record record;
  // True if the line is not a record, but the notice with which `tail` reports that records were
  // removed or replaced by a snapshot (TailReset).
  bool reset = false;
  // The partition that `tail` has read the line from.
  std::optional<uint64_t> partition;
  // The TTL of a key that `list` has printed.
  std::optional<Duration> ttl;
  // A warning if the line is valid but probably a mistake; empty otherwise.
  std::string warning;
};

// An error's message says what is wrong with the line.
absl::StatusOr<JsonRecord> ParseJsonRecord(absl::string_view line);

}  // namespace quorum::client::quorumctl
