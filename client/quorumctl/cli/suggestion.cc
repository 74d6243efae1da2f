#include "client/quorumctl/cli/suggestion.h"

#include "absl/algorithm/container.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "base/text/shown.h"
#include "client/quorumctl/cli/verb.h"

namespace quorum::client::quorumctl {
namespace {

constexpr absl::string_view kSuggestedProgram = "quorumctl ";

bool IsPlainInShell(char byte) {
  return absl::ascii_isalnum(static_cast<unsigned char>(byte)) ||
         absl::StrContains("-_.:/@%+=,", byte);
}

// True for words of the forms that ShellQuote writes.
bool HasOnlyShellWords(absl::string_view line) {
  while (!line.empty()) {
    if (absl::ConsumePrefix(&line, "\\'")) continue;
    const bool has_escapes = absl::ConsumePrefix(&line, "$'");
    if (has_escapes || absl::ConsumePrefix(&line, "'")) {
      size_t end = 0;
      while (end < line.size() && line[end] != '\'') {
        if (has_escapes && line[end] == '\\') ++end;
        ++end;
      }
      if (end >= line.size()) return false;
      line.remove_prefix(end + 1);
    } else if (line.front() == ' ' || IsPlainInShell(line.front())) {
      line.remove_prefix(1);
    } else {
      return false;
    }
  }
  return true;
}

}  // namespace

std::string ShellQuote(absl::string_view bytes) {
  // zsh expands a word that begins with "=".
  if (!bytes.empty() && bytes.front() != '=' && absl::c_all_of(bytes, IsPlainInShell)) {
    return std::string(bytes);
  }
  if (text::ShowsAsItIs(bytes)) {
    return absl::StrCat("'", absl::StrReplaceAll(bytes, {{"'", "'\\''"}}), "'");
  }
  std::string word = "$'";
  for (const char byte : bytes) {
    const auto code = static_cast<unsigned char>(byte);
    if (absl::ascii_isprint(code) && byte != '\\' && byte != '\'') {
      word += byte;
    } else {
      absl::StrAppend(&word, "\\x", absl::Hex(code, absl::kZeroPad2));
    }
  }
  return word + "'";
}

std::string Suggest(absl::string_view verb, const std::vector<std::string>& arguments,
                    const std::vector<std::string>& options) {
  std::string names;
  bool has_dash = false;
  for (const std::string& argument : arguments) {
    absl::StrAppend(&names, " ", ShellQuote(argument));
    has_dash = has_dash || absl::StartsWith(argument, "-");
  }
  std::string flags;
  for (const std::string& option : options) {
    const size_t equals = option.find('=');
    absl::StrAppend(&flags, " ", option.substr(0, equals));
    if (equals != std::string::npos) {
      absl::StrAppend(&flags, "=", ShellQuote(option.substr(equals + 1)));
    }
  }
  return absl::StrCat(kSuggestedProgram, verb, has_dash ? flags + " --" + names : names + flags);
}

size_t FindSuggestion(absl::string_view message) {
  // The first match is the command, because a later one may lie within its quotes.
  for (size_t start = message.find(kSuggestedProgram); start != absl::string_view::npos;
       start = message.find(kSuggestedProgram, start + 1)) {
    const absl::string_view before = message.substr(0, start);
    const absl::string_view command = message.substr(start);
    if (!before.empty() && !absl::EndsWith(before, ": ")) continue;
    if (HasOnlyShellWords(command) && text::ShowsAsItIs(command)) return start;
  }
  return message.size();
}

std::string WithConnection(absl::string_view message, absl::string_view connection) {
  const size_t start = FindSuggestion(message);
  if (start == message.size()) return std::string(message);
  const VerbNode* verb = &VerbAt("");
  size_t end = start + kSuggestedProgram.size() - 1;
  for (const absl::string_view word : absl::StrSplit(message.substr(end + 1), ' ')) {
    const auto child = verb->children.find(std::string(word));
    if (child == verb->children.end()) break;
    verb = child->second;
    end += 1 + word.size();
  }
  const absl::string_view rest = message.substr(end);
  if (!verb->make || !verb->make()->NeedsCluster() || absl::StartsWith(rest, " --help")) {
    return std::string(message);
  }
  return absl::StrCat(message.substr(0, end), connection, rest);
}

}  // namespace quorum::client::quorumctl
