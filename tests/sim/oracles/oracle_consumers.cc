#include "tests/sim/oracles/oracle_consumers.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "base/log/record_codec.h"
#include "service/frontend/consume/consume_tokens.h"

namespace quorum::sim {

void ConsumerOracle::OnBegun(const Batch& batch) {
  const ReplicaLog& log = world_.oracle.Committed({input_, batch.partition()});
  const Offset handled = partitions_[batch.partition()].handled;
  Offset next = handled;
  bool is_first = true;
  for (const v1::RecordBatch& run : batch.record_batches()) {
    const RecordBatch* stored = log.StartingAt(Offset(run.base_offset()));
    if (stored == nullptr || stored->epoch() != Epoch(run.leader_epoch()) ||
        static_cast<int>(run.record_count()) != run.records_size()) {
      return world_.failure.Report("C1", "the batch at ", run.base_offset(), " is not committed");
    }
    const auto records = DecodeRecords(*stored).value();
    for (const v1::Record& record : run.records()) {
      const Offset offset(run.base_offset() + record.offset_delta());
      if (log.HasData(next, std::max(next, offset)) || (offset < next && !is_first) ||
          records.at(record.offset_delta()).fields.value.value_or("") != record.value()) {
        return world_.failure.Report("C1", "partition ", batch.partition(), " gets record ",
                                     offset.value(), " instead of that from ", next.value(), " on");
      }
      if (offset < handled && rests_) {
        return world_.failure.Report("C4", "record ", offset.value(), " of partition ",
                                     batch.partition(), " is repeated");
      }
      next = offset + 1;
      is_first = false;
    }
  }
  if (is_first || next.value() != batch.next_offset()) {
    world_.failure.Report("C1", "the batch does not end at its next_offset ", batch.next_offset());
  }
}

void ConsumerOracle::OnHandled(const Batch& batch) {
  world_.statistics.Add(Counter::kConsumedBatches);
  Partition& partition = partitions_[batch.partition()];
  partition.handled = std::max(partition.handled, Offset(batch.next_offset()));
  partition.acks.emplace(batch.token(), batch.next_offset());
}

void ConsumerOracle::OnBelief(uint32_t partition, int64_t token) {
  // A lease needs clocks that agree.
  if (!world_.options.lead.settings.leases() || world_.options.Has(FaultKind::kClock)) return;
  world_.statistics.Add(Counter::kLeasesChecked);
  if (TokenOf(partition) <= token) return;
  world_.failure.Report("C3", "partition ", partition, " is granted at ", TokenOf(partition),
                        " while a worker has a lease for ", token);
}

int64_t ConsumerOracle::TokenOf(uint32_t partition) {
  Follow(partition);
  return partitions_[partition].token;
}

void ConsumerOracle::Follow(uint32_t index) {
  Partition& partition = partitions_[index];
  const ReplicaLog& log = world_.oracle.Committed({group_, index});
  for (; partition.batches < log.size(); ++partition.batches) {
    const RecordBatch& batch = log[partition.batches];
    const BatchHeader header = HeaderOf(batch).value();
    for (const auto& [offset, binding] : header.bindings) {
      if (binding.name != kInputTopic) continue;
      partition.token = offset.value();
      if (rests_) world_.failure.Report("C4", "partition ", index, " moves at ", offset.value());
    }
    if (batch.control()) continue;
    const RecordFields fields = DecodeRecords(batch).value().front().fields;
    if (fields.key == kInputTopic) OnStored(index, fields.value.value());
  }
}

void ConsumerOracle::OnStored(uint32_t index, const std::string& value) {
  world_.statistics.Add(Counter::kStoredPositions);
  Partition& partition = partitions_[index];
  const int64_t offset = frontend::ParsePosition(value).value().offset;
  const std::optional<int64_t> before = std::exchange(partition.stored, offset);
  const bool is_right =
      before.has_value()
          ? offset >= *before && partition.acks.contains({partition.token, offset})
          : !world_.oracle.Committed({input_, index}).HasData(Offset(0), Offset(offset));
  if (is_right) return;
  world_.failure.Report("C2", "partition ", index, " stores ", offset, " after ",
                        before.value_or(-1), " under the grant ", partition.token);
}

std::string ConsumerOracle::WhatIsMissing(uint32_t partition, Offset end) {
  Follow(partition);
  const Offset stored(partitions_[partition].stored.value_or(0));
  if (stored >= end || !world_.oracle.Committed({input_, partition}).HasData(stored, end))
    return "";
  return absl::StrCat("partition ", partition, " stands at ", stored.value(), " of ", end.value());
}

}  // namespace quorum::sim
