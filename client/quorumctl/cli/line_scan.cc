#include "client/quorumctl/cli/line_scan.h"

#include "absl/algorithm/container.h"
#include "absl/strings/match.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kValueMarker = '\x1f';
constexpr size_t kNoValue = std::string::npos;

const Option* FindIn(const Options& options, const std::string& name) {
  for (const Option& option : options.all()) {
    if (option.name == name || option.short_name == name) return &option;
  }
  return nullptr;
}

}  // namespace

LineScan::LineScan(const Options& global_options, const std::vector<std::string>& words)
    : globals(global_options) {
  bool options_over = false;
  for (const std::string& word : words) {
    size_t value_start = 0;
    if (awaiting != nullptr) {
      given[awaiting->name] = word;
      awaiting = nullptr;
    } else if (!options_over && word == "--") {
      // Launchers such as `bazel run` leave a "--" before the verb.
      if (command == nullptr) continue;
      options_over = true;
      // Marked values need no "--", except to end the optional value of the option before it.
      if (!arguments.empty()) continue;
      value_start = kNoValue;
    } else if (!options_over && word.size() > 1 && word.front() == '-') {
      if (option_in_command.empty() && IsInCommand()) option_in_command = word;
      value_start = word[1] == '-' ? ReadLongOption(word) : ReadShortOptions(word);
    } else if (word == "help" && command == nullptr) {
      given["--help"] = "";
      continue;
    } else {
      value_start = ReadVerbOrArgument(word);
    }
    marked.push_back(word);
    if (value_start != kNoValue) marked.back().insert(value_start, 1, kValueMarker);
  }
}

const Option* LineScan::Find(const std::string& name) const {
  const Option* own = FindIn(options, name);
  return own != nullptr ? own : FindIn(globals, name);
}

// Reads "--key" or "--key=k".
size_t LineScan::ReadLongOption(const std::string& word) {
  const size_t equals = word.find('=');
  const Option* option = Find(word.substr(0, equals));
  if (option == nullptr) return kNoValue;
  if ((option->name == "--help" || option->name == "--version") && IsInCommand()) false_help = word;
  const bool attached = equals != std::string::npos;
  given[option->name] = attached ? word.substr(equals + 1) : "";
  if (option->needs_value() && !attached) awaiting = option;
  return attached && option->take ? equals + 1 : kNoValue;
}

// Reads "-v", "-K", "-K:" or "-vK:".
size_t LineScan::ReadShortOptions(const std::string& word) {
  for (size_t i = 1; i < word.size(); ++i) {
    const Option* option = Find(std::string{'-', word[i]});
    if (option == nullptr) break;
    if (option->name == "--help" && (i + 1 < word.size() || IsInCommand())) false_help = word;
    given[option->name] = option->take ? word.substr(i + 1) : "";
    if (!option->take) continue;
    if (i + 1 < word.size()) return i + 1;
    awaiting = option;
  }
  return kNoValue;
}

size_t LineScan::ReadVerbOrArgument(const std::string& word) {
  const auto child = verb->children.find(word);
  if (child == verb->children.end() || !arguments.empty()) {
    arguments.push_back(word);
    return 0;
  }
  verb = child->second;
  if (verb->make) {
    command = verb->make();
    command->Declare(options);
  }
  return kNoValue;
}

bool LineScan::HasEveryArgument() const {
  // An argument such as VALUE may also be given as an option.
  const auto missing = [this](const Option& option) {
    return !option.argument.empty() && given.count(option.name) == 0;
  };
  return absl::c_count_if(options.all(), missing) <= static_cast<std::ptrdiff_t>(arguments.size());
}

bool LineScan::IsInCommand() const {
  const auto is_command = [](const Option& option) { return option.argument == "COMMAND"; };
  return absl::c_any_of(options.all(), is_command) && HasEveryArgument();
}

std::string Unmarked(const std::string& value) {
  return !value.empty() && value.front() == kValueMarker ? value.substr(1) : value;
}

}  // namespace quorum::client::quorumctl
