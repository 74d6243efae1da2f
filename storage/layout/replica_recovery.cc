// Rebuilds one replica, and decides whether its log can be trusted.
//
// Reading all logs at each start would take too long, so only the end of each log is read, from the
// last batch backwards. A log that has lost batches at its end looks intact. So it is compared with
// facts that are stored elsewhere: the lower bounds of its end and of its high watermark, the
// leader epochs and the voter sets. If one of them lies above the log end, batches were lost.
//
// Such damage concerns this replica only: it is quarantined, and the rest of the node starts. One
// case is worse. If the log holds a higher epoch than the quorum state, the quorum state was rolled
// back, so votes may be forgotten and the whole store is refused.

#include "storage/layout/replica_recovery.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <variant>
#include <vector>

#include "absl/status/status_macros.h"
#include "absl/strings/str_cat.h"
#include "base/log/control_record.h"
#include "storage/api/write_set.h"
#include "storage/layout/key_codec.h"
#include "storage/layout/producer_recovery.h"
#include "storage/layout/read_batches.h"

namespace quorum::storage {
namespace {

// Each batch is a read of its own, so a log of small batches would otherwise slow down the start.
constexpr size_t kBatchCostMin = 1 << 10;

// The functions below return DATA_LOSS for damage of the replica, and UNIMPLEMENTED for an unknown
// version.

absl::Status ReadLeaderEpochs(const Image& image, RecoveredReplica* replica) {
  const std::unique_ptr<Cursor> cursor =
      CursorOf(image, ColumnFamily::kLeaderEpochs, replica->partition);
  auto& epochs = replica->leader_epochs;
  for (cursor->Seek(PartitionKey(replica->partition)); AtPartition(*cursor, replica->partition);
       cursor->Next()) {
    ABSL_ASSIGN_OR_RETURN(
        const int64_t epoch,
        DecodeNumber({ColumnFamily::kLeaderEpochs, cursor->key()}, cursor->value()));
    const std::optional<ParsedOffsetKey> key = ParseOffsetKey(cursor->key());
    if (!key.has_value() || (!epochs.empty() && Epoch(epoch) <= epochs.back().first)) {
      return absl::DataLossError(absl::StrCat("The leader epochs do not rise at ", epoch, "."));
    }
    if (key->offset < replica->log_start ||
        (replica->start.state != nullptr && Epoch(epoch) <= replica->start.state->epoch)) {
      return absl::DataLossError(
          absl::StrCat("Leader epoch ", epoch, " lies below the log start."));
    }
    epochs.emplace_back(Epoch(epoch), key->offset);
  }
  return cursor->status();
}

absl::Status ReadVoters(const Image& image, RecoveredReplica* replica) {
  const std::unique_ptr<Cursor> cursor = CursorOf(image, ColumnFamily::kVoters, replica->partition);
  for (cursor->Seek(PartitionKey(replica->partition)); AtPartition(*cursor, replica->partition);
       cursor->Next()) {
    ABSL_ASSIGN_OR_RETURN(VoterSet voters,
                          DecodeVoters({ColumnFamily::kVoters, cursor->key()}, cursor->value()));
    const std::optional<ParsedOffsetKey> key = ParseOffsetKey(cursor->key());
    if (!key.has_value()) return absl::DataLossError("A key of voters is malformed.");
    if (key->offset < replica->log_start) {
      return absl::DataLossError("A voter set lies below the log start.");
    }
    replica->voters.Append(key->offset, std::move(voters));
  }
  return cursor->status();
}

// The epoch of the record at `offset` according to the leader epochs and the start.
Epoch EpochAt(const RecoveredReplica& replica, Offset offset) {
  Epoch epoch = replica.start.point().epoch;
  for (const auto& [candidate, start] : replica.leader_epochs) {
    if (start > offset) break;
    epoch = candidate;
  }
  return epoch;
}

// The family `voters` repeats what the log says. A replica that has lost a row of it would count
// the votes of an older set, so the set of each checked batch must have its row.
absl::Status CheckVoterRows(const RecoveredReplica& replica, const RecordBatch& batch) {
  if (!batch.control()) return absl::OkStatus();
  ABSL_ASSIGN_OR_RETURN(const std::vector<ControlRecord> records, DecodeControlBatch(batch));
  const VotersRecord* last = nullptr;
  for (const ControlRecord& record : records) {
    if (const auto* set = std::get_if<VotersRecord>(&record)) last = set;
  }
  if (last == nullptr || replica.voters.At(batch.next_offset()) == last->voters) {
    return absl::OkStatus();
  }
  return absl::DataLossError(absl::StrCat("The batch at ", batch.base_offset().value(),
                                          " changes the voters, but the stored voters do not."));
}

// Checks one batch. `next` is the offset at which the batch after it starts; absent for the last
// batch.
absl::Status CheckBatch(const RecoveredReplica& replica, const RecordBatch& batch,
                        std::optional<Offset> next) {
  const Offset base = batch.base_offset();
  if (next.has_value() && batch.next_offset() != *next) {
    return absl::DataLossError(absl::StrCat("The log has a gap or an overlap between ",
                                            batch.next_offset().value(), " and ", next->value(),
                                            "."));
  }
  if (EpochAt(replica, base) != batch.epoch() ||
      EpochAt(replica, batch.last_offset()) != batch.epoch()) {
    return absl::DataLossError(absl::StrCat("The batch at ", base.value(), " is of epoch ",
                                            batch.epoch().value(),
                                            ", which the leader epochs contradict."));
  }
  return absl::OkStatus();
}

// Reads the log backwards from its end until `tail_bytes` are checked, and sets log_end.
// `last_is_sound` becomes true if the last batch passes its checks.
absl::Status CheckTail(const Image& image, size_t tail_bytes, RecoveredReplica* replica,
                       bool* last_is_sound) {
  const std::unique_ptr<Cursor> cursor = CursorOf(image, ColumnFamily::kLog, replica->partition);
  replica->log_end = replica->log_start;
  std::optional<Offset> next;
  size_t bytes = 0;
  for (cursor->SeekForPrev(OffsetKey(replica->partition, kOffsetLimit));
       AtPartition(*cursor, replica->partition) && bytes < tail_bytes; cursor->Prev()) {
    ABSL_ASSIGN_OR_RETURN(const RecordBatch batch, BatchAt(*cursor, replica->partition));
    // The batch has a sound checksum, so the replica has been in that epoch.
    if (batch.epoch() > replica->election.epoch) replica->election_damaged = true;
    if (!next.has_value()) {
      replica->log_end = batch.next_offset();
      replica->last_timestamp_ms = batch.max_timestamp_ms();
    }
    const absl::Status rows = CheckVoterRows(*replica, batch);
    if (!rows.ok()) replica->voters_unknown = true;
    ABSL_RETURN_IF_ERROR(CheckBatch(*replica, batch, next));
    ABSL_RETURN_IF_ERROR(rows);
    *last_is_sound = true;
    next = batch.base_offset();
    bytes += std::max(batch.size(), kBatchCostMin);
  }
  return cursor->status();
}

absl::Status CheckFirstBatch(const Image& image, const RecoveredReplica& replica) {
  const std::unique_ptr<Cursor> cursor = CursorOf(image, ColumnFamily::kLog, replica.partition);
  cursor->Seek(PartitionKey(replica.partition));
  if (!AtPartition(*cursor, replica.partition)) return cursor->status();
  const std::optional<ParsedOffsetKey> key = ParseOffsetKey(cursor->key());
  if (!key.has_value() || key->offset != replica.log_start) {
    return absl::DataLossError(absl::StrCat("The log starts at ", replica.log_start.value(),
                                            ", its first batch does not."));
  }
  return absl::OkStatus();
}

// Compares the leader epochs, the voter sets and the lower bounds with the log end.
absl::Status CheckShape(const ReplicaRecords& records, const RecoveredReplica& replica) {
  const Offset end = replica.log_end;
  if (end < records.end_bound) {
    return absl::DataLossError(absl::StrCat("The log ends at ", end.value(), " but once reached ",
                                            records.end_bound.value(), "."));
  }
  if (end < records.high_watermark_bound) {
    return absl::DataLossError(absl::StrCat("The log ends at ", end.value(),
                                            " but was committed up to ",
                                            records.high_watermark_bound.value(), "."));
  }
  if (!replica.leader_epochs.empty() && replica.leader_epochs.back().second >= end) {
    return absl::DataLossError("A leader epoch starts at or above the log end.");
  }
  if (replica.voters.LatestOffset().has_value() && *replica.voters.LatestOffset() >= end) {
    return absl::DataLossError("A voter set lies at or above the log end.");
  }
  return absl::OkStatus();
}

absl::Status TakeStart(const ReplicaRecords& records, RecoveredReplica* replica) {
  replica->start = records.start.value_or(LogStart());
  if (const SharedPoint& state = replica->start.state; state != nullptr) {
    replica->log_start = state->offset();
    replica->last_timestamp_ms = state->max_timestamp_ms;
    if (state->voters.has_value()) {
      replica->voters.Append(state->voters->first, state->voters->second);
    }
  }
  if (records.damage.has_value()) return absl::DataLossError(*records.damage);
  if (!records.start.has_value()) return absl::DataLossError("The log start is missing.");
  return absl::OkStatus();
}

// The shard opens a damaged replica too, in order to refill it. So the parts that were read must
// not contradict each other.
void DropContradictions(RecoveredReplica* replica) {
  auto& epochs = replica->leader_epochs;
  while (!epochs.empty() && epochs.back().second >= replica->log_end) epochs.pop_back();
  replica->points.clear();
  replica->batches_above.clear();
  const SharedPoint& state = replica->start.state;
  replica->producers =
      state == nullptr ? StoredProducers() : StoredProducers{state->summary, state->producers};
}

absl::Status RebuildLog(const Image& image, const ReplicaRecords& records, size_t tail_bytes,
                        RecoveredReplica* replica) {
  absl::Status status = TakeStart(records, replica);
  status.Update(ReadLeaderEpochs(image, replica));
  absl::Status voters = ReadVoters(image, replica);
  replica->has_voter_row_sum = records.voter_row_sum.has_value();
  if (replica->has_voter_row_sum &&
      *records.voter_row_sum != VoterRowSum(replica->voters, replica->log_start)) {
    voters.Update(absl::DataLossError("The stored voter sets differ from their stored sum."));
  }
  status.Update(voters);
  // The start holds the voter set that was in force there.
  replica->voters_unknown = !voters.ok() || records.voters_damaged || !records.start.has_value();
  const bool rows_are_sound = status.ok();
  bool last_is_sound = false;
  status.Update(CheckTail(image, tail_bytes, replica, &last_is_sound));
  status.Update(CheckFirstBatch(image, *replica));
  const absl::Status shape = CheckShape(records, *replica);
  status.Update(shape);
  // Damage of the producers or points, which are read later, may mean that the end is lost.
  replica->end_is_sound = !status.ok() && rows_are_sound && last_is_sound && shape.ok();
  return status;
}

}  // namespace

FatalOr<RecoveredReplica> RecoverReplica(const Image& image, PartitionId partition,
                                         const ReplicaRecords& records, size_t tail_bytes) {
  RecoveredReplica result;
  result.partition = partition;
  result.election = *records.election;
  result.tombstone = records.birth->tombstone;
  if (result.tombstone) return result;
  result.voters = VoterSetHistory(records.birth->initial_voters);
  const absl::Status status = RebuildLog(image, records, tail_bytes, &result);
  if (absl::IsUnimplemented(status)) return ErrorOfStatus(status);
  if (!status.ok()) result.damage = std::string(status.message());
  result.log_end = std::max(result.log_end, result.log_start);
  result.high_watermark_bound =
      std::clamp(records.high_watermark_bound, result.log_start, result.log_end);
  if (status.ok()) {
    const absl::Status producers = RecoverProducers(image, &result);
    if (absl::IsUnimplemented(producers)) return ErrorOfStatus(producers);
    if (!producers.ok()) result.damage = std::string(producers.message());
  }
  const Epoch last_epoch = EpochAt(result, kOffsetLimit);
  if (result.damage.has_value()) DropContradictions(&result);
  if (last_epoch > result.election.epoch) {
    return DamageError(
        kQuorumStateBehindLog,
        absl::StrCat("The log of replica ", partition.topic.value(), "-", partition.index,
                     " holds epoch ", last_epoch.value(), ", its quorum state only ",
                     result.election.epoch.value(), ": votes may be forgotten."));
  }
  return result;
}

}  // namespace quorum::storage
