// Parsers for single values of a command line that several verbs share.
//
// Thread: pure functions.

#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/time.h"

namespace quorum::client::quorumctl {

// The highest offset that an option may name.
inline constexpr uint64_t kOffsetMax = kOffsetLimit.value() - 1;

// A topic, or one partition of it.
struct Target {
  std::string topic;
  std::optional<uint32_t> partition;

  std::string ToString() const;
};

// Reads TOPIC or TOPIC:PARTITION.
std::optional<Target> ParseTarget(const std::string& text);

std::optional<std::string> ParseNonEmpty(const std::string& text);
std::optional<std::string> ParsePrintable(const std::string& text);

// Reads decimal digits without a leading zero, which other tools would read as octal.
std::optional<uint64_t> ParseNumber(const std::string& text, uint64_t min, uint64_t max);

// Reads "30s", "500ms", "1m30s", or a plain number of seconds, from 1 ms to 24 h.
std::optional<Duration> ParseTimeout(const std::string& text);
std::optional<Duration> ParseTimeoutOrZero(const std::string& text);

// Reads a list of distinct node ids, such as "1,2,4".
std::optional<std::vector<NodeId>> ParseNodes(const std::string& list);

// The usage error for a name that is not UTF-8, or "".
std::string Utf8Fault(const std::string& name);

}  // namespace quorum::client::quorumctl
