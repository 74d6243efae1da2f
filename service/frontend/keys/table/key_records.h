// How the records of a log stand for keys and their leases, and what clients see of them.
//
// A lease lives in headers, because compaction and backups keep those. They count only in a topic
// with key.leases, where no client can write them.
//
// Thread: pure functions.

#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "base/ids.h"
#include "base/log/record_codec.h"
#include "base/log/record_image.h"
#include "base/time.h"
#include "quorum/v1/key.pb.h"
#include "quorum/v1/log.pb.h"
#include "service/rpc/call_error.h"

namespace quorum::frontend {

inline constexpr Duration kTtlMax = std::chrono::hours(24);
// A page of List, and a message of Watch, ends once it has so many bytes.
inline constexpr size_t kKeyPageBytes = size_t{1} << 20;

struct LeaseMarks {
  // Absent for a permanent key, and if the header is malformed.
  std::optional<Duration> ttl;
  // The key's previous record had the same value and TTL.
  bool renewal = false;
  // The server has written this tombstone.
  bool expired = false;
};

// `record` is a serialized v1::Record.
LeaseMarks MarksOf(absl::string_view record);
// Notes one header in `marks`.
void ReadMark(absl::string_view name, absl::string_view value, LeaseMarks* marks);
void AddMarks(const LeaseMarks& marks, RecordFields* record);

// For messages with the fields `key` and `binary_key`, or `value` and `binary_value`.
template <typename Message>
const std::string& KeyIn(const Message& message) {
  return message.has_key() ? message.key() : message.binary_key();
}
template <typename Message>
const std::string& ValueIn(const Message& message) {
  return message.has_value() ? message.value() : message.binary_value();
}

// A copy of a record with a value.
struct KeptRecord {
  void Assign(const RecordView& record);
  RecordView View(absl::string_view key) const;

  // A serialized v1::Record.
  std::string bytes;
  Offset offset;
  Epoch epoch;
  int64_t timestamp_ms = 0;
};

// A restore or a recovery uses offsets again, so a version has the topic id and the epoch too.
std::string VersionOf(TopicId topic, const RecordView& record);
bool IsVersion(absl::string_view text);

// The entries of one partition.
struct EntryMaker {
  PartitionId partition;
  bool leases_keys = false;
  bool with_values = true;
  // Keys and values are bytes even if they are UTF-8.
  bool binary = false;

  // Takes the marks from `record.bytes`. The record must have a key.
  v1::KeyEntry Make(const RecordView& record) const;
  v1::KeyEntry Make(const RecordView& record, const LeaseMarks& marks) const;
};

// Calls `visit` for each record with a key in a serialized v1::TailResponse. `begins_batch` is true
// for the first one of each batch.
using KeyVisitor = std::function<void(const RecordView& record, bool begins_batch)>;
std::optional<CallError> VisitKeys(absl::string_view message, const KeyVisitor& visit);
// The same for a page of Read. `appended_ms` is the time of the record's batch.
using PageVisitor = std::function<void(const RecordView& record, int64_t appended_ms)>;
std::optional<CallError> VisitPageKeys(const v1::ReadResponse& page, const PageVisitor& visit);

}  // namespace quorum::frontend
