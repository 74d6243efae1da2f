#include "service/server/cli/command_line.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "base/text/byte_source.h"
#include "base/text/shown.h"
#include "service/server/cli/flag_file.h"
#include "service/server/cli/flag_values.h"
#include "service/server/cli/formatted_directory.h"
#include "service/server/process/exit.h"

namespace quorum::server {
namespace {

struct PlacedSetting : Setting {
  // The flag file; empty for the command line.
  std::string path;

  // The beginning of a message about the setting.
  std::string Place() const {
    return path.empty() ? "" : absl::StrCat(text::Shown(path), ", line ", line, ": ");
  }
};

using PlacedSettings = std::vector<PlacedSetting>;

std::optional<FatalError> AddFlagFile(const std::string& path, PlacedSettings* settings) {
  const auto source = text::DescriptorSource::Open(path);
  absl::StatusOr<std::vector<Setting>> file =
      source.ok() ? ParseFlagFile(**source) : source.status();
  if (!file.ok()) {
    return ConfigError(kUsage, absl::StrCat("The flag file ", text::Shown(path),
                                            " cannot be read: ", file.status().message()));
  }
  for (Setting& setting : *file) settings->push_back({std::move(setting), path});
  return std::nullopt;
}

// Adds the flag at `index`. The next argument is its value if it needs one and has none.
std::optional<FatalError> AddFlag(const std::vector<std::string>& arguments, size_t* index,
                                  const std::vector<Flag>& table, PlacedSettings* settings) {
  Setting setting = SplitSetting(arguments[*index]);
  const bool is_file = setting.name == "flagfile";
  if (!setting.value.has_value() && (is_file || FlagNeedsValue(setting.name, table))) {
    if (*index + 1 == arguments.size()) {
      return ConfigError(kUsage, absl::StrCat(DashedName(setting.name), " needs a value."));
    }
    setting.value = arguments[++*index];
  }
  if (is_file) return AddFlagFile(*setting.value, settings);
  settings->push_back({setting, ""});
  return std::nullopt;
}

std::optional<FatalError> SetFlags(const PlacedSettings& settings, Flags* flags) {
  const std::vector<Flag> table = AllFlags(flags);
  std::map<std::string, std::string> last_paths;
  for (const PlacedSetting& setting : settings) {
    // A value that overrides a flag file must not leave the file's issuers trusted.
    if (std::exchange(last_paths[setting.name], setting.path) != setting.path) {
      for (const Flag& flag : table) {
        if (flag.repeats && flag.name == setting.name) flag.set("");
      }
    }
    // The whole configuration stands in the files that the command line names.
    std::optional<FatalError> error =
        setting.name == "flagfile"
            ? ConfigError(kUsage,
                          "A flag file cannot name another one. Give --flagfile several times on "
                          "the command line.")
            : SetFlag(setting, table, &flags->given);
    if (!error.has_value()) continue;
    error->message.insert(0, setting.Place());
    return error;
  }
  return std::nullopt;
}

std::string LastValue(const PlacedSettings& settings, const std::string& name) {
  const auto last = std::find_if(settings.rbegin(), settings.rend(),
                                 [&name](const Setting& setting) { return setting.name == name; });
  return last == settings.rend() ? "" : last->value.value_or("");
}

// A doubtful value is refused before it gets onto a disk. A node that exists only warns of it.
FatalOr<std::vector<std::string>> JudgeDoubts(const PlacedSettings& settings) {
  std::vector<std::string> warnings;
  for (const PlacedSetting& setting : settings) {
    if (setting.doubt.empty()) continue;
    const std::string message =
        absl::StrCat(setting.Place(), "The value ", text::Shown(*setting.value), " of ",
                     DashedName(setting.name), " looks like a mistake: ", setting.doubt,
                     ". If you mean exactly this value, put it in single quotes.");
    if (warnings.empty() && !IsFormatted(LastValue(settings, "data_dir"))) {
      return ConfigError(kBadFlag, message);
    }
    warnings.push_back(message);
  }
  return warnings;
}

}  // namespace

FatalOr<CommandLine> ParseCommandLine(const std::vector<std::string>& arguments, Flags* flags) {
  CommandLine result;
  const std::vector<Flag> table = AllFlags(flags);
  PlacedSettings settings;
  for (size_t index = 0; index < arguments.size(); ++index) {
    const std::string& argument = arguments[index];
    result.help = argument == "--help" || argument == "-h" || argument == "help";
    result.version = argument == "--version";
    if (result.help || result.version) break;
    if (argument.size() > 1 && argument[0] == '-') {
      if (auto error = AddFlag(arguments, &index, table, &settings)) return *error;
    } else if (!std::exchange(result.verb_given, true)) {
      result.verb = absl::AsciiStrToLower(argument);
    } else {
      // The first argument of a verb is a keyword too.
      result.arguments.push_back(result.arguments.empty() ? absl::AsciiStrToLower(argument)
                                                          : argument);
    }
  }
  if (auto error = SetFlags(settings, flags)) return *error;
  ASSIGN_OR_RETURN(result.warnings, JudgeDoubts(settings));
  return result;
}

}  // namespace quorum::server
