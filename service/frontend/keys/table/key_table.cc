#include "service/frontend/keys/table/key_table.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "base/plant.h"
#include "service/frontend/keys/table/key_records.h"
#include "service/frontend/read/tail_codec.h"

namespace quorum::frontend {

std::optional<CallError> KeyTable::Apply(absl::string_view message, const Clock& clock) {
  if (OutlineOf(message).has_reset() && !Planted(Plant::kTableKeepsRowsAtReset)) Reset();
  return VisitKeys(message, [&](const RecordView& record, bool) { Apply(record, clock); });
}

bool KeyTable::Continue(const RecordBatch& batch, const Clock& clock) {
  std::vector<RecordView> records;
  if (batch.base_offset() != position->offset || !ViewRecords(batch.bytes(), &records).ok()) {
    return false;
  }
  for (const RecordView& record : records) {
    if (record.key.has_value()) Apply(record, clock);
  }
  position = OffsetAndEpoch{batch.next_offset(), batch.epoch()};
  return true;
}

void KeyTable::Apply(const RecordView& record, const Clock& clock) {
  const std::optional<Duration> ttl =
      leases_keys_ && record.value.has_value() ? MarksOf(record.bytes).ttl : std::nullopt;
  size_t old_bytes = 0;
  auto row = rows_.lower_bound(*record.key);
  if (row == rows_.end() || row->first != *record.key) {
    row = rows_.emplace_hint(row, *record.key, KeptRecord());
  } else {
    old_bytes = kRowBytes + row->first.size() + row->second.bytes.size();
    const bool is_permanent = record.value.has_value() && !ttl.has_value();
    if (!is_permanent || !Planted(Plant::kPermanentPutKeepsLease))
      leases_.Remove(row->second.offset);
  }
  const size_t new_bytes = record.value.has_value() ? BytesOf(record) : 0;
  bytes_ = bytes_ - old_bytes + new_bytes;
  tenants_.ResizeRow(*record.key, old_bytes, new_bytes);
  if (!record.value.has_value()) {
    rows_.erase(row);
    return;
  }
  row->second.Assign(record);
  if (!ttl.has_value()) return;
  MonoTime from = clock.Now();
  if (Planted(Plant::kLeaseCountsFromTimestamp)) {
    from -= std::chrono::milliseconds(clock.WallTimeMs() - record.timestamp_ms);
  }
  leases_.Add(record, *ttl, from);
}

void KeyTable::Reset() {
  if (!rows_.empty()) {
    workers_.Post([rows = std::exchange(rows_, {}), tenants = std::exchange(tenants_, {})] {});
  }
  bytes_ = 0;
  leases_.Reset();
  position.reset();
}

std::optional<RecordView> KeyTable::Find(absl::string_view key) const {
  const auto row = rows_.find(key);
  if (row == rows_.end()) return std::nullopt;
  return row->second.View(row->first);
}

void KeyTable::Visit(absl::string_view prefix, absl::string_view from,
                     const std::function<bool(const RecordView&)>& visit) const {
  auto row = rows_.lower_bound(std::max(prefix, from));
  while (row != rows_.end() && absl::StartsWith(row->first, prefix) &&
         visit(row->second.View(row->first)))
    ++row;
}

}  // namespace quorum::frontend
