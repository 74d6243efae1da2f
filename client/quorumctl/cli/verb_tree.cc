#include "client/quorumctl/cli/verb_tree.h"

#include <algorithm>
#include <numeric>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace quorum::client::quorumctl {
namespace {

// The words of other tools for the actions of our verbs.
const std::map<std::string, std::string>& WordsOfOthers() {
  static const auto* const words = new std::map<std::string, std::string>{
      {"produce", "append"}, {"publish", "append"}, {"put", "append"},    {"write", "append"},
      {"consume", "tail"},   {"get", "tail"},       {"cat", "tail"},      {"add", "create"},
      {"new", "create"},     {"make", "create"},    {"remove", "delete"}, {"rm", "delete"},
      {"drop", "delete"},    {"ls", "list"},        {"show", "describe"}, {"info", "describe"},
      {"health", "status"},  {"leader", "elect"},   {"nodes", "cluster"}, {"members", "cluster"}};
  return *words;
}

// The number of letters that must be added, removed or replaced to make one word from the other.
// Two neighbours in the wrong order count as one change.
size_t Distance(const std::string& a, const std::string& b) {
  std::vector<size_t> before_last;
  std::vector<size_t> last(b.size() + 1);
  std::iota(last.begin(), last.end(), size_t{0});
  for (size_t i = 1; i <= a.size(); ++i) {
    std::vector<size_t> row(b.size() + 1, i);
    for (size_t j = 1; j <= b.size(); ++j) {
      const size_t exchanged = last[j - 1] + (a[i - 1] == b[j - 1] ? 0 : 1);
      row[j] = std::min({last[j] + 1, row[j - 1] + 1, exchanged});
      if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1]) {
        row[j] = std::min(row[j], before_last[j - 2] + 1);
      }
    }
    before_last = std::move(last);
    last = std::move(row);
  }
  return last.back();
}

std::string Joined(const std::string& path, const std::string& word) {
  return absl::StrCat(path, path.empty() || word.empty() ? "" : " ", word);
}

// 0 for the same word; empty if the words are not similar.
std::optional<size_t> Nearness(const std::string& word, const std::string& verb) {
  const bool begins = word.size() >= 2 && absl::StartsWith(verb, word);
  if (begins || absl::StartsWith(word, verb)) return word == verb ? 0 : 1;
  const size_t distance = Distance(word, verb);
  if (distance > (std::min(word.size(), verb.size()) + 1) / 3) return std::nullopt;
  return distance;
}

struct Candidate {
  size_t distance = 0;
  std::string path;
};

// Compares `word` with the verbs below `verb`. A verb in another part of the tree counts only if
// `word` is exactly its name.
void Compare(const std::string& word, const VerbHelp& verb, const std::string& path, bool here,
             std::optional<Candidate>* best) {
  for (const VerbHelp& child : verb.verbs) {
    const std::string child_path = Joined(path, child.name);
    const std::optional<size_t> distance = Nearness(word, child.name);
    const bool counts = distance.has_value() && (here || *distance == 0);
    if (counts && (!best->has_value() || *distance < (*best)->distance)) {
      *best = Candidate{*distance, child_path};
    }
    Compare(word, child, child_path, /*here=*/false, best);
  }
}

// Reads "--key" or "--key=k". Returns the position of the value in the word, or npos.
size_t ReadLongOption(const VerbHelp& program, const std::string& word, WordsRead* read) {
  const size_t equals = word.find('=');
  const OptionHelp* option = FindOption(program, *read->verb, word.substr(0, equals));
  if (option == nullptr) return std::string::npos;
  const bool attached = equals != std::string::npos;
  read->options[option->name] = attached ? word.substr(equals + 1) : "";
  if (option->takes_value && !attached) read->awaiting = option;
  const bool has_value = attached && (option->takes_value || option->value_is_optional);
  return has_value ? equals + 1 : std::string::npos;
}

// Reads "-v", "-K", "-K:" or "-vK:". Returns the position of the value in the word, or npos.
size_t ReadShortOptions(const VerbHelp& program, const std::string& word, WordsRead* read) {
  for (size_t i = 1; i < word.size(); ++i) {
    const OptionHelp* option = FindOption(program, *read->verb, std::string{'-', word[i]});
    if (option == nullptr) break;
    read->options[option->name] = option->takes_value ? word.substr(i + 1) : "";
    if (!option->takes_value) continue;
    if (i + 1 < word.size()) return i + 1;
    read->awaiting = option;
  }
  return std::string::npos;
}

