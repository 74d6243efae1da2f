// Tenants counts the keys of one table, and the memory of their rows, by their first component.
// A change takes logarithmic time, and the largest tenants are always at hand.
//
// Thread: a plain value.

#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "base/key_hash.h"

namespace quorum::frontend {

// Keys without a slash share the empty name, or a flat topic would need a counter for each key.
inline absl::string_view TenantOf(absl::string_view key) {
  const absl::string_view first = FirstComponent(key);
  return first.size() < key.size() ? first : absl::string_view();
}

struct TenantSize {
  std::string name;
  uint64_t keys = 0;
  uint64_t bytes = 0;
};

class Tenants {
 public:
  Tenants() = default;
  Tenants(Tenants&&) = default;
  Tenants& operator=(Tenants&&) = default;

  // The row of this key changes its size. A size of 0 stands for no row.
  void ResizeRow(absl::string_view key, size_t from, size_t to);

  size_t BytesOf(absl::string_view tenant) const;
  // Up to five, the largest first, and equal ones by name. Long names are cut.
  std::vector<TenantSize> Largest() const;

  // The memory of one tenant's counter, and that of all.
  static size_t CounterBytes(absl::string_view tenant) { return kCounterBytes + tenant.size(); }
  size_t bytes() const { return bytes_; }

 private:
  static constexpr size_t kCounterBytes = 144;

  struct Counter {
    size_t keys = 0;
    size_t bytes = 0;
  };
  using Counters = std::map<std::string, Counter, std::less<>>;
  struct IsLarger {
    bool operator()(const Counters::value_type* a, const Counters::value_type* b) const {
      if (a->second.bytes != b->second.bytes) return a->second.bytes > b->second.bytes;
      return a != b && a->first < b->first;
    }
  };

  Counters counters_;
  // All elements of `counters_`. Each must leave this set while its bytes change.
  std::set<const Counters::value_type*, IsLarger> ranking_;
  size_t bytes_ = 0;
};

}  // namespace quorum::frontend
