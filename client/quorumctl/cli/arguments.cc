#include "client/quorumctl/cli/arguments.h"

#include <algorithm>
#include <limits>

#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_replace.h"
#include "absl/time/time.h"
#include "service/base/system_clock.h"
#include "service/base/text/quantities.h"

namespace quorum::client::quorumctl {
namespace {

absl::StatusOr<int64_t> TimeOrAge(const std::string& word) {
  return text::ParseTime(word, absl::FromUnixMillis(SystemClock().WallTimeMs()));
}

}  // namespace

std::optional<Target> ParseTarget(const std::string& text) {
  if (text.find(':') == std::string::npos) {
    if (text.empty()) return std::nullopt;
    return Target{text, std::nullopt};
  }
  const std::optional<PartitionName> name = PartitionName::Parse(text);
  if (!name.has_value()) return std::nullopt;
  return Target{name->topic, name->index};
}

std::optional<TailStart> ParseStart(const std::string& text) {
  if (absl::EqualsIgnoreCase(text, "earliest")) return TailFromEarliest{};
  if (absl::EqualsIgnoreCase(text, "latest")) return TailFromLatest{};
  int64_t offset = 0;
  if (!absl::SimpleAtoi(text, &offset) || offset < 0 || Offset(offset) >= kOffsetLimit) {
    return std::nullopt;
  }
  return Offset(offset);
}

std::string SeparatorOf(const std::string& text) {
  return absl::StrReplaceAll(text, {{"\\t", "\t"}});
}

std::optional<std::vector<NodeId>> ParseNodes(const std::string& list) {
  const absl::StatusOr<std::vector<std::string>> items = text::SplitList(list);
  if (!items.ok() || items->empty()) return std::nullopt;
  // The gap of "1,,3" is probably an empty variable of a script, and would cost a voter.
  const auto commas = static_cast<size_t>(std::count(list.begin(), list.end(), ','));
  const bool last_comma = absl::EndsWith(absl::StripAsciiWhitespace(list), ",");
  if (items->size() != commas + (last_comma ? 0 : 1)) return std::nullopt;
  const CLI::Validator fault_of = InRange(1, std::numeric_limits<int32_t>::max());
  std::vector<NodeId> nodes;
  for (const std::string& item : *items) {
    int32_t id = 0;
    if (!fault_of(item).empty() || !absl::SimpleAtoi(item, &id)) return std::nullopt;
    if (std::count(nodes.begin(), nodes.end(), NodeId(id)) > 0) return std::nullopt;
    nodes.emplace_back(id);
  }
  return nodes;
}

std::optional<std::vector<DirectoryId>> ParseDirectories(const std::string& list) {
  const absl::StatusOr<std::vector<std::string>> items = text::SplitList(list);
  if (!items.ok() || items->empty()) return std::nullopt;
  std::vector<DirectoryId> directories;
  for (const std::string& item : *items) {
    const std::optional<DirectoryId> directory = DirectoryId::Parse(item);
    if (!directory.has_value()) return std::nullopt;
    directories.push_back(*directory);
  }
  return directories;
}

std::optional<Duration> ParseTimeout(const std::string& text) {
  double seconds = 0;
  const absl::Duration parsed = absl::SimpleAtod(text, &seconds)
                                    ? absl::Seconds(seconds)
                                    : text::ParseDuration(text).value_or(absl::ZeroDuration());
  if (parsed < absl::Milliseconds(1) || parsed > absl::Hours(24)) return std::nullopt;
  return absl::ToChronoNanoseconds(parsed);
}

std::optional<int64_t> ParseSince(const std::string& text) {
  const absl::StatusOr<int64_t> time = TimeOrAge(text);
  if (!time.ok()) return std::nullopt;
  return *time;
}

CLI::Validator ChecksTime() {
  return {[](std::string& word) { return std::string(TimeOrAge(word).status().message()); }, ""};
}

std::optional<std::pair<std::string, std::string>> ParseSetting(const std::string& text) {
  const size_t equals = text.find('=');
  if (equals == 0 || equals == std::string::npos) return std::nullopt;
  return std::make_pair(text.substr(0, equals), text.substr(equals + 1));
}

}  // namespace quorum::client::quorumctl
