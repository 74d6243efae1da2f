#include "client/cpp/read/table_fold.h"

#include <set>
#include <string_view>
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
    : partition_(std::move(partition)), options_(std::move(options)), visible_{std::move(saved)} {
  for (const auto& [key, row] : state().rows) visible_.bytes += BytesOf(key, row.value);
}

TailSpec RestOf(const PartitionName& partition, const TableState& state) {
  TailSpec spec{partition, state.next_offset};
  spec.topic_id = state.topic_id;
  spec.last_epoch = state.last_epoch;
  spec.tell_replayed = false;
  spec.restored_offsets = false;
  return spec;
}

TailSpec TableFold::Rest() const {
  TailSpec spec = RestOf(partition_, state());
  spec.last_used = visible_.last_used;
  return spec;
}

Result<bool> TableFold::Handle(TailEvent& next) {
  Result<bool> result = std::visit([this](auto& event) { return Take(event); }, next);
  if (!result.ok()) {
    in_snapshot_ = false;
    rebuilding_.reset();
    DropBatch();
  }
  return result;
}

const TableRow* TableFold::Find(const std::string& key) const {
  const auto found = state().rows.find(key);
  return found == state().rows.end() ? nullptr : &found->second;
}

Result<bool> TableFold::Take(TailRecords& event) {
  auto start = event.batch_starts.begin();
  for (size_t index = 0; index < event.records.size(); ++index) {
    for (; start != event.batch_starts.end() && *start <= index; ++start) {
      if (!ApplyBatch()) return FullError();
    }
    const v1::Record& record = event.records[index].record;
    if (!record.has_key() || (options_.keeps && !options_.keeps(record.key()))) continue;
    batch_bytes_ += BytesOf(record.key(), record.value());
    batch_.push_back(std::move(event.records[index]));
  }
  // Parts of several batches in a row look like one batch, so their memory has a limit too.
  if (event.cut && batch_bytes_ <= options_.bytes_max) {
    cut_at_ = event.next_offset;
    return true;
  }
  if (!ApplyBatch()) return FullError();
  Reach(event.next_offset, event.last_epoch);
  return true;
}

Result<bool> TableFold::Take(const TailProgress& event) {
  visible_.state.topic_id = event.topic_id;
  if (!event.next_offset.has_value()) return false;
  if (event.next_offset == cut_at_ && event.next_offset != event.high_watermark) return false;
  const bool was_cut = cut_at_.has_value();
  if (!ApplyBatch()) return FullError();
  return Reach(*event.next_offset, event.last_epoch) || was_cut;
}

Result<bool> TableFold::Take(const TailReset& event) {
  if (event.kind == v1::SNAPSHOT_KIND_UPLOADED) return Take(TailSnapshotPiece());
  DropBatch();
  rebuilding_ = Version();
  in_snapshot_ = event.snapshot;
  Reach(event.offset, event.last_epoch);
  return true;
}

Result<bool> TableFold::Take(const TailSnapshotPiece&) {
  return ClientError(google::rpc::FAILED_PRECONDITION,
                     absl::StrCat(partition_.ToString(),
                                  " begins with an uploaded snapshot, which has no keys; "
                                  "a table needs a topic with cleanup.policy=compact"));
}

Result<bool> TableFold::Take(const TailSnapshotEnd& event) {
  in_snapshot_ = false;
  Reach(event.next_offset, event.last_epoch);
  return true;
}

bool TableFold::ApplyBatch() {
  Version& version = loading() ? *rebuilding_ : visible_;
  if (!BatchFits(version)) return false;
  std::vector<std::pair<std::string, std::optional<TableRow>>> changes;
  for (TailRecord& record : batch_) {
    if (!Apply(&record, &version) || loading()) continue;
    visible_.state.next_offset = record.offset + 1;
    visible_.state.last_epoch = record.leader_epoch;
    visible_.last_used.reset();
    if (!options_.on_change) continue;
    const TableRow* row = Find(record.record.key());
    changes.emplace_back(record.record.key(), row == nullptr ? std::nullopt : std::optional(*row));
  }
  DropBatch();
  for (const auto& [key, row] : changes) {
    // The callback may keep the pointer as long as one from Find, unless the row is replaced
    // already.
    const TableRow* shown = Find(key);
    const bool replaced = row.has_value() && (shown == nullptr || shown->offset != row->offset);
    options_.on_change(key, !row.has_value() ? nullptr : replaced ? &*row : shown);
  }
  return true;
}

bool TableFold::BatchFits(const Version& version) const {
  if (batch_.empty() || version.bytes + batch_bytes_ <= options_.bytes_max) return true;
  size_t bytes = version.bytes;
  std::set<std::string_view> seen;
  for (auto last = batch_.rbegin(); last != batch_.rend(); ++last) {
    const v1::Record& record = last->record;
    if (!seen.insert(record.key()).second) continue;
    const auto old = version.state.rows.find(record.key());
    if (old != version.state.rows.end()) bytes -= BytesOf(record.key(), old->second.value);
    if (record.has_value()) bytes += BytesOf(record.key(), record.value());
  }
  return bytes <= options_.bytes_max;
}

bool TableFold::Apply(TailRecord* record, Version* version) {
  const std::string& key = record->record.key();
  auto& rows = version->state.rows;
  const auto old = rows.find(key);
  if (old != rows.end()) version->bytes -= BytesOf(key, old->second.value);
  if (record->record.has_value()) {
    version->bytes += BytesOf(key, record->record.value());
    rows.insert_or_assign(old, key,
                          TableRow{std::move(*record->record.mutable_value()), record->offset});
    return true;
  }
  if (old == rows.end()) return false;
  rows.erase(old);
  return true;
}

void TableFold::DropBatch() {
  batch_.clear();
  batch_bytes_ = 0;
  cut_at_.reset();
}

Error TableFold::FullError() const {
  return ClientError(
      google::rpc::RESOURCE_EXHAUSTED,
      absl::StrCat("the table of ", partition_.ToString(), " needs more than ", options_.bytes_max,
                   " bytes of memory; keep fewer keys, or allow more memory"));
}

bool TableFold::Reach(Offset offset, std::optional<Epoch> epoch) {
  if (in_snapshot_) return false;
  TableState& filled = (loading() ? *rebuilding_ : visible_).state;
  Offset& next = filled.next_offset;
  const bool further = offset > next;
  if (further && !loading() && !visible_.last_used.has_value()) {
    visible_.last_used = TailPosition{next, filled.last_epoch};
  }
  // The position goes back if a recovery has given up records that changed no row.
  next = offset;
  filled.last_epoch = epoch;
  // The snapshot of a replica that lags can be older than the rows. Its log then closes the gap.
  if (loading() && next >= state().next_offset) Swap();
  return further;
}

void TableFold::Swap() {
  rebuilding_->state.topic_id = state().topic_id;
  const TableState before = std::exchange(visible_, std::move(*rebuilding_)).state;
  rebuilding_.reset();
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
