#include "client/quorumctl/cli/topic_settings.h"

#include <algorithm>
#include <cstdint>

#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "service/base/text/quantities.h"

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
  if (list.ok() && !list->empty() && std::all_of(list->begin(), list->end(), is_setting))
    return *list;
  return {option};
}

}  // namespace

std::map<std::string, std::string> SettingsFrom(const std::vector<std::string>& options) {
  std::map<std::string, std::string> settings;
  for (const std::string& option : options) {
    for (const std::string& setting : SettingsIn(option)) {
      const size_t equals = setting.find('=');
      std::string name = absl::AsciiStrToLower(setting.substr(0, equals));
      std::string value = setting.substr(equals + 1);
      absl::StripAsciiWhitespace(&name);
      absl::StripAsciiWhitespace(&value);
      settings[name] = SettingValue(name, value);
    }
  }
  return settings;
}

std::string SettingValue(const std::string& name, const std::string& value) {
  return PlainValue(name, value).value_or(value);
}

std::string UnitAdvice(const std::map<std::string, std::string>& settings) {
  for (const auto& [name, value] : settings) {
    if (PlainValue(name, value).ok()) continue;
    return absl::StrCat("write a number, or ", absl::EndsWith(name, ".ms")
                                                   ? "a duration such as 90s, 12h, 7d or 2w"
                                                   : "a size such as 500MB, 64MiB or 1GiB");
  }
  return "";
}

}  // namespace quorum::client::quorumctl
