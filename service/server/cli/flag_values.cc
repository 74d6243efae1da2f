#include "service/server/cli/flag_values.h"

#include <gflags/gflags.h>

#include <algorithm>
#include <cstdint>

#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "base/net/address.h"
#include "base/text/paths.h"
#include "base/text/quantities.h"
#include "base/text/shown.h"
#include "service/server/process/exit.h"

namespace quorum::server {
namespace {

constexpr size_t kHelpColumns = 100;
constexpr char kHelpIndent[] = "      ";

// Finds our own flags and those of the log library. The flags of gflags itself, such as --fromenv
// and --helpfull, count as unknown: they would do nothing, because gflags does not do the parsing.
std::optional<Flag> FindFlag(const std::string& name, const std::vector<Flag>& table) {
  for (const Flag& flag : table) {
    if (flag.name == name) return flag;
  }
  gflags::CommandLineFlagInfo info;
  if (!gflags::GetCommandLineFlagInfo(name.c_str(), &info) || info.name != name ||
      absl::StrContains(info.filename, "gflags")) {
    return std::nullopt;
  }
  const auto set = [name](const std::string& text) -> std::optional<std::string> {
    if (gflags::SetCommandLineOption(name.c_str(), text.c_str()).empty()) return std::nullopt;
    return text;
  };
  return Flag{name, info.type, info.description, info.default_value, set};
}

bool IsBoolFlag(const std::string& name, const std::vector<Flag>& table) {
  const std::optional<Flag> flag = FindFlag(name, table);
  return flag.has_value() && flag->type == "bool";
}

// Fills in the value of --noname, and of a bare --name, if the flag is a bool.
void CompleteBool(const std::vector<Flag>& table, Setting* setting) {
  if (setting->value.has_value()) return;
  if (IsBoolFlag(setting->name, table)) {
    setting->value = "true";
  } else if (absl::StartsWith(setting->name, "no") && IsBoolFlag(setting->name.substr(2), table)) {
    setting->name = setting->name.substr(2);
    setting->value = "false";
  }
}

// Decimal, or hexadecimal after 0x.
template <typename Number>
bool ParseInteger(const std::string& text, Number* number) {
  // Abseil would skip these blanks.
  if (absl::StripTrailingAsciiWhitespace(text) != text) return false;
  return absl::StartsWithIgnoreCase(text, "0x") ? absl::SimpleHexAtoi(text, number)
                                                : absl::SimpleAtoi(text, number);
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

}  // namespace

Flag BoolFlag(const char* name, bool* field, const char* help) {
  const auto set = [field](const std::string& text) -> std::optional<std::string> {
    if (!absl::SimpleAtob(text, field)) return std::nullopt;
    return *field ? "true" : "false";
  };
  return {name, "bool", help, *field ? "true" : "false", set};
}

Flag UnsignedFlag(const char* name, uint64_t* field, const char* help) {
  const auto set = [field](const std::string& text) -> std::optional<std::string> {
    uint64_t number = 0;
    if (!ParseInteger(text, &number)) return std::nullopt;
    *field = number;
    return absl::StrCat(number);
  };
  return {name, "uint64", help, absl::StrCat(*field), set};
}

Flag TextFlag(const char* name, std::string* field, const char* help) {
  return TextFlag(name, field, nullptr, help);
}

Flag TextFlag(const char* name, std::string* field, bool (*accepts)(const std::string&),
              const char* help) {
  const auto set = [field, accepts](const std::string& text) -> std::optional<std::string> {
    if (accepts != nullptr && !accepts(text)) return std::nullopt;
    return *field = text;
  };
  return {name, "string", help, *field, set};
}

Flag RepeatedFlag(const char* name, std::set<std::string>* field, const char* help) {
  const auto set = [field](const std::string& text) -> std::optional<std::string> {
    if (text.empty()) {
      field->clear();
    } else {
      field->insert(text);
    }
    return absl::StrJoin(*field, " ");
  };
  return {.name = name, .type = "string", .help = help, .set = set, .repeats = true};
}

Flag RangeFlag(const char* name, int64_t initial, std::function<void(int64_t)> store, int64_t low,
               int64_t high, const char* help) {
  const auto set = [store = std::move(store), low,
                    high](const std::string& text) -> std::optional<std::string> {
    int64_t number = 0;
    if (!ParseInteger(text, &number) || number < low || number > high) return std::nullopt;
    store(number);
    return absl::StrCat(number);
  };
  return {name, "int64", absl::StrCat(help, " Range [", low, ", ", high, "]."),
          absl::StrCat(initial), set};
}

std::string DashedName(const std::string& name) {
  return "--" + absl::StrReplaceAll(text::Shown(name), {{"_", "-"}});
}

bool FlagNeedsValue(const std::string& name, const std::vector<Flag>& table) {
  return FindFlag(name, table).has_value() && !IsBoolFlag(name, table);
}

std::optional<FatalError> SetFlag(Setting setting, const std::vector<Flag>& table,
                                  GivenFlags* given) {
  CompleteBool(table, &setting);
  const std::string& name = setting.name;
  const std::optional<Flag> flag = FindFlag(name, table);
  if (!flag.has_value()) {
    return ConfigError(
        kUsage, absl::StrCat("There is no flag ", DashedName(name), "; see quorumd --help."));
  }
  if (!setting.value.has_value()) {
    return ConfigError(kUsage, absl::StrCat(DashedName(name), " needs a value."));
  }
  const std::string& value = *setting.value;
  if (absl::EndsWith(name, "_dir") || absl::EndsWith(name, "_file")) {
    const std::string fault = text::FindPathFault(value);
    if (!fault.empty()) return ConfigError(kBadFlag, DashedName(name) + ": " + fault + ".");
  }
  const auto try_set = [&](const std::string& text) {
    // The system and gflags would end the value at a NUL.
    const auto normal = absl::StrContains(text, '\0') ? std::nullopt : flag->set(text);
    if (normal.has_value()) (*given)[name] = *normal;
    return normal.has_value();
  };
  // A bare number comes first, because it may be hexadecimal.
  if (try_set(value)) return std::nullopt;
  std::string why = flag->help;
  if (flag->type == "int64" && (TakesDuration(name) || TakesSize(name))) {
    const absl::StatusOr<int64_t> number = NumberOf(name, value);
    if (!number.ok()) {
      return ConfigError(kBadFlag,
                         absl::StrCat(DashedName(name), ": ", number.status().message(), "."));
    }
    if (try_set(absl::StrCat(*number))) return std::nullopt;
    why = absl::StrCat(*number, TakesSize(name) ? " bytes" : " ms", " is out of range. ", why);
  } else if (absl::EndsWith(name, "_address") || TakesAddressList(name)) {
    why = absl::StrCat(AddressAdvice(value, TakesAddressList(name)), ". ", why);
  }
  return ConfigError(kBadFlag, absl::StrCat(DashedName(name), " does not take \"",
                                            text::Shown(value), "\": ", why));
}

std::string HelpOf(const Flag& flag) {
  const char* units = TakesSize(flag.name) ? " Takes units, as in 64MiB or 1GB." : "";
  if (TakesDuration(flag.name)) units = " Takes units, as in 500ms, 2s or 1d.";
  // Scripts find the range in the first line below the name.
  const size_t text = flag.help.find("] ") + 1;
  const size_t range = std::min(flag.help.rfind(" Range ["), flag.help.size());
  std::string help = absl::StrCat("  ", DashedName(flag.name), " (", flag.type, ", default ",
                                  flag.initial.empty() ? "\"\"" : flag.initial, ")\n");
  std::string line = absl::StrCat(kHelpIndent, flag.help.substr(0, text), flag.help.substr(range));
  const std::string words = absl::StrCat(flag.help.substr(text, range - text), units);
  for (const absl::string_view word : absl::StrSplit(words, ' ', absl::SkipEmpty())) {
    if (line.size() + 1 + word.size() > kHelpColumns) {
      absl::StrAppend(&help, line, "\n");
      line = absl::StrCat(kHelpIndent, word);
    } else {
      absl::StrAppend(&line, " ", word);
    }
  }
  return absl::StrCat(help, line, "\n");
}

void LogToStandardError() {
  gflags::SetCommandLineOptionWithMode("logtostderr", "true", gflags::SET_FLAGS_DEFAULT);
}

}  // namespace quorum::server
