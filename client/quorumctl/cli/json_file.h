// Reads a JSON file that a person may have edited, on any system.
//
// Thread: pure functions.

#pragma once

#include <cstddef>
#include <cstdint>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "base/text/byte_source.h"

namespace quorum::client::quorumctl {

// Not ordered_json, which needs quadratic time for an object with many members.
using FileJson = nlohmann::json;

// Accepts any bytes. The message of an error names the line or the duplicate key, but not the file.
// `bytes_max` is a multiple of 1 MiB.
absl::StatusOr<FileJson> ReadJsonFile(text::ByteSource& source, size_t bytes_max);

// The value as a flag would spell it. 100, 100.0, 1e2 and "100" are the same, because Helm writes
// exponents, and protobuf writes 64-bit numbers as strings.
std::string PlainText(const FileJson& value);

// A whole number in [1, max], in any of those spellings or with a unit, such as "1MiB".
std::optional<uint64_t> PositiveNumber(const FileJson& value, uint64_t max);

}  // namespace quorum::client::quorumctl
