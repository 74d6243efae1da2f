// ParseJsonRecord: reads one line of `append --input=json`.
//
// The record is filled while the line is parsed, and the first fault ends the parse. So no tree is
// built, and time and memory are linear in the length of the line.
//
// Thread: pure functions.

#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "quorum/v1/record.pb.h"

namespace quorum::client::quorumctl {

inline constexpr int kJsonDepthMax = 64;
inline constexpr int kJsonHeadersMax = 1'000'000;

struct JsonRecord {
  v1::Record record;
  // True if the line is no record, but a reset that `tail` has printed.
  bool reset = false;
  // The partition that `tail` has read the line from.
  std::optional<uint64_t> partition;
  // Why the line is probably a mistake, although it is valid; empty otherwise.
  std::string doubt;
};

// The message of an error is the fault of the line.
absl::StatusOr<JsonRecord> ParseJsonRecord(absl::string_view line);

}  // namespace quorum::client::quorumctl
