#include "client/quorumctl/arguments.h"

#include <algorithm>

#include "absl/strings/str_replace.h"
#include "absl/time/time.h"
#include "service/base/system_clock.h"

namespace quorum::client::quorumctl {
namespace {

// The mark after a word that CLI11 would misread.
constexpr char kGuard = '\x1f';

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
  if (text == "earliest") return TailFromEarliest{};
  if (text == "latest") return TailFromLatest{};
  int64_t offset = 0;
  if (!absl::SimpleAtoi(text, &offset) || offset < 0 || Offset(offset) >= kOffsetLimit) {
    return std::nullopt;
  }
  return Offset(offset);
}

std::string SeparatorOf(const std::string& text) {
  return absl::StrReplaceAll(text, {{"\\t", "\t"}});
}

std::vector<std::string> Guarded(const std::vector<std::string>& words) {
  std::vector<std::string> kept;
  bool options = true;
  for (const std::string& word : words) {
    if (word == "--") options = false;
    const bool empty_value = options && word.size() > 3 && word.compare(0, 2, "--") == 0 &&
                             word.find('=') == word.size() - 1;
    if (empty_value) {
      kept.push_back(word.substr(0, word.size() - 1));
      kept.emplace_back();
    } else if (word == "++" || (!word.empty() && word.back() == ']')) {
      kept.push_back(word + kGuard);
    } else {
      kept.push_back(word);
    }
  }
  return kept;
}

void Unguard(std::string* text) {
  if (!text->empty() && text->back() == kGuard) text->pop_back();
}

std::optional<Duration> ParseTimeout(const std::string& text) {
  absl::Duration parsed;
  double seconds = 0;
  if (absl::SimpleAtod(text, &seconds)) {
    parsed = absl::Seconds(seconds);
  } else if (!absl::ParseDuration(text, &parsed)) {
    return std::nullopt;
  }
  if (parsed < absl::Milliseconds(1) || parsed > absl::Hours(24)) return std::nullopt;
  return absl::ToChronoNanoseconds(parsed);
}

std::optional<int64_t> ParseSince(const std::string& text) {
  absl::Duration age;
  if (absl::ParseDuration(text, &age)) {
    if (age <= absl::ZeroDuration()) return std::nullopt;
    return std::max<int64_t>(0, SystemClock().WallTimeMs() - absl::ToInt64Milliseconds(age));
  }
  absl::Time time;
  std::string why;
  if (!absl::ParseTime(absl::RFC3339_full, text, &time, &why) || time < absl::UnixEpoch()) {
    return std::nullopt;
  }
  return absl::ToUnixMillis(time);
}

std::optional<std::pair<std::string, std::string>> ParseSetting(const std::string& text) {
  const size_t equals = text.find('=');
  if (equals == 0 || equals == std::string::npos) return std::nullopt;
  return std::make_pair(text.substr(0, equals), text.substr(equals + 1));
}

}  // namespace quorum::client::quorumctl
