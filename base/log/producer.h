// The producers of a partition (KIP-98), as the shard and the storage know them: the state that a
// replica keeps of each producer, and the part of a batch from which it computes that state. The
// rules are in service/shard/state/producer_states.h.
//
// Thread: plain values and pure functions.

#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "base/grant.h"
#include "base/ids.h"
#include "base/log/control_record.h"
#include "base/log/record_batch.h"
#include "base/log_point.h"

namespace quorum {

// How many of its last batches are remembered for each producer. A producer must not have more
// batches without an answer at the same time, or a retry might not be recognised.
inline constexpr size_t kProducerBatchesMax = 5;

// A batch of a producer that is in the log.
struct ProducerBatch {
  int32_t epoch = 0;
  int64_t base_sequence = 0;
  uint32_t record_count = 0;
  Offset base_offset;

  bool operator==(const ProducerBatch&) const = default;
};

// The state of a producer, computed from the log below some offset.
struct ProducerState {
  int64_t id = 0;
  // The newest epoch. Batches of lower epochs are refused.
  int32_t epoch = 0;
  // The sequence number that the next batch of `epoch` must start with. Range [0, kSequenceLimit].
  int64_t next_sequence = 0;
  // The name that is bound to the id; empty for an anonymous producer.
  std::string name;
  // The offset of the newest batch or binding of the producer, and the time of the log there.
  Offset last_offset;
  int64_t last_timestamp_ms = 0;
  // The last batches of all its epochs, oldest first, at most kProducerBatchesMax.
  std::vector<ProducerBatch> batches;
  // Present if the newest binding of the name is a grant.
  std::optional<OwnershipGrant> grant = std::nullopt;

  bool operator==(const ProducerState&) const = default;
};

// The offset up to which the producer states were computed, and the other values that are needed to
// continue from there.
struct ProducerSummary {
  Offset offset;
  // The offset after the last record that a client has written.
  Offset data_end;
  // The time of the log: the highest base_timestamp_ms of its batches, at least 0.
  int64_t timestamp_ms = 0;
  // The running digest over the base offsets and checksums of the batches. It begins with the first
  // LogPoint of the log, and is absent before.
  std::optional<uint64_t> digest = std::nullopt;
  // The size of all batches that the log has ever held. Without `digest` it is stored only from
  // format level 3 on, and reads as 0 otherwise.
  uint64_t bytes = 0;
  // Whether `bytes` includes an estimate for batches whose size was not stored. Replicas may
  // differ.
  bool bytes_estimated = false;

  friend bool operator==(const ProducerSummary& a, const ProducerSummary& b) {
    return a.offset == b.offset && a.data_end == b.data_end && a.timestamp_ms == b.timestamp_ms &&
           a.digest == b.digest && (!a.digest.has_value() || a.bytes == b.bytes);
  }
};
struct StoredProducers {
  ProducerSummary summary;
  std::vector<ProducerState> producers;
};

// The part of a batch that matters to producers, conditional appends and points.
struct BatchHeader {
  Offset base_offset;
  // The offset after the last record.
  Offset next_offset;
  bool control = false;
  int64_t base_timestamp_ms = 0;
  std::optional<ProducerStamp> producer;
  // The bindings in a control batch, with the offsets of their records.
  std::vector<std::pair<Offset, ProducerBinding>> bindings;
  // The LogPoint, if the batch holds one. It is rare and large, so it lies outside of the header.
  std::shared_ptr<const LogPoint> point = nullptr;
  int64_t max_timestamp_ms = 0;
  uint32_t crc = 0;
  // In bytes.
  uint64_t size = 0;
  Epoch leader_epoch = {};

  uint32_t record_count() const { return static_cast<uint32_t>(next_offset - base_offset); }
};

// Reads the header of a batch. Fails like DecodeControlBatch if a control batch cannot be read.
absl::StatusOr<BatchHeader> HeaderOf(const RecordBatch& batch);

}  // namespace quorum
