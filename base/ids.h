// The identities and positions that all parts of the service use: nodes, directories, replicas,
// topics, partitions, epochs and offsets. Each has a type of its own (strong_int.h), so that they
// cannot be mixed up.
//
// Thread: plain values.

#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <ostream>
#include <string>
#include <utility>

#include "absl/strings/string_view.h"
#include "base/strong_int.h"

namespace quorum {

struct NodeIdTag {};
struct TopicIdTag {};
struct LaneTag {};
struct IncarnationTag {};
struct EpochTag {};

// A server process of the cluster. The administrator chooses the id at format. Range [1, 2^31).
using NodeId = StrongInt<NodeIdTag, int32_t>;

// The permanent id of a topic. It is not used again after the topic is deleted, even if a new topic
// gets the same name.
using TopicId = StrongInt<TopicIdTag, uint64_t>;

// The partitions of a cluster are distributed over a fixed number of lanes by a hash.
using Lane = StrongInt<LaneTag, uint32_t>;

// Rises by one with each start of a process on a data directory, and is stored before the process
// goes on. The first start has 1.
using Incarnation = StrongInt<IncarnationTag, uint64_t>;

// A leader epoch (KIP-595). Epoch 0 is the time before the first election: it has no leader and no
// records.
using Epoch = StrongInt<EpochTag, int64_t>;

inline constexpr Epoch Next(Epoch epoch) { return Epoch(epoch.value() + 1); }

// A replica never adopts an epoch at or above this one (docs/internals/protocol.md, "Epochs").
inline constexpr Epoch kEpochLimit{int64_t{1} << 62};

// A single message cannot raise the epoch of a replica by more than this.
inline constexpr int64_t kEpochJumpMax = int64_t{1} << 32;

// A position in the log of a partition. End offsets and the high watermark are exclusive: they are
// the position after the last record that they cover.
class Offset {
 public:
  constexpr Offset() = default;
  constexpr explicit Offset(int64_t value) : value_(value) {}

  constexpr int64_t value() const { return value_; }

  auto operator<=>(const Offset&) const = default;
  friend constexpr Offset operator+(Offset a, int64_t records) {
    return Offset(a.value_ + records);
  }
  // The number of offsets in [b, a).
  friend constexpr int64_t operator-(Offset a, Offset b) { return a.value_ - b.value_; }
  friend std::ostream& operator<<(std::ostream& out, Offset a) { return out << a.value_; }

  template <typename H>
  friend H AbslHashValue(H state, Offset a) {
    return H::combine(std::move(state), a.value_);
  }

 private:
  int64_t value_ = 0;
};

// No record gets an offset at or above this one, so that adding a batch cannot overflow.
inline constexpr Offset kOffsetLimit{int64_t{1} << 62};

// The identity of a formatted data directory: 128 random bits, not all zero.
struct DirectoryId {
  uint64_t high = 0;
  uint64_t low = 0;

  constexpr bool IsZero() const { return high == 0 && low == 0; }

  // Canonical text, 8-4-4-4-12 lower-case hexadecimal digits.
  std::string ToString() const;
  // Reads the canonical text, in upper or lower case. Empty if it is malformed or all zero.
  static std::optional<DirectoryId> Parse(const std::string& text);

  // The 16 bytes of the wire and the disk, most significant first.
  std::string ToBytes() const;
  // Reads those 16 bytes. Empty if there are more or fewer, or if they are all zero.
  static std::optional<DirectoryId> FromBytes(absl::string_view bytes);

  auto operator<=>(const DirectoryId&) const = default;
  template <typename H>
  friend H AbslHashValue(H state, const DirectoryId& a) {
    return H::combine(std::move(state), a.high, a.low);
  }
};

std::ostream& operator<<(std::ostream& out, const DirectoryId& directory);

// The identity of a replica (KIP-853): a node and one formatted directory. After its disk was
// wiped, a node is another replica, because its votes and acknowledgements are lost.
struct ReplicaKey {
  NodeId id;
  DirectoryId directory;

  auto operator<=>(const ReplicaKey&) const = default;
  template <typename H>
  friend H AbslHashValue(H state, const ReplicaKey& a) {
    return H::combine(std::move(state), a.id, a.directory);
  }
};

std::ostream& operator<<(std::ostream& out, const ReplicaKey& key);

// The permanent id of a partition: the id of its topic, which is never reused, and its index in the
// topic.
struct PartitionId {
  TopicId topic;
  uint32_t index = 0;

  auto operator<=>(const PartitionId&) const = default;
  template <typename H>
  friend H AbslHashValue(H state, const PartitionId& a) {
    return H::combine(std::move(state), a.topic, a.index);
  }
};

std::ostream& operator<<(std::ostream& out, const PartitionId& partition);

// The catalog: partition 0 of the topic `__metadata`.
inline constexpr PartitionId kMetadataPartition{TopicId(1), 0};

// The end of the first part of a log (exclusive), with the epoch of the last record before it.
// Elections compare logs in this order: first the epoch, then the offset.
struct OffsetAndEpoch {
  Offset offset;
  Epoch epoch;

  bool operator==(const OffsetAndEpoch&) const = default;
  // The epoch decides first, so the default would be wrong.
  constexpr std::strong_ordering operator<=>(const OffsetAndEpoch& other) const {
    return epoch != other.epoch ? epoch <=> other.epoch : offset <=> other.offset;
  }
};

std::ostream& operator<<(std::ostream& out, const OffsetAndEpoch& point);

}  // namespace quorum
