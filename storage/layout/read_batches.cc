#include "storage/layout/read_batches.h"

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status_macros.h"
#include "absl/strings/str_cat.h"
#include "base/log/snapshot_codec.h"
#include "storage/layout/key_codec.h"
#include "storage/layout/value_codec.h"

namespace quorum::storage {
namespace {

// A read that has found nothing may lie above the log end, or below the start.
absl::Status CheckNotTrimmed(const Image& image, const ReadRequest& request) {
  const std::string key = ReplicaKeyOf(request.partition, ReplicaField::kLogStart);
  const auto start = ReadValue(image, {ColumnFamily::kDefault, key}, DecodeReplicaStart);
  if (absl::IsNotFound(start.status())) return absl::OkStatus();
  if (!start.ok() || request.from >= start->point().offset) return start.status();
  return absl::DataLossError(absl::StrCat("Offset ", request.from.value(),
                                          " lies below the log start ",
                                          start->point().offset.value(), "."));
}

}  // namespace

// A malformed key counts too, so that the caller reports it. If it ended the scan, the rows after
// it would be lost without an error.
bool AtPartition(const Cursor& cursor, PartitionId partition) {
  return cursor.Valid() && cursor.key().substr(0, kPartitionKeySize) == PartitionKey(partition);
}

absl::StatusOr<RecordBatch> BatchAt(const Cursor& cursor, PartitionId partition) {
  const std::optional<ParsedOffsetKey> key = ParseOffsetKey(cursor.key());
  if (!key.has_value()) return absl::DataLossError("A key of the log is malformed.");
  absl::StatusOr<RecordBatch> batch = RecordBatch::Parse(partition, cursor.value());
  if (!batch.ok()) {
    return absl::DataLossError(absl::StrCat("The batch at offset ", key->offset.value(),
                                            " is corrupt: ", batch.status().message()));
  }
  if (batch->base_offset() != key->offset) {
    return absl::DataLossError(absl::StrCat("The batch under offset ", key->offset.value(),
                                            " was made for offset ", batch->base_offset().value(),
                                            "."));
  }
  return batch;
}

ReadResult ReadBatches(const Image& image, const ReadRequest& request) {
  std::vector<RecordBatch> batches;
  if (request.from >= request.end) return batches;
  const std::string end = OffsetKey(request.partition, request.end);
  const std::unique_ptr<Cursor> cursor = image.NewRangeCursor(
      ColumnFamily::kLog, {PartitionKey(request.partition), end}, request.cold);
  // Moves to the batch that contains `from`, or else to the first one above it.
  const std::string from = OffsetKey(request.partition, request.from);
  cursor->SeekForPrev(from);
  if (!AtPartition(*cursor, request.partition) && cursor->status().ok()) cursor->Seek(from);
  Offset next = request.from;
  size_t bytes = 0;
  while (AtPartition(*cursor, request.partition) && cursor->key() < end) {
    ABSL_ASSIGN_OR_RETURN(RecordBatch batch, BatchAt(*cursor, request.partition));
    cursor->Next();
    // The cursor may start at the batch before the requested ones, and only that one can end at or
    // below `from`.
    if (batches.empty() && batch.next_offset() <= request.from) continue;
    const bool continues =
        batches.empty() ? batch.base_offset() <= next : batch.base_offset() == next;
    if (!continues) {
      return absl::DataLossError(absl::StrCat("The batch that holds offset ", next.value(),
                                              " is missing; the next one starts at ",
                                              batch.base_offset().value(), "."));
    }
    if (!batches.empty() && bytes + batch.size() > request.max_bytes) break;
    bytes += batch.size();
    next = batch.next_offset();
    batches.push_back(std::move(batch));
  }
  if (!cursor->status().ok()) return cursor->status();
  if (batches.empty()) ABSL_RETURN_IF_ERROR(CheckNotTrimmed(image, request));
  return batches;
}

std::unique_ptr<Cursor> CursorOf(const Image& image, ColumnFamily family, PartitionId partition) {
  return image.NewRangeCursor(family, RangeOf(partition), /*cold=*/false);
}

absl::StatusOr<PointState> DecodeStoredPoint(PartitionId partition, absl::string_view key,
                                             absl::string_view value) {
  const ValuePlace place{ColumnFamily::kSnapshots, key};
  ABSL_ASSIGN_OR_RETURN(const std::string payload, OpenValue(place, value));
  absl::StatusOr<PointState> state = DecodePointState(payload);
  if (!state.ok() || key != PointKey(partition, state->offset())) return Malformed(place);
  return state;
}

PointResult ReadStoredPoint(const Image& image, PartitionId partition, Offset point) {
  const std::string key = PointKey(partition, point);
  std::string value;
  const absl::Status found = image.Get(ColumnFamily::kSnapshots, key, &value);
  if (absl::IsNotFound(found)) {
    return absl::DataLossError(absl::StrCat("The point at ", point.value(), " is missing."));
  }
  ABSL_RETURN_IF_ERROR(found);
  ABSL_ASSIGN_OR_RETURN(PointState state, DecodeStoredPoint(partition, key, value));
  return std::make_shared<const PointState>(std::move(state));
}

}  // namespace quorum::storage
