// Reads batches from an image, as LogReader promises it, for any store.
//
// Thread: pure functions over the image.

#pragma once

#include <memory>

#include "storage/api/log_reader.h"
#include "storage/layout/image.h"

namespace quorum::storage {

// Answers `request` as LogReader does. Checks the checksum and the place of each batch, and that no
// batch is missing between them.
ReadResult ReadBatches(const Image& image, const ReadRequest& request);

// Answers as LogReader::ReadPoint does.
PointResult ReadStoredPoint(const Image& image, PartitionId partition, Offset point);

// The state in a value of the family `snapshots`, checked against its key.
absl::StatusOr<PointState> DecodeStoredPoint(PartitionId partition, absl::string_view key,
                                             absl::string_view value);

// The batch at the cursor, checked against its key. DATA_LOSS if the checksum does not match, or if
// the batch belongs to another partition or another offset.
absl::StatusOr<RecordBatch> BatchAt(const Cursor& cursor, PartitionId partition);

// True if the cursor is at a key of the partition, in a family that is keyed by partition and
// offset.
bool AtPartition(const Cursor& cursor, PartitionId partition);

// A cursor for the keys of one partition. A damaged batch of a neighbour does not disturb it.
std::unique_ptr<Cursor> CursorOf(const Image& image, ColumnFamily family, PartitionId partition);

}  // namespace quorum::storage
