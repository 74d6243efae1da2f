// Looks values up in a table of pairs: this program's value first, and its form on the wire second.
//
// Thread: pure functions.
#pragma once

#include <optional>

namespace quorum {

template <typename Table, typename Own>
auto ToWire(const Table& table, Own value) -> std::optional<decltype(table[0].second)> {
  for (const auto& [own, wire] : table) {
    if (own == value) return wire;
  }
  return std::nullopt;
}

template <typename Table, typename Wire>
auto FromWire(const Table& table, Wire value) -> std::optional<decltype(table[0].first)> {
  for (const auto& [own, wire] : table) {
    if (wire == value) return own;
  }
  return std::nullopt;
}

}  // namespace quorum
