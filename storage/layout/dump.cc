#include "storage/layout/dump.h"

#include <algorithm>
#include <limits>
#include <memory>
#include <set>
#include <variant>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/string_view.h"
#include "base/cluster/founding_number.h"
#include "base/log/control_record.h"
#include "base/log/record_image.h"
#include "storage/layout/field_line.h"
#include "storage/layout/key_codec.h"
#include "storage/layout/read_batches.h"
#include "storage/layout/recover.h"
#include "storage/layout/value_codec.h"

namespace quorum::storage {
namespace {

void AddPartitionField(PartitionId partition, FieldLine* line) {
  line->AddNumber("topic", static_cast<int64_t>(partition.topic.value()));
  line->AddNumber("partition", partition.index);
}

void AddReplica(absl::string_view name, const std::optional<ReplicaKey>& key, FieldLine* line) {
  if (!key.has_value()) return;
  line->AddNumber(absl::StrCat(name, "_id"), key->id.value());
  line->AddText(absl::StrCat(name, "_directory"), key->directory.ToString());
}

std::string VoterText(const VoterSet& voters) {
  return absl::StrJoin(voters, ",", [](std::string* text, const Voter& voter) {
    absl::StrAppend(text, voter.key.id.value(), "-", voter.key.directory.ToString(), "@",
                    voter.endpoint);
  });
}

std::string KeysText(const std::vector<ReplicaKey>& keys) {
  return absl::StrJoin(keys, ",", [](std::string* text, const ReplicaKey& key) {
    absl::StrAppend(text, key.id.value(), "-", key.directory.ToString());
  });
}

// Adds the grant or the audit record of a recovery, if the batch has one.
void AddControl(const RecordBatch& batch, FieldLine* line) {
  const absl::StatusOr<std::vector<ControlRecord>> records = DecodeControlBatch(batch);
  if (!records.ok()) return;
  for (const ControlRecord& record : *records) {
    const auto* binding = std::get_if<ProducerBinding>(&record);
    if (binding != nullptr && binding->instance.has_value()) {
      line->AddText("grant", absl::CHexEscape(binding->name));
      line->AddNumber("producer_id", binding->producer_id);
      line->AddNumber("producer_epoch", binding->producer_epoch);
      line->AddText("instance", absl::StrCat(*binding->instance));
    }
    const auto* recovery = std::get_if<RecoveryRecord>(&record);
    if (recovery == nullptr) continue;
    line->AddText("recovered_by_plan", recovery->plan.ToHex());
    line->AddText("old_voters", KeysText(recovery->old_voters));
    line->AddText("lost", KeysText(recovery->lost));
  }
}

FieldLine BatchLine(PartitionId partition, const RecordBatch& batch, DumpFormat format) {
  FieldLine line(format);
  AddPartitionField(partition, &line);
  line.AddNumber("base_offset", batch.base_offset().value());
  line.AddNumber("last_offset", batch.last_offset().value());
  line.AddNumber("epoch", batch.epoch().value());
  line.AddNumber("records", batch.record_count());
  line.AddNumber("bytes", static_cast<int64_t>(batch.size()));
  line.AddNumber("max_timestamp_ms", batch.max_timestamp_ms());
  line.AddText("kind", batch.control() ? "control" : "data");
  if (batch.control()) AddControl(batch, &line);
  if (batch.producer().has_value()) {
    line.AddNumber("producer_id", batch.producer()->id);
    line.AddNumber("producer_epoch", batch.producer()->epoch);
    line.AddNumber("base_sequence", batch.producer()->base_sequence);
  }
  return line;
}

// Returns false if the records are malformed.
bool DumpRecords(const RecordBatch& batch, DumpFormat format, const LineSink& sink) {
  std::vector<RecordView> records;
  if (!ViewRecords(batch.bytes(), &records).ok()) return false;
  for (const RecordView& record : records) sink(RecordLine(record, format));
  return true;
}

FieldLine DamagedBatchLine(PartitionId partition, absl::string_view key, const absl::Status& status,
                           DumpFormat format) {
  FieldLine line(format);
  AddPartitionField(partition, &line);
  const std::optional<ParsedOffsetKey> parsed = ParseOffsetKey(key);
  if (parsed.has_value()) line.AddNumber("base_offset", parsed->offset.value());
  line.AddText("damage", std::string(status.message()));
  return line;
}

// Moves a cursor that has failed at `*offset` to a later place where it can read again. A failed
// cursor has no key, so this searches for the end of the damage. False if there is none.
bool SeekBehindDamage(PartitionId partition, Offset* offset, Cursor* cursor) {
  const auto readable = [&](int64_t at) {
    cursor->Seek(OffsetKey(partition, Offset(at)));
    return cursor->status().ok();
  };
  int64_t bad = offset->value();
  int64_t step = 1;
  for (; bad < kOffsetLimit.value() - step && !readable(bad + step); step *= 2) bad += step;
  if (bad >= kOffsetLimit.value() - step) return false;
  for (step /= 2; step > 0; step /= 2) {
    if (!readable(bad + step)) bad += step;
  }
  *offset = Offset(bad + 1);
  return readable(bad + 1);
}

// Adds nothing for a log that is kept whole.
void AddStart(const RecoveredReplica& replica, FieldLine* line) {
  const LogStart& start = replica.start;
  if (start.state != nullptr) line->AddNumber("start_epoch", start.state->epoch.value());
  if (start.image != ImageId()) {
    line->AddNumber("image_end", start.image.end.value());
    line->AddNumber("image_bytes", static_cast<int64_t>(start.image.size));
  }
  if (start.image.IsStored()) line->AddText("image_digest", start.image.digest.ToHex());
  if (!replica.points.empty()) {
    line->AddNumber("points", static_cast<int64_t>(replica.points.size()));
  }
}

FieldLine ReplicaLine(const RecoveredReplica& replica, DumpFormat format) {
  FieldLine line(format);
  AddPartitionField(replica.partition, &line);
  if (replica.tombstone) {
    line.AddText("state", "tombstone");
    return line;
  }
  line.AddText("state", replica.damage.has_value() ? "damaged" : "sound");
  line.AddNumber("log_start", replica.log_start.value());
  line.AddNumber("log_end", replica.log_end.value());
  line.AddNumber("high_watermark_bound", replica.high_watermark_bound.value());
  line.AddNumber("epoch", replica.election.epoch.value());
  line.AddText("voters", VoterText(replica.voters.Latest()));
  line.AddNumber("producers", static_cast<int64_t>(replica.producers.producers.size()));
  line.AddNumber("producers_at", replica.producers.summary.offset.value());
  AddStart(replica, &line);
  if (replica.damage.has_value()) line.AddText("damage", *replica.damage);
  return line;
}

// Checks the values of `snapshots`. Recovery does not read the manifests.
std::optional<FatalError> CheckSnapshots(const Image& image) {
  const std::unique_ptr<Cursor> cursor = image.NewCursor(ColumnFamily::kSnapshots);
  for (cursor->Seek(""); cursor->Valid(); cursor->Next()) {
    const auto payload = OpenValue({ColumnFamily::kSnapshots, cursor->key()}, cursor->value());
    if (!payload.ok()) return ErrorOfStatus(payload.status());
  }
  if (!cursor->status().ok()) return ErrorOfStatus(cursor->status());
  return std::nullopt;
}

FatalError NeverHeld() {
  return ConfigError(kBadRequest, "This directory never held that partition.");
}

// An empty log prints nothing. An error if the directory has no such replica at all.
std::optional<FatalError> CheckHeld(const Image& image, PartitionId partition) {
  std::string value;
  const absl::Status found = image.Get(ColumnFamily::kQuorumState, PartitionKey(partition), &value);
  if (absl::IsNotFound(found)) return NeverHeld();
  return found.ok() ? std::nullopt : std::optional<FatalError>(ErrorOfStatus(found));
}

}  // namespace

std::optional<FatalError> DumpNode(const Image& image, DumpFormat format, const LineSink& sink) {
  ASSIGN_OR_RETURN(const FoundStore found, ReadNodeRecords(image));
  const NodeIdentity& node = found.store.node;
  FieldLine line(format);
  line.AddText("cluster_id", node.cluster_id);
  line.AddNumber("node_id", node.node.value());
  line.AddText("directory_id", node.directory.ToString());
  line.AddNumber("incarnation", static_cast<int64_t>(node.incarnation.value()));
  line.AddNumber("lanes", node.lanes);
  line.AddNumber("catalog_position", found.store.catalog_position.value());
  line.AddNumber("synced_number", static_cast<int64_t>(found.synced_number));
  if (found.store.format_level > 0) line.AddNumber("format_level", found.store.format_level);
  if (found.store.founding_level > 0) line.AddNumber("founding_level", found.store.founding_level);
  if (const std::set<ReplicaKey>& voters = found.starts.refused_by; !voters.empty()) {
    line.AddText("refused_by", KeysText({voters.begin(), voters.end()}));
  }
  sink(line.Finish());
  return std::nullopt;
}

// Damage is not reported here, because the dump that follows meets it too.
PartitionId ExpandShortForm(const Image& image, PartitionId asked) {
  std::set<TopicId> matches;
  const std::unique_ptr<Cursor> cursor = image.NewCursor(ColumnFamily::kQuorumState);
  for (cursor->Seek(""); cursor->Valid(); cursor->Next()) {
    const std::optional<PartitionId> held = ParsePartitionKey(cursor->key());
    if (!held.has_value()) continue;
    if (held->topic == asked.topic) return asked;
    if (ShortFormOf(held->topic) == asked.topic) matches.insert(held->topic);
  }
  return matches.size() == 1 ? PartitionId{*matches.begin(), asked.index} : asked;
}

std::optional<FatalError> DumpQuorumState(const Image& image, std::optional<PartitionId> only,
                                          DumpFormat format, const LineSink& sink) {
  const std::unique_ptr<Cursor> cursor = image.NewCursor(ColumnFamily::kQuorumState);
  bool found = false;
  for (cursor->Seek(""); cursor->Valid(); cursor->Next()) {
    const std::optional<PartitionId> partition = ParsePartitionKey(cursor->key());
    if (!partition.has_value()) return DamageError(kCorrupt, "A quorum state's key is malformed.");
    if (only.has_value() && *only != *partition) continue;
    const absl::StatusOr<ElectionState> election =
        DecodeElection({ColumnFamily::kQuorumState, cursor->key()}, cursor->value());
    if (!election.ok()) return ErrorOfStatus(election.status());
    found = true;
    FieldLine line(format);
    AddPartitionField(*partition, &line);
    line.AddNumber("epoch", election->epoch.value());
    AddReplica("leader", election->leader, &line);
    AddReplica("voted", election->voted, &line);
    if (election->promised_end.has_value()) {
      line.AddNumber("promised_epoch", election->promised_end->epoch.value());
      line.AddNumber("promised_offset", election->promised_end->offset.value());
    }
    if (election->superseded) line.AddText("state", "superseded");
    sink(line.Finish());
  }
  if (!cursor->status().ok()) return ErrorOfStatus(cursor->status());
  if (only.has_value() && !found) return NeverHeld();
  return std::nullopt;
}

std::string RecordLine(const RecordView& record, DumpFormat format) {
  FieldLine line(format);
  line.AddNumber("offset", record.offset.value());
  if (record.key.has_value()) line.AddText("key", absl::CHexEscape(*record.key));
  if (record.value.has_value()) line.AddText("value", absl::CHexEscape(*record.value));
  return line.Finish();
}

std::optional<FatalError> DumpLog(const Image& image, const DumpLogRequest& request,
                                  DumpFormat format, const LineSink& sink) {
  // The last topic id is never given out, and its keys have no end.
  if (request.partition.topic == TopicId(UINT64_MAX)) return NeverHeld();
  const std::unique_ptr<Cursor> cursor = CursorOf(image, ColumnFamily::kLog, request.partition);
  const std::string from = OffsetKey(request.partition, request.from);
  // The batch that contains the first offset may start below it.
  cursor->SeekForPrev(from);
  if (cursor->status().ok() && !AtPartition(*cursor, request.partition)) cursor->Seek(from);
  const bool seen = AtPartition(*cursor, request.partition);
  uint64_t damaged = 0;
  absl::Status unread;
  Offset next = request.from;
  for (uint64_t lines = 0; lines < request.batches_max;) {
    if (const absl::Status status = cursor->status(); !status.ok()) {
      unread.Update(status);
      sink(DamagedBatchLine(request.partition, "", status, format).Finish());
      if (SeekBehindDamage(request.partition, &next, cursor.get())) continue;
    }
    if (!AtPartition(*cursor, request.partition)) break;
    const absl::StatusOr<RecordBatch> batch = BatchAt(*cursor, request.partition);
    if (!batch.ok()) {
      ++lines;
      ++damaged;
      sink(DamagedBatchLine(request.partition, cursor->key(), batch.status(), format).Finish());
    } else if (batch->next_offset() > request.from) {
      ++lines;
      sink(BatchLine(request.partition, *batch, format).Finish());
      if (request.records && !DumpRecords(*batch, format, sink)) ++damaged;
    }
    const std::optional<ParsedOffsetKey> key = ParseOffsetKey(cursor->key());
    if (key.has_value()) next = std::max(next, key->offset);
    cursor->Next();
  }
  if (request.cut_at != nullptr && AtPartition(*cursor, request.partition)) {
    const std::optional<ParsedOffsetKey> key = ParseOffsetKey(cursor->key());
    *request.cut_at = key.has_value() ? key->offset : next;
  }
  if (!unread.ok()) return ErrorOfStatus(unread);
  if (damaged > 0) return DamageError(kCorrupt, absl::StrCat(damaged, " batches are corrupt."));
  return seen ? std::nullopt : CheckHeld(image, request.partition);
}

std::optional<FatalError> VerifyImage(const Image& image, DumpFormat format, const LineSink& sink) {
  RecoveryBudget everything;
  everything.replica_bytes_min = std::numeric_limits<size_t>::max();
  ASSIGN_OR_RETURN(const FoundStore found, RecoverImage(image, everything));
  int64_t damaged = 0;
  for (const RecoveredReplica& replica : found.store.replicas) {
    if (replica.damage.has_value()) ++damaged;
    sink(ReplicaLine(replica, format).Finish());
  }
  FieldLine line(format);
  line.AddNumber("replicas", static_cast<int64_t>(found.store.replicas.size()));
  line.AddNumber("damaged", damaged);
  line.AddNumber("synced_number", static_cast<int64_t>(found.synced_number));
  sink(line.Finish());
  if (damaged > 0) return DamageError(kCorrupt, absl::StrCat(damaged, " replicas are corrupt."));
  if (!found.damage.empty()) return DamageError(kCorrupt, found.damage.front().reason);
  return CheckSnapshots(image);
}

}  // namespace quorum::storage
