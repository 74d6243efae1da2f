#include "service/frontend/keys/key_table.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "absl/strings/match.h"
#include "service/base/log/record_check.h"
#include "service/base/plant.h"
#include "service/base/wire.h"
#include "service/frontend/keys/key_records.h"
#include "service/frontend/read/tail_codec.h"

namespace quorum::transport {

std::optional<CallError> KeyTable::Apply(absl::string_view message, const Clock& clock) {
  if (OutlineOf(message).has_reset() && !Planted(Plant::kTableKeepsRowsAtReset)) Reset();
  return VisitKeys(message, [&](const RecordView& record, bool) { Apply(record, clock); });
}

void KeyTable::Apply(const RecordView& record, const Clock& clock) {
  const std::optional<Duration> ttl =
      leases_keys_ && record.value.has_value() ? MarksOf(record.bytes).ttl : std::nullopt;
  auto row = rows_.lower_bound(*record.key);
  if (row == rows_.end() || row->first != *record.key) {
    row = rows_.emplace_hint(row, *record.key, Row());
  } else {
    bytes_ -= kRowBytes + row->first.size() + row->second.record.size();
    const bool is_permanent = record.value.has_value() && !ttl.has_value();
    if (!is_permanent || !Planted(Plant::kPermanentPutKeepsLease))
      leases_.Remove(row->second.offset);
  }
  if (!record.value.has_value()) {
    rows_.erase(row);
    return;
  }
  // A new string, because the old one would keep the memory of a larger value.
  std::string(record.bytes).swap(row->second.record);
  row->second.offset = record.offset;
  row->second.epoch = record.epoch;
  row->second.timestamp_ms = record.timestamp_ms;
  bytes_ += kRowBytes + row->first.size() + record.bytes.size();
  if (!ttl.has_value()) return;
  MonoTime from = clock.Now();
  if (Planted(Plant::kLeaseCountsFromTimestamp)) {
    from -= std::chrono::milliseconds(clock.WallTimeMs() - record.timestamp_ms);
  }
  leases_.Add(record, *ttl, from);
}

void KeyTable::Reset() {
  if (!rows_.empty()) discard_(std::make_shared<Rows>(std::exchange(rows_, {})));
  bytes_ = 0;
  leases_.Reset();
  position.reset();
}

RecordView KeyTable::ViewOf(const Rows::value_type& row) {
  const Row& stored = row.second;
  RecordView view{stored.offset, stored.epoch, stored.timestamp_ms, row.first, {}, stored.record};
  wire::Reader reader(stored.record);
  for (wire::Field field; reader.Next(&field);) {
    if (field.number == record_fields::kValue) view.value = field.content;
  }
  return view;
}

std::optional<RecordView> KeyTable::Find(absl::string_view key) const {
  const auto row = rows_.find(key);
  if (row == rows_.end()) return std::nullopt;
  return ViewOf(*row);
}

void KeyTable::Visit(absl::string_view prefix, absl::string_view from,
                     const std::function<bool(const RecordView&)>& visit) const {
  auto row = rows_.lower_bound(std::max(prefix, from));
  while (row != rows_.end() && absl::StartsWith(row->first, prefix) && visit(ViewOf(*row))) ++row;
}

}  // namespace quorum::transport
