#include "client/quorumctl/cli/verb.h"

#include <algorithm>
#include <limits>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace quorum::client::quorumctl {
namespace {

// The names that other tools have for our verbs.
const std::map<std::string, std::string>& Synonyms() {
  static const auto* const words = new std::map<std::string, std::string>{
      {"produce", "append"}, {"publish", "append"}, {"set", "put"},       {"del", "delete"},
      {"write", "append"},   {"get", "tail"},       {"cat", "tail"},      {"add", "create"},
      {"new", "create"},     {"make", "create"},    {"remove", "delete"}, {"rm", "delete"},
      {"drop", "delete"},    {"ls", "list"},        {"show", "describe"}, {"info", "describe"},
      {"health", "status"},  {"leader", "elect"},   {"nodes", "cluster"}, {"members", "cluster"}};
  return *words;
}

// The edit distance, in which a transposition of adjacent letters counts as one edit.
size_t Distance(const std::string& a, const std::string& b) {
  // edits[i][j] is the distance between the first i letters of a and the first j letters of b.
  std::vector edits(a.size() + 1, std::vector<size_t>(b.size() + 1));
  for (size_t i = 0; i <= a.size(); ++i) {
    for (size_t j = 0; j <= b.size(); ++j) {
      size_t& least = edits[i][j] = i + j;
      if (i == 0 || j == 0) continue;
      const size_t exchanged = edits[i - 1][j - 1] + (a[i - 1] == b[j - 1] ? 0 : 1);
      least = std::min({edits[i - 1][j] + 1, edits[i][j - 1] + 1, exchanged});
      const bool transposed = i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1];
      if (transposed) least = std::min(least, edits[i - 2][j - 2] + 1);
    }
  }
  return edits.back().back();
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

VerbNode& VerbAt(const std::string& path) {
  static auto* const root = new VerbNode;
  VerbNode* node = root;
  for (const absl::string_view name : absl::StrSplit(path, ' ', absl::SkipEmpty())) {
    VerbNode*& child = node->children[std::string(name)];
    if (child == nullptr) {
      child = new VerbNode;
      child->name = std::string(name);
      child->path = absl::StrCat(node->path, node == root ? "" : " ", name);
    }
    node = child;
  }
  return *node;
}

std::vector<const VerbNode*> VerbNode::Listed() const {
  std::vector<const VerbNode*> listed;
  listed.reserve(children.size());
  for (const auto& child : children) listed.push_back(child.second);
  std::stable_sort(listed.begin(), listed.end(), [this](const VerbNode* a, const VerbNode* b) {
    return std::find(order.begin(), order.end(), a->name) <
           std::find(order.begin(), order.end(), b->name);
  });
  return listed;
}

VerbGroup::VerbGroup(const char* path, const char* help, const char* order) {
  VerbAt(path).help = help;
  VerbAt(path).order = absl::StrSplit(order, ' ');
}

}  // namespace quorum::client::quorumctl
