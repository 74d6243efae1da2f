#include "client/quorumctl/cli/marked_words.h"

#include <utility>

namespace quorum::client::quorumctl {
namespace {

constexpr char kValueMark = '\x1f';

}  // namespace

std::vector<std::string> Marked(const VerbHelp& program, const std::vector<std::string>& words) {
  const WordsRead read = ReadWords(program, words);
  std::vector<std::string> marked;
  for (size_t i = 0; i < words.size(); ++i) {
    std::string word = words[i];
    const size_t start = read.value_starts[i];
    if (start != std::string::npos) word.insert(start, 1, kValueMark);
    // Marked values need no "--". Before the first argument it still ends the values of an option.
    if (word == "--" && read.end_before_arguments != i) continue;
    marked.push_back(std::move(word));
  }
  return marked;
}

std::string Unmarked(const std::string& value) {
  return !value.empty() && value.front() == kValueMark ? value.substr(1) : value;
}

}  // namespace quorum::client::quorumctl
