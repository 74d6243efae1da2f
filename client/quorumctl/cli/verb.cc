#include "client/quorumctl/cli/verb.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace quorum::client::quorumctl {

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
