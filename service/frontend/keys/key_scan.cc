#include "service/frontend/keys/key_scan.h"

#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "service/base/log/record_check.h"
#include "service/base/wire.h"
#include "service/frontend/keys/key_records.h"
#include "service/frontend/read/reading.h"
#include "service/frontend/read/text_records.h"

namespace quorum::transport {
namespace {

// The fields of a serialized batch that TextRecordOf needs.
v1::RecordBatch PositionOfBatch(absl::string_view batch) {
  v1::RecordBatch header;
  wire::Reader reader(batch);
  for (wire::Field field; reader.Next(&field);) {
    const int64_t value = wire::ToSigned(field.value);
    if (field.number == v1::RecordBatch::kBaseOffsetFieldNumber) header.set_base_offset(value);
    if (field.number == v1::RecordBatch::kLeaderEpochFieldNumber) header.set_leader_epoch(value);
    if (field.number == v1::RecordBatch::kBaseTimestampMsFieldNumber) {
      header.set_base_timestamp_ms(value);
    }
  }
  return header;
}

}  // namespace

std::optional<CallError> KeyScan::Take(absl::string_view message) {
  scanned_bytes_ += message.size();
  if (scanned_bytes_ > bytes_max_) {
    return CallError(
               v1::ERROR_REASON_SCAN_LIMIT_EXCEEDED,
               absl::StrCat("Get scans at most ", bytes_max_,
                            " bytes (--scan-bytes-max), and the partition has more: raise "
                            "--table-memory. If most records are outdated, lower segment.bytes, or "
                            "set max.compaction.lag.ms"))
        .With("limit", absl::StrCat(bytes_max_));
  }
  wire::Reader reader(message);
  for (wire::Field field; reader.Next(&field);) {
    switch (field.number) {
      case v1::TailResponse::kResetFieldNumber:
        for (auto& [key, match] : matches_) match = Match();
        break;
      case v1::TailResponse::kSnapshotPieceFieldNumber:
        return UploadedSnapshot();
      case v1::TailResponse::kRecordsFieldNumber:
        return TakeRecords(field.content);
      default:
        break;
    }
  }
  return std::nullopt;
}

// Only the last record of a key in the message is parsed, because a hot key may have thousands.
std::optional<CallError> KeyScan::TakeRecords(absl::string_view records) {
  struct Place {
    absl::string_view batch;
    absl::string_view record;
  };
  std::map<absl::string_view, Place> last;
  wire::Reader reader(records);
  for (wire::Field batch; reader.Next(&batch);) {
    if (batch.number != v1::TailResponse::Records::kBatchesFieldNumber) continue;
    ForEachKey(batch.content, [&](absl::string_view key, absl::string_view record) {
      if (matches_.count(key) > 0) last[key] = Place{batch.content, record};
    });
  }
  for (const auto& [key, place] : last) {
    Match& match = matches_.find(key)->second;
    match = Match();
    v1::Record record;
    if (!record.ParseFromArray(place.record.data(), static_cast<int>(place.record.size()))) {
      return Unreadable(Offset(PositionOfBatch(place.batch).base_offset()));
    }
    if (!record.has_value()) continue;
    match.charge = memory_.Take(MemoryUse::kRecords, record.SpaceUsedLong());
    if (!match.charge) return NoMemoryForReaders();
    match.record = std::make_unique<v1::TextRecord>(
        TextRecordOf(PositionOfBatch(place.batch), std::move(record)));
  }
  return std::nullopt;
}

const v1::TextRecord* KeyScan::Find(const std::string& key) const {
  return matches_.at(key).record.get();
}

}  // namespace quorum::transport
