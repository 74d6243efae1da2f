#include "tests/sim/clients/tables.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/log/record_codec.h"

namespace quorum::sim {

void Tables::Start() {
  for (Reader& reader : readers_) Wait(reader);
}

void Tables::OnRecovered(PartitionId partition, Offset from) {
  for (Reader& reader : readers_) {
    if (reader.partition != partition) continue;
    reader.lost = reader.lost || reader.next > from;
    reader.image_lost = reader.image_lost || (reader.image.has_value() && reader.image->end > from);
  }
}

void Tables::Wait(Reader& reader) {
  const Duration election = world_.options.raft.election_timeout;
  const bool sleeps = prng_.Chance(80'000);
  if (sleeps) {
    Compare(reader);
    reader.node = nullptr;
  }
  world_.queue.After(prng_.Between(Duration::zero(), sleeps ? 25 * election : election / 2),
                     [this, &reader] { Ask(reader); });
}

void Tables::Ask(Reader& reader) {
  if (stopped_) return Compare(reader);
  const auto& partitions = world_.catalog.partitions();
  if (partitions.count(reader.partition) == 0 || prng_.Chance(20'000)) {
    Compare(reader);
    reader = Reader();
    reader.partition =
        std::next(partitions.begin(), static_cast<int64_t>(prng_.Below(partitions.size())))->first;
  }
  const bool continues = reader.node != nullptr;
  if (!continues) reader.node = nodes_[prng_.Below(nodes_.size())].get();
  SimNode& node = *reader.node;
  if (reader.image.has_value()) {
    const size_t max_bytes = 1 + prng_.Below(2'000);
    return calls_.Post<shard::ReadImageResult>(
        node,
        shard::ReadImageCall{reader.partition, *reader.image, reader.bytes.size(), max_bytes,
                             nullptr},
        [this, &reader](const shard::ReadImageResult* result) { OnPiece(reader, result); });
  }
  shard::ReadCall call;
  call.partition = reader.partition;
  call.from = reader.next;
  call.continues = continues;
  call.position = OffsetAndEpoch{reader.next, reader.last_epoch};
  call.max_bytes = 1 + prng_.Below(10'000);
  call.deadline = node.clock().Now() + world_.options.raft.election_timeout;
  call.done = [this, &reader, &node, continues](const shard::ReadResult& result) {
    if (node.forgetful()) return;
    CheckFate(reader, result);
    if (result.error != raft::RaftError::kNone) return;
    world_.clients.OnRead(node.id(), reader.partition, reader.next, result);
    world_.snapshots.OnRead(node.id(), reader.partition, reader.next, continues, result);
  };
  calls_.Post<shard::ReadResult>(
      node, std::move(call),
      [this, &reader](const shard::ReadResult* result) { OnRead(reader, result); });
}

void Tables::CheckFate(const Reader& reader, const shard::ReadResult& result) {
  const bool moves = result.error == raft::RaftError::kNone && !result.below_log_start &&
                     (result.next > reader.next || result.last_epoch > Epoch(0));
  if (reader.lost && moves) {
    world_.failure.Report("I21", ToText(reader.partition), " a reader at ", reader.next.value(),
                          " has seen lost records, and is not told");
  }
  if (reader.lost || result.fate != shard::PositionFate::kLost) return;
  // A position may name the epoch of a later record, which may be lost.
  const RecordBatch* last = world_.oracle.Committed(reader.partition).EndingAt(reader.next);
  if (last == nullptr || last->epoch() < reader.last_epoch) return;
  world_.failure.Report("I21", ToText(reader.partition), " a reader at ", reader.next.value(),
                        " is told of a loss, and has lost nothing");
}

void Tables::OnRead(Reader& reader, const shard::ReadResult* result) {
  if (result != nullptr && result->fate == shard::PositionFate::kLost) {
    world_.statistics.Add(Counter::kLossesTold);
    const PartitionId partition = reader.partition;
    reader = Reader();
    reader.partition = partition;
  } else if (result == nullptr || result->error != raft::RaftError::kNone) {
    reader.node = nullptr;
  } else if (result->below_log_start) {
    world_.statistics.Add(Counter::kResets);
    reader.image = result->image;
    reader.image_epoch = result->last_epoch;
    reader.image_lost = false;
    reader.bytes.clear();
    if (result->image.size == 0) TakeImage(reader);
  } else {
    if (result->last_epoch > Epoch(0)) reader.last_epoch = result->last_epoch;
    for (const RecordBatch& batch : result->batches) {
      reader.last_epoch = batch.epoch();
      const std::vector<DecodedRecord> records = DecodeRecords(batch).value();
      for (const DecodedRecord& record : records) {
        if (record.offset >= reader.next) reader.table.Apply(record);
      }
    }
    reader.next = std::max(reader.next, result->next);
  }
  Wait(reader);
}

void Tables::OnPiece(Reader& reader, const shard::ReadImageResult* result) {
  if (result == nullptr || result->error != shard::SnapshotError::kNone) {
    reader.node = nullptr;
    if (result != nullptr && result->error == shard::SnapshotError::kSnapshotNotFound)
      reader.image.reset();
  } else {
    reader.bytes += result->bytes;
    if (reader.bytes.size() >= reader.image->size) TakeImage(reader);
  }
  Wait(reader);
}

void Tables::TakeImage(Reader& reader) {
  const ImageId image = *std::exchange(reader.image, std::nullopt);
  reader.table = Table();
  reader.first = image.kind == ImageKind::kEmpty ? image.end : Offset(0);
  reader.next = image.end;
  reader.last_epoch = reader.image_epoch;
  reader.lost = reader.image_lost;
  if (reader.table.ApplyImage(reader.bytes, image.end)) return Compare(reader);
  world_.failure.Report("I21", ToText(reader.partition), " a reader gets a malformed image at ",
                        image.end.value());
}

void Tables::Compare(const Reader& reader) {
  if (reader.next == Offset(0) || reader.lost) return;
  world_.statistics.Add(Counter::kTablesCompared);
  const std::string wrong = reader.table.Difference(
      world_.snapshots.Model(reader.partition).Fold(reader.first, reader.next));
  if (wrong.empty()) return;
  world_.failure.Report("I21", ToText(reader.partition), " the table of a reader at ",
                        reader.next.value(), " ", wrong);
}

}  // namespace quorum::sim
