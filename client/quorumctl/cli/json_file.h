// Reads a JSON file that a person may have edited, on any system.
//
// Thread: pure functions.

#pragma once

#include <cstddef>
#include <nlohmann/json.hpp>

#include "absl/status/statusor.h"
#include "service/base/text/byte_source.h"

namespace quorum::client::quorumctl {

// Not ordered_json, which needs quadratic time for an object with many members.
using FileJson = nlohmann::json;

// Accepts any bytes. The message of an error names the line or the repeated member, but not the
// file. `bytes_max` is a multiple of 1 MiB.
absl::StatusOr<FileJson> ReadJsonFile(text::ByteSource& source, size_t bytes_max);

}  // namespace quorum::client::quorumctl
