// The text of a flag file (docs/reference.md, "Flag files"). People write it as they would write a
// command in a shell:
//
//   --cluster-id="demo"   # staging
//   --node-id 1 --rack=a
//   --bootstrap=one:7101, two:7101
//
// Unlike in a shell, a value may contain blanks without quotes, and nothing is expanded.
//
// Thread: a pure function of the bytes. It does not know which flags exist.

#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "base/text/byte_source.h"

namespace quorum::server {

// The limit of a line includes its continuations.
inline constexpr size_t kFlagLineBytesMax = size_t{64} << 10;
inline constexpr size_t kFlagFileBytesMax = size_t{1} << 20;
inline constexpr size_t kFlagFileSettingsMax = 10'000;

// A flag as it was written.
struct Setting {
  // Without the leading dashes, and with '_' for '-'.
  std::string name;
  std::optional<std::string> value;
  // The line of the flag file in which the flag begins; 0 on the command line.
  int64_t line = 0;
  // Empty, or the reason why the value is probably not the one that its writer meant.
  std::string doubt;
};

// Splits "--name=value", "-name=value" or "--name" at the first '='.
Setting SplitSetting(absl::string_view word);

// Accepts any bytes, and stops at the first line that is wrong. An error names that line, but not
// the file.
absl::StatusOr<std::vector<Setting>> ParseFlagFile(text::ByteSource& source);

}  // namespace quorum::server
