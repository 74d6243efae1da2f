// Restores what a replica knows about producers, so that it still recognises repeated and outdated
// batches after a restart.
//
// The state of all producers follows from the log, but reading the whole log at each start would
// take too long. So the replica stores the state from time to time, with the offset that it belongs
// to: the summary. Recovery reads the stored state, and then the headers of all batches from that
// offset to the log end. The shard applies these headers to the state
// (service/shard/state/producer_states.h).
//
// Every producer must be older than the summary's offset, and the batches must follow it without a
// gap. Otherwise the replica could accept a batch twice, so it counts as damaged.

#include "storage/layout/producer_recovery.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/status/status_macros.h"
#include "absl/strings/str_cat.h"
#include "storage/layout/key_codec.h"
#include "storage/layout/producer_codec.h"
#include "storage/layout/read_batches.h"
#include "storage/layout/value_codec.h"

namespace quorum::storage {
namespace {

absl::Status ReadStored(const Image& image, RecoveredReplica* replica) {
  const std::unique_ptr<Cursor> cursor =
      CursorOf(image, ColumnFamily::kProducers, replica->partition);
  cursor->Seek(PartitionKey(replica->partition));
  if (!AtPartition(*cursor, replica->partition)) {
    if (!cursor->status().ok() || replica->log_start == Offset(0)) return cursor->status();
    return absl::DataLossError("The producers of the log below its start are missing.");
  }
  if (cursor->key().size() != kPartitionKeySize) {
    return absl::DataLossError("There are producers, but not up to which offset.");
  }
  // The summary is the first value of the partition, because its key is the partition alone.
  ABSL_ASSIGN_OR_RETURN(
      replica->producers.summary,
      DecodeProducerSummary({ColumnFamily::kProducers, cursor->key()}, cursor->value()));
  for (cursor->Next(); AtPartition(*cursor, replica->partition); cursor->Next()) {
    const std::optional<ParsedProducerKey> key = ParseProducerKey(cursor->key());
    if (!key.has_value()) return absl::DataLossError("A key of producers is malformed.");
    ABSL_ASSIGN_OR_RETURN(
        ProducerState producer,
        DecodeProducer({ColumnFamily::kProducers, cursor->key()}, cursor->value()));
    producer.id = key->producer_id;
    if (producer.last_offset >= replica->producers.summary.offset) {
      return absl::DataLossError(absl::StrCat("Producer ", producer.id, " is newer than offset ",
                                              replica->producers.summary.offset.value(),
                                              ", which the producers are stored for."));
    }
    replica->producers.producers.push_back(std::move(producer));
  }
  return cursor->status();
}

// A committed batch without a producer or a binding. Several of these in a row have the same effect
// as one, so their headers are merged. Others stay separate, because an uncommitted batch may still
// be truncated.
bool IsPlain(const BatchHeader& header, Offset committed) {
  return !header.producer.has_value() && header.bindings.empty() && header.next_offset <= committed;
}

void AddHeader(BatchHeader header, Offset committed, std::vector<BatchHeader>* headers) {
  const bool joins = !headers->empty() && IsPlain(header, committed) &&
                     IsPlain(headers->back(), committed) &&
                     headers->back().control == header.control;
  if (!joins) {
    headers->push_back(std::move(header));
    return;
  }
  BatchHeader& last = headers->back();
  last.next_offset = header.next_offset;
  last.base_timestamp_ms = std::max(last.base_timestamp_ms, header.base_timestamp_ms);
  last.max_timestamp_ms = header.max_timestamp_ms;
  last.size += header.size;
}

absl::Status ReadPoints(const Image& image, RecoveredReplica* replica) {
  const KeyRange range = PointsOf(replica->partition);
  const std::unique_ptr<Cursor> cursor =
      CursorOf(image, ColumnFamily::kSnapshots, replica->partition);
  for (cursor->Seek(range.begin); AtPartition(*cursor, replica->partition); cursor->Next()) {
    ABSL_ASSIGN_OR_RETURN(PointState state,
                          DecodeStoredPoint(replica->partition, cursor->key(), cursor->value()));
    const Offset point = state.offset();
    if (point > replica->log_end) {
      return absl::DataLossError(absl::StrCat("The log ends at ", replica->log_end.value(),
                                              " but had a point at ", point.value(), "."));
    }
    // The shard computes a point above the stored producers again, when it commits the headers.
    if (point <= replica->log_start || point > replica->producers.summary.offset) continue;
    replica->points.push_back(WithoutProducers(std::move(state)));
  }
  return cursor->status();
}

absl::Status ReadHeaders(const Image& image, RecoveredReplica* replica) {
  const std::unique_ptr<Cursor> cursor = CursorOf(image, ColumnFamily::kLog, replica->partition);
  Offset next = replica->producers.summary.offset;
  // From the first point on, the running digest needs the checksum of each batch.
  bool digested = replica->producers.summary.digest.has_value();
  for (cursor->Seek(OffsetKey(replica->partition, next)); AtPartition(*cursor, replica->partition);
       cursor->Next()) {
    ABSL_ASSIGN_OR_RETURN(const RecordBatch batch, BatchAt(*cursor, replica->partition));
    if (batch.base_offset() != next) break;
    ABSL_ASSIGN_OR_RETURN(BatchHeader header, HeaderOf(batch));
    next = batch.next_offset();
    digested = digested || header.point != nullptr;
    if (digested) {
      replica->batches_above.push_back(std::move(header));
    } else {
      AddHeader(std::move(header), replica->high_watermark_bound, &replica->batches_above);
    }
  }
  if (!cursor->status().ok()) return cursor->status();
  if (next == replica->log_end) return absl::OkStatus();
  return absl::DataLossError(absl::StrCat(
      "The producers are stored for offset ", replica->producers.summary.offset.value(),
      ", but the log cannot be read on from ", next.value(), "."));
}

}  // namespace

absl::Status RecoverProducers(const Image& image, RecoveredReplica* replica) {
  ABSL_RETURN_IF_ERROR(ReadStored(image, replica));
  const Offset stored = replica->producers.summary.offset;
  if (stored < replica->log_start || stored > replica->log_end) {
    return absl::DataLossError(absl::StrCat("The producers are stored for offset ", stored.value(),
                                            ", which is not in the log."));
  }
  if (absl::Status points = ReadPoints(image, replica); !points.ok()) return points;
  return ReadHeaders(image, replica);
}

}  // namespace quorum::storage
