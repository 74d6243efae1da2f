#include "client/quorumctl/topics/topic_settings.h"

#include <cstdint>

#include "absl/algorithm/container.h"
#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/text/quantities.h"
#include "client/quorumctl/cli/disk_space.h"
#include "client/quorumctl/cli/messages.h"
#include "client/quorumctl/cli/suggestion.h"

namespace quorum::client::quorumctl {
namespace {

// The value as the API takes it. An empty value stands for the default, and -1 for no limit.
absl::StatusOr<std::string> PlainValue(const std::string& name, const std::string& value) {
  if (name == "cleanup.policy") return absl::AsciiStrToLower(value);
  const bool time = absl::EndsWith(name, ".ms");
  if (value.empty() || value == "-1" || (!time && !absl::EndsWith(name, ".bytes"))) return value;
  const absl::StatusOr<int64_t> number =
      time ? text::ParseMilliseconds(value) : text::ParseSize(value);
  if (!number.ok()) return number.status();
  return absl::StrCat(*number);
}

// The comma of "cleanup.policy=compact,delete" belongs to the value.
std::vector<std::string> SettingsIn(const std::string& option) {
  const absl::StatusOr<std::vector<std::string>> list = text::SplitList(option);
  const auto is_setting = [](const std::string& item) { return absl::StrContains(item, "="); };
  if (list.ok() && !list->empty() && absl::c_all_of(*list, is_setting)) return *list;
  return {option};
}

}  // namespace

Option& DeclareSettings(Options& options, TopicConfig* settings) {
  const auto take = [settings](const std::string& option) {
    if (!absl::StrContains(option, "=") || option.front() == '=') {
      return absl::StrCat("\"", option, "\" is not NAME=VALUE, such as cleanup.policy=compact");
    }
    for (const std::string& setting : SettingsIn(option)) {
      const size_t equals = setting.find('=');
      std::string name = absl::AsciiStrToLower(setting.substr(0, equals));
      std::string value = setting.substr(equals + 1);
      absl::StripAsciiWhitespace(&name);
      absl::StripAsciiWhitespace(&value);
      (*settings)[name] = SettingValue(name, value);
    }
    return std::string();
  };
  return options.Add("--config", "A setting NAME=VALUE; may be repeated", take).Repeated().Utf8();
}

std::string SettingValue(const std::string& name, const std::string& value) {
  return PlainValue(name, value).value_or(value);
}

std::string UnitAdvice(const TopicConfig& settings) {
  for (const auto& [name, value] : settings) {
    if (PlainValue(name, value).ok()) continue;
    return absl::StrCat("write a number, or ", absl::EndsWith(name, ".ms")
                                                   ? "a duration such as 90s, 12h, 7d or 2w"
                                                   : "a size such as 500MB, 64MiB or 1GiB");
  }
  return "";
}

ExitCode FailSettings(const std::string& action, const std::string& topic, const Error& error,
                      const TopicConfig& settings, const Session& session) {
  const ExitCode code = ExitCodeOf(CallKind::kChange, error);
  return session.Report(
      absl::StrCat(action, " topic ", topic), error, code, Suggest("topic describe", {topic}),
      error.reason == v1::ERROR_REASON_INVALID_REQUEST ? UnitAdvice(settings) : "");
}

void WarnOfOldSegments(const Topic& topic, const TopicConfig& settings, const Session& session) {
  const auto has = [&settings](const char* name) { return settings.count(name) > 0; };
  const auto policy = topic.config().find("cleanup.policy");
  const auto segment = topic.config().find("segment.bytes");
  int64_t segment_bytes = 0;
  if (!(has("cleanup.policy") || has("retention.ms") || has("retention.bytes")) ||
      policy == topic.config().end() || policy->second != "delete" ||
      segment == topic.config().end() || !absl::SimpleAtoi(segment->second, &segment_bytes)) {
    return;
  }
  PartitionName largest{topic.name(), 0};
  int64_t most = 0;
  for (const PartitionQuorum& quorum : SizedPartitions(topic.name(), session)) {
    const int64_t bytes = quorum.oldest_segment_bytes();
    // A long log keeps only some of its points, so all its segments grow.
    if (bytes / 2 <= segment_bytes || bytes <= quorum.log_bytes() / 8 || bytes <= most) continue;
    most = bytes;
    largest.index = quorum.partition();
  }
  if (most == 0) return;
  session.Warn(absl::StrCat("the oldest ", RoughSize(static_cast<double>(most)), " of ",
                            largest.ToString(),
                            " are one segment, because a release before 0.8.0 or a larger "
                            "segment.bytes has written them. "
                            "Retention deletes them only together, and dates them by the end of "
                            "that segment, which may be "
                            "the upgrade or this change. quorumctl topic trim frees them at once "
                            "if it covers all of them"));
}

}  // namespace quorum::client::quorumctl
