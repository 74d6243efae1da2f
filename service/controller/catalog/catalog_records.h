// Encodes and decodes the records of `__metadata` (proto/quorum/storage/v1/storage.proto). Each
// record has a key, so that ordinary compaction of the log serves as the catalog's snapshot.
//
// Thread: pure functions.

#pragma once

#include <optional>

#include "absl/status/statusor.h"
#include "base/log/record_batch.h"
#include "base/log/record_codec.h"
#include "service/controller/catalog/catalog.h"

namespace quorum::controller {

// Whether a restored partition may begin there. Half of all offsets and epochs stay for its future.
bool IsLegalOrigin(OffsetAndEpoch origin);

// The record in the form in which a client appends it to a log.
RecordFields EncodeCatalogRecord(const CatalogRecord& record);

// A tombstone for a partition that is deleted with its topic.
RecordFields EncodePartitionTombstone(PartitionId partition);

// The record. Absent for the tombstone of a partition, because the deletion of the topic has
// already said the same. DATA_LOSS if the record cannot be read. UNIMPLEMENTED if its kind or
// version is newer than this program. The node must then stop acting on the catalog, because
// without this record its catalog would differ from that of its peers.
absl::StatusOr<std::optional<CatalogRecord>> DecodeCatalogRecord(const RecordFields& fields);

}  // namespace quorum::controller
