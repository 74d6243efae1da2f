#include "client/cpp/consume/shell_words.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"

namespace quorum::client {
namespace {

bool IsPrintableByte(char byte) { return absl::ascii_isprint(static_cast<unsigned char>(byte)); }

bool IsLiteralInShell(char byte) {
  return absl::ascii_isalnum(static_cast<unsigned char>(byte)) ||
         absl::string_view("_.:/@%+=,-").find(byte) != absl::string_view::npos;
}

}  // namespace

std::string ShellQuoted(absl::string_view bytes) {
  if (std::all_of(bytes.begin(), bytes.end(), IsPrintableByte)) {
    return absl::StrCat("'", absl::StrReplaceAll(bytes, {{"'", "'\\''"}}), "'");
  }
  std::string word = "$'";
  for (const char byte : bytes) {
    if (IsPrintableByte(byte) && byte != '\\' && byte != '\'') {
      word += byte;
    } else {
      absl::StrAppend(&word, "\\x", absl::Hex(static_cast<unsigned char>(byte), absl::kZeroPad2));
    }
  }
  return word + "'";
}

std::string ShellWord(absl::string_view bytes) {
  const bool is_literal =
      !bytes.empty() && std::all_of(bytes.begin(), bytes.end(), IsLiteralInShell);
  return is_literal ? std::string(bytes) : ShellQuoted(bytes);
}

std::string QuorumctlCommand(absl::string_view verb, const std::vector<std::string>& names,
                             absl::string_view options) {
  std::string words;
  bool has_dash = false;
  for (const std::string& name : names) {
    absl::StrAppend(&words, " ", ShellWord(name));
    has_dash = has_dash || absl::StartsWith(name, "-");
  }
  const std::string flags = options.empty() ? std::string() : absl::StrCat(" ", options);
  if (has_dash) return absl::StrCat("quorumctl ", verb, flags, " --", words);
  return absl::StrCat("quorumctl ", verb, words, flags);
}

}  // namespace quorum::client
