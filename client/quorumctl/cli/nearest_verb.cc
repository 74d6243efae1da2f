#include "client/quorumctl/cli/nearest_verb.h"

#include <algorithm>
#include <limits>
#include <map>
#include <numeric>
#include <optional>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"

namespace quorum::client::quorumctl {
namespace {

// The names that other tools have for our verbs.
const std::map<std::string, std::string>& Synonyms() {
  static const auto* const words = new std::map<std::string, std::string>{
      {"produce", "append"}, {"publish", "append"}, {"put", "append"},    {"write", "append"},
      {"consume", "tail"},   {"get", "tail"},       {"cat", "tail"},      {"add", "create"},
      {"new", "create"},     {"make", "create"},    {"remove", "delete"}, {"rm", "delete"},
      {"drop", "delete"},    {"ls", "list"},        {"show", "describe"}, {"info", "describe"},
      {"health", "status"},  {"leader", "elect"},   {"nodes", "cluster"}, {"members", "cluster"}};
  return *words;
}

// The edit distance, in which a transposition of adjacent letters counts as one edit.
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

// 0 for the same word; empty if the words are not similar.
std::optional<size_t> Nearness(const std::string& word, const std::string& verb) {
  const bool begins = word.size() >= 2 && absl::StartsWith(verb, word);
  if (begins || absl::StartsWith(word, verb)) return word == verb ? 0 : 1;
  const size_t distance = Distance(word, verb);
  if (distance > (std::min(word.size(), verb.size()) + 1) / 3) return std::nullopt;
  return distance;
}

struct Candidate {
  size_t distance = std::numeric_limits<size_t>::max();
  const VerbNode* verb = nullptr;
};

// Compares `word` with the verbs below `group`. Those in another part of the tree count only if
// they match exactly. Of equally near verbs, the first one listed wins.
void Compare(const std::string& word, const VerbNode& group, bool here, Candidate* best) {
  for (const VerbNode* child : group.Listed()) {
    const std::optional<size_t> distance = Nearness(word, child->name);
    if (distance.has_value() && (here || *distance == 0) && *distance < best->distance) {
      *best = {*distance, child};
    }
    Compare(word, *child, /*here=*/false, best);
  }
}

}  // namespace

const VerbNode* NearestVerb(const VerbNode& group, const std::string& word) {
  const std::string lower = absl::AsciiStrToLower(word);
  const auto synonym = Synonyms().find(lower);
  const std::string& ours = synonym == Synonyms().end() ? lower : synonym->second;
  Candidate best;
  Compare(ours, group, /*here=*/true, &best);
  if (best.verb == nullptr) Compare(ours, VerbAt(""), /*here=*/false, &best);
  return best.verb;
}

}  // namespace quorum::client::quorumctl
