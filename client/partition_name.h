// PartitionName: a partition as clients name it, by its topic's name and its index. If a topic is
// deleted and created again, the name means the new one. The service's own identity, PartitionId,
// tells the two apart.
//
// Thread: plain values.

#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>

namespace quorum::client {

struct PartitionName {
  std::string topic;
  uint32_t index = 0;

  // "orders:0".
  std::string ToString() const;

  // Reads that form. Empty if the topic is missing, or if the text after the last colon is not a
  // number.
  static std::optional<PartitionName> Parse(const std::string& text);

  friend auto operator<=>(const PartitionName&, const PartitionName&) = default;
};

}  // namespace quorum::client
