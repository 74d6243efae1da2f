// IsRecord tells whether every reader can parse a record, without copying or allocating anything.
// Every record from outside is checked, because readers of the log, protobuf included, must never
// meet bytes that they cannot parse.
//
// Unknown fields are skipped, so that a later version may add some.
//
// Thread: any; pure functions.

#pragma once

#include <cstdint>

#include "absl/strings/string_view.h"
#include "base/log/record_batch.h"
#include "base/wire.h"

namespace quorum {

// Field numbers of quorum.v1.Record and quorum.v1.Header.
namespace record_fields {
inline constexpr uint32_t kKey = 1;
inline constexpr uint32_t kValue = 2;
inline constexpr uint32_t kHeaders = 3;
inline constexpr uint32_t kTimestamp = 4;
inline constexpr uint32_t kOffsetDelta = 5;
inline constexpr uint32_t kHeaderName = 1;
inline constexpr uint32_t kHeaderValue = 2;
}  // namespace record_fields

// Returns true if `bytes` are a quorum.v1.Record with this offset delta. Each known field must have
// its type and occur once at most (headers may repeat), and the names of headers must be UTF-8.
bool IsRecord(absl::string_view bytes, uint64_t offset_delta);

// Returns true if every reader can parse all records of the batch. A RecordBatch does not promise
// this: a malformed record can have a correct checksum, and it still takes an offset. Control
// batches count as readable, because their readers check the control records. The check takes about
// 30 ns for each record.
bool IsReadable(const RecordBatch& batch);

// Calls `visit(key, record)` for each record that has a key. `batch` is a serialized batch, or the
// records of a draft. Both arguments point into it.
template <typename Visit>
void ForEachKey(absl::string_view batch, Visit visit) {
  wire::Reader records(batch);
  for (wire::Field record; records.Next(&record);) {
    if (record.number != kRecordsField) continue;
    wire::Reader fields(record.content);
    for (wire::Field field; fields.Next(&field);) {
      if (field.number != record_fields::kKey) continue;
      visit(field.content, record.content);
      break;
    }
  }
}

}  // namespace quorum
