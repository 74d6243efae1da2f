// CleanupPolicy: the settings of a topic that say how its partitions forget old records
// (docs/internals/snapshots.md). It also carries the other settings of the topic.
//
// Thread: a plain value.

#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "base/key_hash.h"
#include "base/lead_settings.h"

namespace quorum {

// 100 years. Sums of such times fit into 64 bits, also in nanoseconds.
inline constexpr int64_t kPolicyMsMax = int64_t{100} * 365 * 24 * 3'600'000;

inline constexpr uint64_t kHistoryBytesDefault = uint64_t{32} << 20;

struct CleanupPolicy {
  enum class Kind {
    // The log is kept whole.
    kNone,
    // Old records are deleted, by age, by size, or on request.
    kDelete,
    // Old records are folded into an image with the last record of each key.
    kCompact,
    // A client uploads an image that stands for the old records.
    kSnapshot,
  };

  Kind kind = Kind::kNone;
  // Only for kDelete: records may go when they are this old, or when so many newer bytes stay.
  // Absent means no limit. At least 0.
  std::optional<int64_t> retention_ms = std::nullopt;
  std::optional<uint64_t> retention_bytes = std::nullopt;
  // The leader makes a point after so many bytes. At least 1.
  uint64_t segment_bytes = uint64_t{64} << 20;
  // Only for kCompact: a value leaves the disks at most this long after it was deleted or
  // overwritten. Absent means no deadline. Range [1, kPolicyMsMax].
  std::optional<int64_t> compaction_lag_ms = std::nullopt;
  LeadSettings lead = {};
  // Only for kCompact, and fixed at creation: each key must be in the partition of its hash.
  KeyPartitioner partitioner = KeyPartitioner::kNone;
  // Only with a partitioner, and fixed too: keys may have a TTL, and only KeyService writes.
  bool leases_keys = false;
  // Only for kCompact: a record may be compacted when it is this old, or when so many newer bytes
  // exist. Range [0, kPolicyMsMax].
  int64_t history_ms = 0;
  uint64_t history_bytes = kHistoryBytesDefault;
  // The controller neither deletes nor replaces the topic.
  bool deletion_protection = false;
  // Only with the prefix partitioner: the keys and values of one first component take no new key
  // at this size, and no larger value at twice this size. Absent means no limit. At least 1.
  std::optional<uint64_t> tenant_bytes = std::nullopt;

  bool hashes_keys() const { return partitioner != KeyPartitioner::kNone; }
  bool keeps_history() const { return history_ms > 0; }
  // Three images leave room for an overwrite of all keys, for its undo, and for other writes.
  uint64_t HistoryBytesMax(uint64_t image_bytes) const {
    return std::max(history_bytes, 3 * image_bytes);
  }

  bool operator==(const CleanupPolicy&) const = default;
};

}  // namespace quorum
