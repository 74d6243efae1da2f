// PatternMap: maps patterns (an exact name, or a prefix and `*`) to values, for lookup by name. A
// lookup costs one hash probe for the exact name and one for each distinct prefix *length*, so it
// does not grow with the number of patterns.
//
// The map keeps views of its patterns, so their texts must outlive it.
//
// Thread: a plain value.

#pragma once

#include <cstddef>
#include <functional>
#include <set>
#include <string_view>
#include <unordered_map>

#include "absl/strings/string_view.h"

namespace quorum::access {

template <typename Value>
class PatternMap {
 public:
  Value& operator[](absl::string_view pattern) {
    std::string_view key(pattern.data(), pattern.size());
    if (key.empty() || key.back() != '*') return exact_[key];
    key.remove_suffix(1);
    lengths_.insert(key.size());
    return by_prefix_[key];
  }

  // Returns the first value of a matching pattern for which `test` is true, or null. The exact name
  // comes first, and then the prefixes from the longest to the shortest.
  template <typename Test>
  const Value* FindIf(absl::string_view name, Test test) const {
    const std::string_view key(name.data(), name.size());
    const auto exact = exact_.find(key);
    if (exact != exact_.end() && test(exact->second)) return &exact->second;
    for (auto length = lengths_.lower_bound(key.size()); length != lengths_.end(); ++length) {
      const auto found = by_prefix_.find(key.substr(0, *length));
      if (found != by_prefix_.end() && test(found->second)) return &found->second;
    }
    return nullptr;
  }

 private:
  std::unordered_map<std::string_view, Value> exact_;
  std::unordered_map<std::string_view, Value> by_prefix_;
  std::set<size_t, std::greater<>> lengths_;
};

}  // namespace quorum::access
