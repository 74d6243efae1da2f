#include "service/frontend/read/reading.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <utility>

#include "absl/strings/str_cat.h"
#include "service/controller/api/catalog_api.h"
#include "service/frontend/routing/leader_watermark.h"
#include "service/frontend/routing/partition_lookup.h"
#include "service/frontend/routing/routed_call.h"
#include "service/frontend/routing/topic_ids.h"
#include "service/rpc/call_deadline.h"

namespace quorum::frontend {
namespace {

constexpr char kStalledKey[] = "stalled";

struct StallWords {
  const char* name;
  const char* text;
};

StallWords WordsOfStall(shard::Stall stall) {
  switch (stall) {
    case shard::Stall::kNone:
    case shard::Stall::kNoLeader:
      break;
    case shard::Stall::kDiskFull:
      return {"disk_full", "its disk is full"};
    case shard::Stall::kDiskStuck:
      return {"disk_stuck", "its disk does not answer"};
    case shard::Stall::kBehind:
      return {"behind", "it is far behind the leader"};
  }
  return {"no_leader", "it reaches no leader of the partition"};
}

// Takes `restored_offsets` back where the policy leaves it no effect. Returns the error for a
// reader that was ahead of the backup, under any policy, because it would skip new records. The
// catalog can tell that even after retention has deleted the image.
std::optional<CallError> ApplyRestore(const ClientParts& parts, TailStart* start) {
  if (!start->restored_offsets) return std::nullopt;
  const auto topic = parts.catalog.FindTopic(start->partition.topic);
  if (topic == nullptr || start->partition.index >= topic->partitions.size()) return std::nullopt;
  // A token does not tell whether the image has begun with bytes of an application.
  const bool may_have_bytes = topic->policy.kind == CleanupPolicy::Kind::kSnapshot &&
                              start->from == TailStart::From::kToken;
  if (topic->policy.kind == CleanupPolicy::Kind::kCompact || may_have_bytes) {
    start->restored_offsets = false;
  }
  const controller::PartitionView& partition = topic->partitions[start->partition.index];
  const OffsetAndEpoch origin = partition.origin.value_or(OffsetAndEpoch());
  // Every record above the origin has a higher epoch than these two.
  const bool is_foreign = start->last_epoch > Epoch(0) &&
                          start->last_epoch <= std::max(origin.epoch, partition.after_epoch);
  if (start->from != TailStart::From::kOffset || start->offset <= origin.offset || !is_foreign) {
    return std::nullopt;
  }
  return LostByRestore({start->offset, start->last_epoch}, origin.offset);
}

}  // namespace

google::rpc::ErrorInfo StallInfo(shard::Stall stall) {
  google::rpc::ErrorInfo info;
  info.set_domain(kErrorDomain);
  info.set_reason(ReasonName(stall == shard::Stall::kNoLeader
                                 ? v1::ERROR_REASON_LEADER_NOT_AVAILABLE
                                 : v1::ERROR_REASON_REPLICA_BEHIND));
  (*info.mutable_metadata())[kStalledKey] = WordsOfStall(stall).name;
  return info;
}

CallError StallError(shard::Stall stall) {
  const StallWords words = WordsOfStall(stall);
  return RetrySoon(v1::ERROR_REASON_LEADER_NOT_AVAILABLE,
                   absl::StrCat("the node may lack new records, because ", words.text,
                                ": use another node, or ask for its own copy with stale_ok"))
      .With(kStalledKey, words.name);
}

bool IsStallError(const google::rpc::Status& status) {
  return MetadataText(status, kStalledKey).has_value();
}

size_t MessageBytesMax(const ClientParts& parts) {
  const size_t share = parts.memory.ShareOf(MemoryUse::kRecords);
  const size_t held = std::min(share, parts.memory.Held(MemoryUse::kRecords));
  return std::min(parts.limits.tail_bytes_max, (share - held) / 8);
}

MemoryBudget::Charge TakeForResponse(ClientParts& parts, size_t bytes) {
  constexpr size_t kSmallBytesMax = 64 << 10;
  MemoryBudget::Charge charge = parts.memory.Take(MemoryUse::kRecords, bytes);
  if (charge || bytes > kSmallBytesMax) return charge;
  return parts.reserve.Take(MemoryUse::kRecords, bytes);
}

Duration RelaySilenceMax(size_t last_bytes) {
  // The time of one byte at 1 Mbit/s.
  constexpr Duration kSlowByteTime = std::chrono::microseconds(8);
  return std::chrono::milliseconds(2'500) + static_cast<int64_t>(last_bytes) * kSlowByteTime;
}

Duration ProgressIntervalOf(const v1::TailRequest& request) {
  const Duration usual = TailStart().progress_interval;
  if (!request.has_progress_interval()) return usual;
  return DecodeDuration(request.progress_interval()).value_or(usual);
}

void LocateReader(ClientParts& parts, const CallOptions& options, const std::string& topic,
                  const TailStart& start,
                  std::function<void(const grpc::Status&, const TailStart&)> done) {
  auto locate = [&parts, topic, start = start,
                 done = std::move(done)](const CallOptions& resolved) mutable {
    if (resolved.cancelled()) return done(RoutedCall::Cancelled().ToGrpc(), start);
    const auto found = LookUp(parts, resolved, topic, start.partition.index, start.topic_id);
    if (!found) return done(found.error().ToGrpc(), start);
    start.partition = found->id;
    if (const auto error = ApplyRestore(parts, &start)) return done(error->ToGrpc(), start);
    if (!start.linearizable) return done(grpc::Status::OK, start);
    AskLeaderWatermark(parts, resolved, topic, start.partition,
                       [start, done](const grpc::Status& status, Offset watermark) mutable {
                         start.min_offset = std::max(start.min_offset, watermark);
                         done(status, start);
                       });
  };
  ResolveTopic(parts, options, topic, start.partition.index, start.topic_id, std::move(locate));
}

CallError NoMemoryForReaders() {
  return Throttled(ThrottleCause::kReaderMemory,
                   "slow readers use all memory for records: retry later");
}

CallError Unreadable(Offset offset) {
  return CallError(v1::ERROR_REASON_RECORD_UNREADABLE,
                   absl::StrCat("the batch at offset ", offset.value(),
                                " holds a record that is malformed in the log itself: resume after "
                                "it, and report a bug of the server that wrote it"))
      .With("offset", offset.value());
}

CallError UnreadableImage() {
  return CallError(v1::ERROR_REASON_RECORD_UNREADABLE,
                   "the snapshot has no readable record at this position: start again at earliest, "
                   "and report a bug of the server if that fails too");
}

}  // namespace quorum::frontend