bool HasEachKindOfArgument(const WordsRead& read) {
  size_t given = read.arguments.size();
  for (const std::string& option : read.verb->argument_options) given += read.options.count(option);
  return given >= read.verb->argument_options.size();
}

// True if there are words from `first` on, and all are options of the program with their values.
bool AreProgramOptions(const VerbHelp& program, const std::vector<std::string>& words,
                       size_t first) {
  for (size_t i = first; i < words.size(); ++i) {
    const std::string& word = words[i];
    const bool is_long = absl::StartsWith(word, "--");
    const size_t name_end = is_long ? word.find('=') : 2;
    if (word.size() < 2) return false;
    const OptionHelp* option = FindOption(program, program, word.substr(0, name_end));
    if (option == nullptr || !option->takes_value) return false;
    const bool attached = name_end < word.size();
    if (!attached && ++i == words.size()) return false;
    const std::string value = attached ? word.substr(name_end + (is_long ? 1 : 0)) : words[i];
    const std::vector<std::string>& choices = option->choices;
    if (!choices.empty() && std::count(choices.begin(), choices.end(), value) == 0) return false;
  }
  return first < words.size();
}

}  // namespace

const OptionHelp* FindOption(const VerbHelp& program, const VerbHelp& verb,
                             const std::string& name) {
  for (const VerbHelp* owner : {&verb, &program}) {
    for (const OptionHelp& option : owner->options) {
      if (option.name == name || option.short_name == name) return &option;
    }
  }
  return nullptr;
}

WordsRead ReadWords(const VerbHelp& program, const std::vector<std::string>& words) {
  WordsRead read;
  read.verb = &program;
  bool options_over = false;
  for (const std::string& word : words) {
    size_t value_start = std::string::npos;
    if (read.awaiting != nullptr) {
      read.options[read.awaiting->name] = word;
      read.awaiting = nullptr;
      value_start = 0;
    } else if (!options_over && word == "--") {
      // Before the verb, "--" is the habit of programs that start other programs.
      const bool after_verb = read.verb->verbs.empty();
      // Scripts for 13b958d and earlier may rely on this exception.
      if (after_verb && HasEachKindOfArgument(read) &&
          AreProgramOptions(program, words, read.value_starts.size() + 1)) {
        read.options_after_end = true;
      }
      options_over = after_verb && !read.options_after_end;
      if (options_over && read.arguments.empty()) {
        read.end_before_arguments = read.value_starts.size();
      }
    } else if (!options_over && word.size() > 1 && word.front() == '-') {
      value_start = word[1] == '-' ? ReadLongOption(program, word, &read)
                                   : ReadShortOptions(program, word, &read);
    } else {
      const auto& verbs = read.verb->verbs;
      const auto child = std::find_if(verbs.begin(), verbs.end(),
                                      [&word](const VerbHelp& verb) { return verb.name == word; });
      if (child == verbs.end() || !read.arguments.empty()) {
        read.arguments.push_back(word);
        value_start = 0;
      } else {
        read.verb = &*child;
        read.path = Joined(read.path, word);
      }
    }
    read.value_starts.push_back(value_start);
  }
  return read;
}

std::string Overview(const WordsRead& read) {
  std::string text = absl::StrCat(read.verb->help, "\n\nVerbs:\n");
  size_t width = 0;
  for (const VerbHelp& verb : read.verb->verbs) width = std::max(width, verb.name.size());
  for (const VerbHelp& verb : read.verb->verbs) {
    absl::StrAppend(&text, "  ", verb.name, std::string(width + 2 - verb.name.size(), ' '),
                    verb.help, "\n");
  }
  const std::string call = Joined("quorumctl", read.path);
  absl::StrAppend(&text, "\n", call, " VERB --help shows examples, ", call,
                  " --help all options.\n");
  return text;
}

std::optional<std::string> NearestVerb(const VerbHelp& program, const WordsRead& read,
                                       const std::string& word) {
  const std::string lower = absl::AsciiStrToLower(word);
  const auto other = WordsOfOthers().find(lower);
  const std::string& ours = other == WordsOfOthers().end() ? lower : other->second;
  std::optional<Candidate> best;
  Compare(ours, *read.verb, read.path, /*here=*/true, &best);
  if (!best.has_value()) Compare(ours, program, "", /*here=*/false, &best);
  if (!best.has_value()) return std::nullopt;
  return best->path;
}

}  // namespace quorum::client::quorumctl
