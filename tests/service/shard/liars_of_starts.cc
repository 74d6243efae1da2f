// The part of Liars that forges points, reports, snapshots and refills.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "base/digest.h"
#include "base/format_level.h"
#include "base/log/control_record.h"
#include "base/log/log_start.h"
#include "base/log/snapshot_codec.h"
#include "tests/service/shard/liars.h"

namespace quorum::shard {

namespace {

// The bytes of every forged image. They are no record image, so a fold cannot use them.
constexpr char kImage[] = "image";

}  // namespace

// Near the log end, where many offsets are points.
Offset Liars::AnyPoint(PartitionId id) { return OffsetNear(EndOf(id) - prng_.Between(0, 5)); }

ImageId Liars::AnyImage(Offset end) {
  const auto kind = Odds(50) ? ImageKind::kEmpty : static_cast<ImageKind>(prng_.Between(1, 3));
  if (kind == ImageKind::kEmpty) return ImageId{kind, end};
  const auto size = static_cast<uint64_t>(OffsetNear(sizeof(kImage) - 1).value());
  return ImageId{kind, end, size, Wrong() ? Digest() : DigestOf(kImage)};
}

BatchDraft Liars::AnyLogPoint(PartitionId id, int64_t offset) {
  LogPoint point;
  if (Odds(50)) point.time_ms = Near(shard_.clock().WallTimeMs());
  point.bytes_before = static_cast<uint64_t>(Near(0));
  if (Odds(20))
    point.offer =
        ImageOffer{ImageId{ImageKind::kFold, OffsetNear(offset + 1)}, Wrong() ? 7 : kFoldVersion};
  if (Odds(10)) point.offer = ImageOffer{AnyImage(AnyPoint(id))};
  if (Odds(50)) point.adopt = Adoption{AnyPoint(id), AnyImage(AnyPoint(id))};
  return EncodeControlBatch({point}, 0);
}

std::string Liars::AnyHead(const OffsetAndEpoch& start) {
  const int64_t last = start.offset.value() - 1;
  PointState state;
  state.summary = ProducerSummary{start.offset, Offset(Near(last)), Near(1), prng_.Next(),
                                  static_cast<uint64_t>(Near(100))};
  state.epoch = start.epoch;
  state.max_timestamp_ms = Near(1);
  if (Odds(80))
    state.voters.emplace(Offset(Near(last)), VotersOf(static_cast<int32_t>(prng_.Between(1, 4))));
  if (Odds(50)) {
    ProducerState& producer = state.producers.emplace_back();
    producer.id = Near(1);
    producer.next_sequence = Near(1);
    producer.last_timestamp_ms = Near(1);
    producer.batches = {ProducerBatch{0, Near(0), 1, Offset(Near(last))}};
    state.batch_epochs = {{start.epoch, Offset(Near(last))}};
  }
  if (Odds(30)) state.offer = ImageOffer{ImageId{ImageKind::kFold, OffsetNear(last)}, kFoldVersion};
  if (Odds(30)) state.adopted = Adoption{OffsetNear(last), AnyImage(OffsetNear(last))};
  if (Odds(30)) state.candidates = {Offset(Near(last))};
  std::string head = EncodeSnapshotHead(
      {std::make_shared<const PointState>(state), AnyImage(OffsetNear(last + 1))});
  if (Wrong()) head[prng_.Below(head.size())] = static_cast<char>(prng_.Below(128));
  return head;
}

void Liars::AddReport(FetchEntry* entry) {
  const PartitionId id = entry->partition;
  if (Odds(50)) entry->report.log = raft::PointDigest{AnyPoint(id), prng_.Below(2)};
  if (Odds(50)) entry->report.image = AnyImage(AnyPoint(id));
  if (Odds(10)) entry->refill = static_cast<raft::Refill>(prng_.Below(4));
  if (Odds(10) && Find(id) != nullptr) entry->loading = Find(id)->log().StartPoint();
  if (Wrong()) entry->loading = OffsetAndEpoch{AnyPoint(id), Epoch(Near(1))};
}

void Liars::AddOffers(const FetchEntry& asked, FetchAnswerEntry* entry) {
  const PartitionId id = asked.partition;
  const OffsetAndEpoch ahead{Offset(Near(EndOf(id) + 3)), Epoch(Near(EpochOf(id)))};
  if (asked.loading.has_value() && !Wrong()) {
    entry->batches.clear();
  } else if (Odds(15)) {
    entry->snapshot = ahead;
  }
  if (Odds(10)) entry->majority_digest = raft::PointDigest{AnyPoint(id), 0};
  if (asked.refill != raft::Refill::kNone || Wrong()) entry->leader_end = ahead;
  if (asked.refill == raft::Refill::kAsking || asked.refill == raft::Refill::kDemanding) {
    entry->header.error =
        Odds(80) ? raft::RaftError::kBrokerNotAvailable : raft::RaftError::kNotLeaderOrFollower;
  }
}

SnapshotBatch Liars::AnySnapshotRequest() {
  SnapshotBatch batch{
      Odds(50) ? Fetcher(AsAnybody{}) : Fetcher(AsReplica{}), static_cast<size_t>(Near(100)), {}};
  for (uint64_t left = prng_.Below(4); left > 0; --left) {
    const PartitionId id = AnyPartition();
    SnapshotEntry entry{id, AnyImage(AnyPoint(id)), static_cast<uint64_t>(Near(0))};
    if (const LogStart* start = shard_.shard().FindStart(id)) {
      if (Odds(50)) entry.wanted = start->image;
      if (Odds(50)) entry.wanted = start->point();
    }
    batch.entries.push_back(entry);
  }
  return batch;
}

SnapshotAnswer Liars::AnyPiece(const SnapshotEntry& asked) {
  const auto* start = std::get_if<OffsetAndEpoch>(&asked.wanted);
  const std::string whole = start == nullptr ? kImage : AnyHead(*start);
  SnapshotPiece piece{
      asked.partition, SnapshotError::kNone,
      DigestOf(whole), whole.size(),
      asked.position,  whole.substr(std::min<size_t>(asked.position, whole.size()))};
  if (start == nullptr) {
    piece.size = std::get<ImageId>(asked.wanted).size;
  } else if (const auto head = DecodeLogStart(whole.substr(kSnapshotSizeBytes)); head.ok()) {
    piece.size += head->image.size;
  }
  if (Wrong()) piece.bytes.resize(prng_.Below(12));
  if (Wrong()) piece.position = static_cast<uint64_t>(Near(1));
  if (Wrong()) piece.error = static_cast<SnapshotError>(prng_.Below(5));
  return SnapshotAnswer{std::vector(Wrong() ? prng_.Below(3) : 1, piece)};
}

void Liars::CallAboutStart(PartitionId id) {
  const auto ignore = [](const auto&) {};
  const MonoTime deadline = shard_.now() + Ms(3'000);
  switch (prng_.Below(5)) {
    case 0:
      return shard_.Call(TrimCall{id, AnyPoint(id), deadline, ignore});
    case 1: {
      const ProducerStamp stamp{prng_.Between(0, 3), static_cast<int32_t>(prng_.Between(0, 3)), 0};
      return shard_.Call(UploadCall{id, AnyImage(AnyPoint(id)), stamp,
                                    static_cast<uint64_t>(Near(0)), kImage, deadline, ignore});
    }
    case 2:
      return shard_.Call(RefillCall{id, ignore});
    default: {
      CleanupPolicy policy{static_cast<CleanupPolicy::Kind>(prng_.Below(4))};
      policy.segment_bytes = 1 + prng_.Below(200);
      if (Odds(50)) policy.retention_bytes = prng_.Below(200);
      if (Odds(50)) policy.retention_ms = std::max<int64_t>(Near(0), 0);
      shard_.Call(PolicyCall{id, policy});
      return shard_.Call(CatalogViewCall{kFormatLevelMin, deadline});
    }
  }
}

}  // namespace quorum::shard
