#include "base/log/producer.h"

#include <utility>
#include <variant>

namespace quorum {

absl::StatusOr<BatchHeader> HeaderOf(const RecordBatch& batch) {
  BatchHeader header;
  header.base_offset = batch.base_offset();
  header.next_offset = batch.next_offset();
  header.control = batch.control();
  header.base_timestamp_ms = batch.base_timestamp_ms();
  header.producer = batch.producer();
  header.max_timestamp_ms = batch.max_timestamp_ms();
  header.crc = batch.crc();
  header.size = batch.size();
  header.leader_epoch = batch.epoch();
  if (!batch.control()) return header;
  absl::StatusOr<std::vector<ControlRecord>> records = DecodeControlBatch(batch);
  if (!records.ok()) return records.status();
  Offset offset = batch.base_offset();
  for (ControlRecord& record : *records) {
    if (auto* binding = std::get_if<ProducerBinding>(&record)) {
      header.bindings.emplace_back(offset, std::move(*binding));
    }
    if (const auto* point = std::get_if<LogPoint>(&record)) {
      header.point = std::make_shared<const LogPoint>(*point);
    }
    offset = offset + 1;
  }
  return header;
}

}  // namespace quorum
