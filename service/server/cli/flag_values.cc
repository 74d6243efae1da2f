#include "service/server/cli/flag_values.h"

#include <gflags/gflags.h>

#include <algorithm>
#include <cstdint>

#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "service/base/net/address.h"
#include "service/base/text/quantities.h"
#include "service/base/text/shown.h"
#include "service/server/process/exit.h"

namespace quorum::server {
namespace {

// Finds our own flags and those of the log library. The flags of gflags itself, such as --fromenv
// and --helpfull, count as unknown: they would do nothing, because gflags does not do the parsing.
std::optional<gflags::CommandLineFlagInfo> FindFlag(const std::string& name) {
  gflags::CommandLineFlagInfo info;
  if (!gflags::GetCommandLineFlagInfo(name.c_str(), &info) || info.name != name ||
      absl::StrContains(info.filename, "gflags")) {
    return std::nullopt;
  }
  return info;
}

bool IsBoolFlag(const std::string& name) {
  const std::optional<gflags::CommandLineFlagInfo> flag = FindFlag(name);
  return flag.has_value() && flag->type == "bool";
}

// Fills in the value of --noname, and of a bare --name, if the flag is a bool.
void CompleteBool(Setting* setting) {
  if (setting->value.has_value()) return;
  if (IsBoolFlag(setting->name)) {
    setting->value = "true";
  } else if (absl::StartsWith(setting->name, "no") && IsBoolFlag(setting->name.substr(2))) {
    setting->name = setting->name.substr(2);
    setting->value = "false";
  }
}

bool TakesDuration(const std::string& name) { return absl::EndsWith(name, "_ms"); }

bool TakesSize(const std::string& name) {
  const std::string words = absl::StrCat("_", name, "_");
  return absl::StrContains(words, "_bytes_") || absl::StrContains(words, "_memory_") ||
         absl::StrContains(words, "_rate_");
}

bool TakesAddressList(const std::string& name) {
  return name == "bootstrap" || name == "found_with" || name == "also_ask";
}

absl::StatusOr<int64_t> NumberOf(const std::string& name, absl::string_view value) {
  if (TakesDuration(name)) return text::ParseMilliseconds(value);
  if (absl::EndsWith(name, "_rate")) absl::ConsumeSuffix(&value, "/s");
  return text::ParseSize(value);
}

// gflags would end the value at a NUL.
bool TrySet(const std::string& name, const std::string& value) {
  return value.find('\0') == std::string::npos &&
         !gflags::SetCommandLineOption(name.c_str(), value.c_str()).empty();
}

}  // namespace

std::string DashedName(const std::string& name) {
  std::string shown = text::Shown(name);
  std::replace(shown.begin(), shown.end(), '_', '-');
  return absl::StrCat("--", shown);
}

bool FlagNeedsValue(const std::string& name) {
  return FindFlag(name).has_value() && !IsBoolFlag(name);
}

std::optional<FatalError> SetFlag(Setting setting) {
  CompleteBool(&setting);
  const std::string& name = setting.name;
  const std::optional<gflags::CommandLineFlagInfo> flag = FindFlag(name);
  if (!flag.has_value()) {
    return ConfigError(
        kUsage, absl::StrCat("There is no flag ", DashedName(name), "; see quorumd --help."));
  }
  if (!setting.value.has_value()) {
    return ConfigError(kUsage, absl::StrCat(DashedName(name), " needs a value."));
  }
  const std::string& value = *setting.value;
  // gflags comes first, because it also takes hexadecimal numbers.
  if (TrySet(name, value)) return std::nullopt;
  std::string why = flag->description;
  if (flag->type == "int64" && (TakesDuration(name) || TakesSize(name))) {
    const absl::StatusOr<int64_t> number = NumberOf(name, value);
    if (!number.ok()) {
      return ConfigError(kBadFlag,
                         absl::StrCat(DashedName(name), ": ", number.status().message(), "."));
    }
    if (TrySet(name, absl::StrCat(*number))) return std::nullopt;
    why = absl::StrCat(*number, TakesSize(name) ? " bytes" : " ms", " is out of range. ", why);
  } else if (absl::EndsWith(name, "_address") || TakesAddressList(name)) {
    why = absl::StrCat(AddressAdvice(value, TakesAddressList(name)), ". ", why);
  }
  return ConfigError(kBadFlag, absl::StrCat(DashedName(name), " does not take \"",
                                            text::Shown(value), "\": ", why));
}

std::string UnitHelp(const std::string& name) {
  if (TakesDuration(name)) return " Takes units, as in 500ms, 2s or 1d.";
  return TakesSize(name) ? " Takes units, as in 64MiB or 1GB." : "";
}

}  // namespace quorum::server
