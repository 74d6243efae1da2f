// Arguments: the meaning of single words of a command line.
//
// Thread: pure functions.

#pragma once

#include <CLI/CLI.hpp>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "client/quorumctl/cli/command_line.h"

namespace quorum::client::quorumctl {

// Reads TOPIC or TOPIC:PARTITION.
std::optional<Target> ParseTarget(const std::string& text);

// Reads earliest, latest or an offset.
std::optional<TailStart> ParseStart(const std::string& text);

// Reads a time or an age (text::ParseTime) as milliseconds since 1970 UTC. Reads the clock.
std::optional<int64_t> ParseSince(const std::string& text);

// Reads NAME=VALUE. The value may be empty.
std::optional<std::pair<std::string, std::string>> ParseSetting(const std::string& text);

// The separator that a user means. "\\t" is a tab, because a tab is hard to type in a shell.
std::string SeparatorOf(const std::string& text);

// Reads a list of different node ids, such as "1,2,4".
std::optional<std::vector<NodeId>> ParseNodes(const std::string& list);

// Reads a list of directory ids.
std::optional<std::vector<DirectoryId>> ParseDirectories(const std::string& list);

// Checks for a time that ParseSince reads.
CLI::Validator ChecksTime();

// Makes a validator from a parser that returns an optional.
template <typename Parse>
CLI::Validator Checks(Parse parse, const std::string& form) {
  return CLI::Validator(
      [parse, form](std::string& text) {
        return parse(text).has_value() ? std::string()
                                       : absl::StrCat("\"", text, "\" is not ", form);
      },
      "");
}

// Checks for a whole number in digits, without a leading zero. CLI11 alone is not enough: it reads
// "010" as eight, and replaces a number that is too large by the largest one that fits.
template <typename T>
CLI::Validator InRange(T min, T max) {
  const std::string range = absl::StrCat("[", min, " - ", max, "]");
  return CLI::Validator(
      [min, max, range](std::string& text) {
        T number = 0;
        const bool digits = text.find_first_not_of("0123456789") == std::string::npos &&
                            (text.size() == 1 || text.front() != '0');
        const bool good = !text.empty() && digits && absl::SimpleAtoi(text, &number) &&
                          min <= number && number <= max;
        return good ? std::string()
                    : absl::StrCat("\"", text, "\" is not a whole number in ", range);
      },
      "INT in " + range);
}

}  // namespace quorum::client::quorumctl
