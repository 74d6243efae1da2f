// Encodes records into a batch draft, and reads them back (quorum.v1.Record). It is written by hand
// for code that must not depend on protobuf: the shard, the tools and the tests.
//
//   RecordsBuilder builder;
//   RecordFields record;
//   record.value = "v1";
//   builder.Add(record);
//   RecordBatch batch = RecordBatch::Seal(partition, offset, epoch, builder.Finish(now_ms));
//
// Thread: plain values.

#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "base/ids.h"
#include "base/log/record_batch.h"

namespace quorum {

struct RecordHeader {
  // UTF-8, as in every proto3 string; not empty.
  std::string name;
  // An absent value is different from an empty one.
  std::optional<std::string> value;

  bool operator==(const RecordHeader&) const = default;
};

// The fields of a record that a writer sets.
struct RecordFields {
  // Absent: the record has no key. An empty key is a key.
  std::optional<std::string> key;
  // Absent: a tombstone. An empty value is a value.
  std::optional<std::string> value;
  // In the writer's order; names may repeat.
  std::vector<RecordHeader> headers;
  // Absent: the time at which the batch was made.
  std::optional<int64_t> timestamp_ms;

  bool operator==(const RecordFields&) const = default;
};

// Collects the records of one batch, in order.
class RecordsBuilder {
 public:
  // Encodes the record at the next offset of the batch.
  void Add(const RecordFields& record);

  uint32_t record_count() const { return draft_.record_count; }
  // The size of the encoded records, tags included.
  size_t size_bytes() const { return draft_.records.size(); }

  // Returns the draft with the time `now_ms`, and empties the builder. CHECK-fails if no record was
  // added.
  [[nodiscard]] BatchDraft Finish(int64_t now_ms);

 private:
  BatchDraft draft_;
  // The highest timestamp that a writer has given to a record.
  std::optional<int64_t> timestamp_ms_max_;
  // The record that is being encoded. It is a member so that its memory is reused.
  std::string scratch_;
};

// `bytes` must have passed IsRecord (record_check.h).
RecordFields DecodeCheckedRecord(absl::string_view bytes);

// A record and its place in a log.
struct DecodedRecord {
  Offset offset;
  // The record's own timestamp, or that of its batch if it has none.
  int64_t timestamp_ms = 0;
  RecordFields fields;
};

// Returns the records of a batch in order; none for a control batch. Returns DATA_LOSS if a record
// does not parse, or if its offset delta does not match its place. A RecordBatch does not exclude
// either.
absl::StatusOr<std::vector<DecodedRecord>> DecodeRecords(const RecordBatch& batch);

}  // namespace quorum
