#include "client/quorumctl/cli/arguments.h"

#include <algorithm>
#include <limits>

#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "base/text/quantities.h"
#include "base/text/shown.h"
#include "client/partition_name.h"

namespace quorum::client::quorumctl {

std::string Target::ToString() const {
  return partition.has_value() ? absl::StrCat(topic, ":", *partition) : topic;
}

std::optional<Target> ParseTarget(const std::string& text) {
  if (text.empty()) return std::nullopt;
  if (text.find(':') == std::string::npos) return Target{text, std::nullopt};
  const std::optional<PartitionName> name = PartitionName::Parse(text);
  if (!name.has_value()) return std::nullopt;
  return Target{name->topic, name->index};
}

std::optional<std::string> ParseNonEmpty(const std::string& text) {
  if (text.empty()) return std::nullopt;
  return text;
}

std::optional<std::string> ParsePrintable(const std::string& text) {
  return text::IsPrintableUtf8(text) ? ParseNonEmpty(text) : std::nullopt;
}

std::optional<uint64_t> ParseNumber(const std::string& text, uint64_t min, uint64_t max) {
  uint64_t number = 0;
  if (!absl::SimpleAtoi(text, &number) || absl::StrCat(number) != text) return std::nullopt;
  if (number < min || number > max) return std::nullopt;
  return number;
}

std::optional<Duration> ParseTimeout(const std::string& text) {
  const std::optional<Duration> time = ParseTimeoutOrZero(text);
  if (time == Duration(0)) return std::nullopt;
  return time;
}

std::optional<Duration> ParseTimeoutOrZero(const std::string& text) {
  double seconds = 0;
  const absl::Duration parsed = absl::SimpleAtod(text, &seconds)
                                    ? absl::Seconds(seconds)
                                    : text::ParseDuration(text).value_or(absl::InfiniteDuration());
  if (parsed == absl::ZeroDuration()) return Duration(0);
  if (parsed < absl::Milliseconds(1) || parsed > absl::Hours(24)) return std::nullopt;
  return absl::ToChronoNanoseconds(parsed);
}

std::optional<std::vector<NodeId>> ParseNodes(const std::string& list) {
  const absl::StatusOr<std::vector<std::string>> items = text::SplitList(list);
  if (!items.ok() || items->empty()) return std::nullopt;
  // The gap in "1,,3" is probably an unset variable of a script, and would drop a voter.
  const auto commas = static_cast<size_t>(std::count(list.begin(), list.end(), ','));
  const bool last_comma = absl::EndsWith(absl::StripAsciiWhitespace(list), ",");
  if (items->size() != commas + (last_comma ? 0 : 1)) return std::nullopt;
  std::vector<NodeId> nodes;
  for (const std::string& item : *items) {
    const std::optional<uint64_t> id = ParseNumber(item, 1, std::numeric_limits<int32_t>::max());
    if (!id.has_value()) return std::nullopt;
    const NodeId node(static_cast<int32_t>(*id));
    if (std::count(nodes.begin(), nodes.end(), node) > 0) return std::nullopt;
    nodes.push_back(node);
  }
  return nodes;
}

std::string Utf8Fault(const std::string& name) {
  if (text::IsUtf8(name)) return "";
  return absl::StrCat("a name must be UTF-8, and \"", text::Shown(name), "\" is not");
}

}  // namespace quorum::client::quorumctl
