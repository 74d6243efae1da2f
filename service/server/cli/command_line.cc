#include "service/server/cli/command_line.h"

#include <gflags/gflags.h>

#include <algorithm>
#include <cstddef>
#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "service/base/text/byte_source.h"
#include "service/base/text/shown.h"
#include "service/server/cli/flag_file.h"
#include "service/server/cli/flag_values.h"
#include "service/server/cli/formatted_cluster.h"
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

// All settings in their order, for each of the two ways to read flag files (flag_file.h).
struct Readings {
  PlacedSettings settings;
  PlacedSettings verbatim;
};

std::optional<FatalError> AddFlagFile(const std::string& path, Readings* readings) {
  const auto source = text::DescriptorSource::Open(path);
  absl::StatusOr<FlagFile> file = source.ok() ? ParseFlagFile(**source) : source.status();
  if (!file.ok()) {
    return ConfigError(kUsage, absl::StrCat("The flag file ", text::Shown(path),
                                            " cannot be read: ", file.status().message()));
  }
  for (Setting& setting : file->settings) readings->settings.push_back({std::move(setting), path});
  for (Setting& setting : file->verbatim) readings->verbatim.push_back({std::move(setting), path});
  return std::nullopt;
}

// Adds the flag at `index`. The next argument is its value if it needs one and has none.
std::optional<FatalError> AddFlag(const std::vector<std::string>& arguments, size_t* index,
                                  const std::vector<Flag>& table, Readings* readings) {
  Setting setting = SplitSetting(arguments[*index]);
  const bool is_file = setting.name == "flagfile";
  if (!setting.value.has_value() && (is_file || FlagNeedsValue(setting.name, table))) {
    if (*index + 1 == arguments.size()) {
      return ConfigError(kUsage, absl::StrCat(DashedName(setting.name), " needs a value."));
    }
    setting.value = arguments[++*index];
  }
  if (is_file) return AddFlagFile(*setting.value, readings);
  readings->settings.push_back({setting, ""});
  readings->verbatim.push_back({setting, ""});
  return std::nullopt;
}

std::optional<FatalError> SetFlags(const PlacedSettings& settings, Flags* flags) {
  const std::vector<Flag> table = AllFlags(flags);
  for (const PlacedSetting& setting : settings) {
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

bool AreAccepted(const PlacedSettings& settings) {
  const gflags::FlagSaver restores_the_flags_of_glog;
  Flags trial;
  return !SetFlags(settings, &trial).has_value();
}

std::string LastValue(const PlacedSettings& settings, const std::string& name) {
  const auto last = std::find_if(settings.rbegin(), settings.rend(),
                                 [&name](const Setting& setting) { return setting.name == name; });
  return last == settings.rend() ? "" : last->value.value_or("");
}

// Whether the settings name a node that an earlier release has formatted from its reading of a
// flag file, and that today's reading would not start.
bool NeedsVerbatim(const Readings& readings) {
  const std::string data_dir = LastValue(readings.verbatim, "data_dir");
  const std::string cluster_id = LastValue(readings.verbatim, "cluster_id");
  const bool only_verbatim_fits =
      data_dir != LastValue(readings.settings, "data_dir") || !AreAccepted(readings.settings);
  if (!only_verbatim_fits && cluster_id == LastValue(readings.settings, "cluster_id")) return false;
  if (!AreAccepted(readings.verbatim)) return false;
  const FormattedCluster found = FindFormattedCluster(data_dir);
  if (!found.id.has_value()) return found.formatted && only_verbatim_fits;
  return cluster_id.empty() || found.id == cluster_id;
}

std::string VerbatimWarning(const Readings& readings) {
  // The first difference is the cause. Both readings have the same settings before it.
  const auto same = [](const Setting& a, const Setting& b) {
    return a.name == b.name && a.value == b.value;
  };
  const auto cause = std::mismatch(readings.verbatim.begin(), readings.verbatim.end(),
                                   readings.settings.begin(), readings.settings.end(), same)
                         .first;
  return absl::StrCat(
      cause == readings.verbatim.end() ? "" : cause->Place(),
      "Quotes, comments and further flags in a line count as parts of its value, because an "
      "earlier release has formatted the node so. To end this warning, write --cluster-id='",
      text::Shown(LastValue(readings.verbatim, "cluster_id")), "' and --data-dir='",
      text::Shown(LastValue(readings.verbatim, "data_dir")), "', each in a line of its own.");
}

// A doubtful value is refused before it gets onto a disk. A node that exists only warns of it.
std::optional<FatalError> JudgeDoubts(const PlacedSettings& settings,
                                      std::vector<std::string>* warnings) {
  for (const PlacedSetting& setting : settings) {
    if (setting.doubt.empty()) continue;
    const std::string message =
        absl::StrCat(setting.Place(), "The value ", text::Shown(*setting.value), " of ",
                     DashedName(setting.name), " looks like a mistake: ", setting.doubt,
                     ". If you mean exactly this value, put it in single quotes.");
    if (warnings->empty() && !FindFormattedCluster(LastValue(settings, "data_dir")).formatted) {
      return ConfigError(kBadFlag, message);
    }
    warnings->push_back(message);
  }
  return std::nullopt;
}

}  // namespace

std::optional<FatalError> ParseCommandLine(const std::vector<std::string>& arguments,
                                           CommandLine* result, Flags* flags) {
  *result = CommandLine();
  const std::vector<Flag> table = AllFlags(flags);
  Readings readings;
  for (size_t index = 0; index < arguments.size(); ++index) {
    const std::string& argument = arguments[index];
    result->help = argument == "--help" || argument == "-h" || argument == "help";
    result->version = argument == "--version";
    if (result->help || result->version) break;
    if (argument.size() > 1 && argument[0] == '-') {
      if (auto error = AddFlag(arguments, &index, table, &readings)) return error;
    } else if (!std::exchange(result->verb_given, true)) {
      result->verb = absl::AsciiStrToLower(argument);
    } else {
      // The first argument of a verb is a keyword too.
      result->arguments.push_back(result->arguments.empty() ? absl::AsciiStrToLower(argument)
                                                            : argument);
    }
  }
  if (NeedsVerbatim(readings)) {
    result->warnings.push_back(VerbatimWarning(readings));
    return SetFlags(readings.verbatim, flags);
  }
  if (auto error = SetFlags(readings.settings, flags)) return error;
  return JudgeDoubts(readings.settings, &result->warnings);
}

}  // namespace quorum::server
