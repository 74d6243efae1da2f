#include "tests/sim/oracles/log_model.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/log/control_record.h"
#include "base/log/record_image.h"

namespace quorum::sim {

void Table::Apply(const DecodedRecord& record) {
  const std::string key = record.fields.key.value_or("");
  if (record.fields.value.has_value()) {
    rows_[key] = record;
  } else {
    rows_.erase(key);
  }
}

bool Table::ApplyImage(const std::string& bytes, Offset end) {
  RecordImageParser parser(end);
  parser.Feed(bytes);
  while (const ImageEntry* entry = parser.Next()) {
    for (const RecordView& view : entry->records) {
      // No image of the simulator has a tombstone, or a key twice.
      const size_t before = rows_.size();
      Apply(CopyRecord(view));
      if (rows_.size() != before + 1) return false;
    }
  }
  return parser.Finish().ok();
}

std::string Table::ToImage(const std::string& application) const {
  std::map<Offset, const DecodedRecord*> by_offset;
  for (const auto& [key, row] : rows_) by_offset[row.offset] = &row;
  RecordImageBuilder image;
  if (!application.empty()) image.AddApplication(application);
  for (const auto& [offset, row] : by_offset) {
    RecordsBuilder builder;
    builder.Add(row->fields);
    const RecordBatch batch =
        RecordBatch::Seal(kMetadataPartition, offset, Epoch(1), builder.Finish(row->timestamp_ms));
    std::vector<RecordView> views;
    CHECK(ViewRecords(batch.bytes(), &views).ok());
    CHECK(image.Add(views.front()).ok());
  }
  return image.Finish();
}

std::string Table::Difference(const Table& expected) const {
  for (const auto& [key, row] : expected.rows_) {
    const auto own = rows_.find(key);
    if (own == rows_.end() || own->second.offset != row.offset ||
        own->second.timestamp_ms != row.timestamp_ms ||
        own->second.fields.value != row.fields.value) {
      return absl::StrCat("lacks the record at ", row.offset.value());
    }
  }
  for (const auto& [key, row] : rows_) {
    if (expected.rows_.count(key) == 0)
      return absl::StrCat("keeps the deleted record at ", row.offset.value());
  }
  return "";
}

LogModel::LogModel(const ReplicaLog* log, Duration producer_expiry, size_t producers_max)
    : log_(*log),
      expiry_ms_(producer_expiry / std::chrono::milliseconds(1)),
      producers_max_(producers_max) {
  const Offset origin = log_.origin().offset;
  if (origin == Offset(0)) return;
  for (int64_t offset = 1; offset < origin.value(); offset += 3) {
    DecodedRecord record{Offset(offset), 1'000 + offset, {}};
    record.fields.key = absl::StrCat(offset / 3);
    record.fields.value = "a restored record";
    records_.push_back(record);
  }
  now_.summary.offset = origin;
  now_.summary.data_end = origin;
  now_.epoch = log_.origin().epoch;
  has_point_ = true;
  TakePoint(LogPoint{std::nullopt, std::nullopt,
                     Adoption{origin, ImageId{ImageKind::kRestored, origin}}});
}

void LogModel::Advance() {
  for (; taken_ < log_.size(); ++taken_) Take(log_[taken_]);
}

void LogModel::KeepAdoptions(const LogModel& lost, Offset end) {
  starts_.insert(lost.starts_.begin(), lost.starts_.upper_bound(end));
  for (const ImageId& image : lost.images_) {
    if (image.end <= end) images_.insert(image);
  }
}

ProducerState& LogModel::Touch(int64_t id, Offset offset) {
  ProducerState& producer = producers_[id];
  producer.id = id;
  producer.last_offset = offset;
  producer.last_timestamp_ms = now_.summary.timestamp_ms;
  return producer;
}

void LogModel::Take(const RecordBatch& batch) {
  now_.summary.offset = batch.next_offset();
  now_.summary.timestamp_ms = std::max(now_.summary.timestamp_ms, batch.base_timestamp_ms());
  now_.epoch = batch.epoch();
  now_.max_timestamp_ms = batch.max_timestamp_ms();
  Offset offset = batch.base_offset();
  std::vector<ControlRecord> controls;
  if (batch.control()) {
    controls = DecodeControlBatch(batch).value();
  } else {
    now_.summary.data_end = batch.next_offset();
    std::vector<DecodedRecord> records = DecodeRecords(batch).value();
    for (DecodedRecord& record : records) records_.push_back(std::move(record));
  }
  if (const std::optional<ProducerStamp>& stamp = batch.producer()) {
    ProducerState& producer = Touch(stamp->id, offset);
    producer.epoch = stamp->epoch;
    producer.next_sequence = stamp->base_sequence + batch.record_count();
    producer.batches.push_back({stamp->epoch, stamp->base_sequence, batch.record_count(), offset});
    if (producer.batches.size() > kProducerBatchesMax)
      producer.batches.erase(producer.batches.begin());
  }
  for (const ControlRecord& record : controls) {
    if (const auto* voters = std::get_if<VotersRecord>(&record))
      now_.voters.emplace(offset, voters->voters);
    if (const auto* binding = std::get_if<ProducerBinding>(&record)) {
      ProducerState& producer = Touch(binding->producer_id, offset);
      producer.epoch = binding->producer_epoch;
      producer.next_sequence = 0;
      producer.name = binding->name;
      producer.grant.reset();
      if (binding->instance.has_value())
        producer.grant = OwnershipGrant{offset, batch.epoch(), *binding->instance};
    }
    offset = offset + 1;
  }
  for (auto it = producers_.begin(); it != producers_.end();) {
    const bool expired = !it->second.grant.has_value() &&
                         now_.summary.timestamp_ms - it->second.last_timestamp_ms >= expiry_ms_;
    it = expired ? producers_.erase(it) : std::next(it);
  }
  // Runs with a small table have no grants.
  if (producers_.size() > producers_max_) {
    producers_.erase(std::min_element(producers_.begin(), producers_.end(), [](auto& a, auto& b) {
      return a.second.last_offset < b.second.last_offset;
    }));
  }
  const LogPoint* point = controls.empty() ? nullptr : std::get_if<LogPoint>(&controls.front());
  if (point != nullptr && !std::exchange(has_point_, true))
    now_.summary.bytes = point->bytes_before;
  now_.summary.bytes += batch.size();
  if (point != nullptr) TakePoint(*point);
}

void LogModel::TakePoint(const LogPoint& point) {
  now_.time_ms = point.time_ms;
  // The offer of an upload ends with the epoch of its leader.
  const bool uploads = now_.offer.has_value() && now_.offer->image.kind != ImageKind::kFold;
  if (uploads && points_.rbegin()->second.epoch != now_.epoch) now_.offer.reset();
  if (point.adopt.has_value()) {
    now_.adopted = *point.adopt;
    now_.offer.reset();
    starts_.insert(point.adopt->start);
    images_.insert(point.adopt->image);
  }
  if (point.offer.has_value()) now_.offer = point.offer;
  PointState state = now_;
  std::map<Epoch, Offset> epochs;
  for (const auto& [id, producer] : producers_) {
    state.producers.push_back(producer);
    for (const ProducerBatch& batch : producer.batches) {
      Offset& lowest = epochs.try_emplace(log_.StartingAt(batch.base_offset)->epoch(), kOffsetLimit)
                           .first->second;
      lowest = std::min(lowest, batch.base_offset);
    }
  }
  state.batch_epochs.assign(epochs.begin(), epochs.end());
  points_.emplace(now_.offset(), std::move(state));
}

Table LogModel::Fold(Offset from, Offset end) const {
  std::map<absl::string_view, const DecodedRecord*> last;
  for (const DecodedRecord& record : records_) {
    if (record.offset >= from && record.offset < end) last[record.fields.key.value()] = &record;
  }
  Table table;
  for (const auto& [key, record] : last) table.Apply(*record);
  return table;
}

}  // namespace quorum::sim
