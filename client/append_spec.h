// AppendSpec: one append. Its records go into the log together or not at all.
//
// Thread: plain values.

#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "client/partition_name.h"
#include "quorum/v1/record.pb.h"

namespace quorum::client {

// The largest total size of the records of one append, in bytes on the wire. The producer refuses a
// larger append without sending it. The servers' own limits are lower, unless they were raised.
inline constexpr size_t kAppendBytesMax = (size_t{16} << 20) - (size_t{64} << 10);

struct AppendSpec {
  PartitionName partition;
  // At least one. They get consecutive offsets. Leave `offset_delta` unset.
  std::vector<v1::Record> records;
  // Append only if the log reaches this offset and no record of a client lies at or above it.
  // Otherwise the append is refused with OFFSET_MISMATCH, whose metadata name the log's committed
  // end as `log_end`. Empty: no condition.
  std::optional<Offset> expected_offset = {};
  // The only epoch in which the append may happen; in another one it is refused with
  // FENCED_LEADER_EPOCH. Empty: any epoch.
  std::optional<Epoch> leader_epoch = {};
  // The time from Append until the outcome; empty: ProducerOptions::timeout. Positive.
  std::optional<Duration> timeout = {};
  // True: `expected_offset` is a condition on the keys of `records`. Records of other keys need not
  // break it. CompareAndSet (get.h) fills this and the conditions.
  bool same_keys = false;
  // The id that the topic must have; empty: the one that the producer is bound to.
  std::optional<uint64_t> topic_id = {};
};

// A record with a value, and with or without a key.
inline v1::Record RecordOf(std::string value) {
  v1::Record record;
  record.set_value(std::move(value));
  return record;
}
inline v1::Record RecordOf(std::string key, std::string value) {
  v1::Record record = RecordOf(std::move(value));
  record.set_key(std::move(key));
  return record;
}

}  // namespace quorum::client
