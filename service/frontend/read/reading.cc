#include "service/frontend/read/reading.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <optional>

#include "absl/strings/str_cat.h"

namespace quorum::transport {

size_t MessageBytes(const ClientParts& parts) {
  const size_t share = parts.memory.ShareOf(MemoryUse::kRecords);
  const size_t held = std::min(share, parts.memory.Held(MemoryUse::kRecords));
  return std::min(parts.limits.tail_bytes_max, (share - held) / 8);
}

shard::ReadCall AwaitNews(PartitionId partition, const shard::PartitionDescription& seen,
                          const OffsetAndEpoch& position, MonoTime deadline) {
  shard::ReadCall call;
  call.partition = partition;
  call.from = Offset(kOffsetLimit.value() - 1);
  call.deadline = deadline;
  call.seen_high_watermark = seen.exposed;
  call.seen_epoch = seen.hint.epoch;
  call.position = position;
  return call;
}

std::optional<CallError> PositionError(const shard::ReadResult& read,
                                       const OffsetAndEpoch& position) {
  if (read.fate == shard::PositionFate::kUndecided) {
    return CallError(v1::ERROR_REASON_REPLICA_BEHIND,
                     "this node's replica cannot tell yet whether the log has the records of "
                     "`last_epoch`: ask again later, or ask another node")
        .WithRetryAfter(std::chrono::milliseconds(100));
  }
  if (read.fate != shard::PositionFate::kLost) return std::nullopt;
  return CallError(
             v1::ERROR_REASON_RECORDS_LOST,
             absl::StrCat("a recovery from a lost majority has given up records that this reader "
                          "has seen below offset ",
                          position.offset.value(), ": discard its state, and read the log again"))
      .With("offset", position.offset.value())
      .With("last_epoch", position.epoch.value());
}

CallError NoMemoryForReaders() {
  return Throttled("slow readers use all memory for records: try again later");
}

CallError ReplicaFailed() {
  return CallError(v1::ERROR_REASON_STORAGE_FAILED,
                   "this node cannot serve its replica of the partition");
}

CallError ReplicaLoading() {
  return CallError(v1::ERROR_REASON_REPLICA_BEHIND,
                   "this node's replica of the partition is loading a snapshot: ask again later, "
                   "or ask another node")
      .WithRetryAfter(std::chrono::milliseconds(100));
}

CallError ReplicaOutside() {
  return CallError(v1::ERROR_REASON_REPLICA_BEHIND,
                   "this node's replica is joining or leaving the partition: ask another node")
      .WithRetryAfter(std::chrono::milliseconds(100));
}

CallError Unreadable(Offset offset) {
  return CallError(v1::ERROR_REASON_RECORD_UNREADABLE,
                   absl::StrCat("the batch at offset ", offset.value(),
                                " holds a record that is malformed in the log itself: read on "
                                "behind it, and report a bug of the server that wrote it"))
      .With("offset", offset.value());
}

CallError UnreadableImage() {
  return CallError(v1::ERROR_REASON_RECORD_UNREADABLE,
                   "the snapshot has no readable record at this position: start again at earliest, "
                   "and report a bug of the server if that fails too");
}

}  // namespace quorum::transport
