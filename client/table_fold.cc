#include "client/table_fold.h"

#include <variant>

#include "absl/strings/str_cat.h"

namespace quorum::client {
namespace {

// The memory that a row takes in addition to its key and value.
constexpr size_t kRowBytes = 128;

size_t BytesOf(const std::string& key, const std::string& value) {
  return kRowBytes + key.size() + value.size();
}

}  // namespace

TableFold::TableFold(PartitionName partition, Options options, TableState saved)
    : partition_(std::move(partition)), options_(std::move(options)), shown_{std::move(saved)} {
  for (const auto& [key, row] : state().rows) shown_.bytes += BytesOf(key, row.value);
}

TailSpec TableFold::Rest() const {
  TailSpec spec{partition_, state().next_offset};
  spec.topic_id = state().topic_id;
  spec.last_epoch = state().last_epoch;
  spec.last_used = shown_.last_used;
  spec.tell_replayed = false;
  return spec;
}

Result<bool> TableFold::Handle(TailEvent& next) {
  Result<bool> result = std::visit([this](auto& event) { return Take(event); }, next);
  if (!result.ok()) {
    in_snapshot_ = false;
    aside_.reset();
  }
  return result;
}

const TableRow* TableFold::Find(const std::string& key) const {
  const auto found = state().rows.find(key);
  return found == state().rows.end() ? nullptr : &found->second;
}

Result<bool> TableFold::Take(TailRecords& event) {
  for (TailRecord& record : event.records) {
    if (Apply(&record)) continue;
    return ClientError(google::rpc::RESOURCE_EXHAUSTED,
                       absl::StrCat("the table of ", partition_.ToString(), " needs more than ",
                                    options_.bytes_max,
                                    " bytes of memory; keep fewer keys, or allow more memory"));
  }
  Reach(event.next_offset, event.last_epoch);
  return true;
}

Result<bool> TableFold::Take(const TailProgress& event) {
  shown_.state.topic_id = event.topic_id;
  return event.next_offset.has_value() && Reach(*event.next_offset, event.last_epoch);
}

Result<bool> TableFold::Take(const TailReset& event) {
  if (event.kind == v1::SNAPSHOT_KIND_UPLOADED) return Take(TailSnapshotPiece());
  aside_ = Version();
  in_snapshot_ = event.snapshot;
  Reach(event.offset, event.last_epoch);
  return true;
}

Result<bool> TableFold::Take(const TailSnapshotPiece&) {
  return ClientError(google::rpc::FAILED_PRECONDITION,
                     absl::StrCat(partition_.ToString(),
                                  " begins with the snapshot of an application, which has no keys; "
                                  "a table needs a topic with cleanup.policy=compact"));
}

Result<bool> TableFold::Take(const TailSnapshotEnd& event) {
  in_snapshot_ = false;
  Reach(event.next_offset, event.last_epoch);
  return true;
}

bool TableFold::Apply(TailRecord* record) {
  const std::string& key = record->record.key();
  if (!record->record.has_key() || (options_.keeps && !options_.keeps(key))) return true;
  Version& version = loading() ? *aside_ : shown_;
  auto& rows = version.state.rows;
  const auto old = rows.find(key);
  const bool tombstone = !record->record.has_value();
  if (tombstone && old == rows.end()) return true;
  size_t bytes = version.bytes;
  if (old != rows.end()) bytes -= BytesOf(key, old->second.value);
  if (!tombstone) bytes += BytesOf(key, record->record.value());
  if (bytes > options_.bytes_max) return false;
  version.bytes = bytes;
  if (tombstone) {
    rows.erase(old);
  } else {
    rows.insert_or_assign(old, key,
                          TableRow{std::move(*record->record.mutable_value()), record->offset});
  }
  if (loading()) return true;
  shown_.state.next_offset = record->offset + 1;
  shown_.state.last_epoch = record->leader_epoch;
  shown_.last_used.reset();
  if (options_.on_change) options_.on_change(key, Find(key));
  return true;
}

bool TableFold::Reach(Offset offset, std::optional<Epoch> epoch) {
  if (in_snapshot_) return false;
  TableState& filled = (loading() ? *aside_ : shown_).state;
  Offset& next = filled.next_offset;
  const bool further = offset > next;
  if (further && !loading() && !shown_.last_used.has_value()) {
    shown_.last_used = TailPosition{next, filled.last_epoch};
  }
  // The position goes back if a recovery has given up records that changed no row.
  next = offset;
  filled.last_epoch = epoch;
  // The snapshot of a replica that lags can be older than the rows. Its log then closes the gap.
  if (loading() && next >= state().next_offset) Swap();
  return further;
}

void TableFold::Swap() {
  aside_->state.topic_id = state().topic_id;
  const TableState before = std::exchange(shown_, std::move(*aside_)).state;
  aside_.reset();
  if (!options_.on_change) return;
  for (const auto& [key, row] : before.rows) {
    if (Find(key) == nullptr) options_.on_change(key, nullptr);
  }
  for (const auto& [key, row] : state().rows) {
    const auto old = before.rows.find(key);
    // After a recovery from a lost majority, another record may have the old offset.
    const bool same = old != before.rows.end() && old->second.offset == row.offset &&
                      old->second.value == row.value;
    if (!same) options_.on_change(key, &row);
  }
}

}  // namespace quorum::client
