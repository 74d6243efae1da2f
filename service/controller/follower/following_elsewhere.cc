#include "service/controller/follower/following_elsewhere.h"

#include <algorithm>
#include <cstdint>
#include <utility>
#include <variant>

#include "base/little_endian.h"
#include "base/log/snapshot_codec.h"

namespace quorum::controller {
namespace {

constexpr size_t kAskedBytesMin = 64;
constexpr size_t kAskedBytesMax = 1 << 20;

shard::SnapshotPiece PieceOf(const shard::PeerResult& result, uint64_t position) {
  const auto* answer = result.response.has_value()
                           ? std::get_if<shard::SnapshotAnswer>(&result.response->body)
                           : nullptr;
  if (answer != nullptr && answer->entries.size() == 1) {
    const shard::SnapshotPiece& piece = answer->entries.front();
    if (piece.error != shard::SnapshotError::kNone || piece.position == position) return piece;
  }
  return shard::SnapshotPiece{kMetadataPartition, shard::SnapshotError::kThrottled};
}

const shard::FetchAnswerEntry* EntryOf(const shard::PeerResult& result, const ReplicaKey& asked) {
  if (!result.response.has_value() || result.response->responder.key != asked) return nullptr;
  const auto* answer = std::get_if<shard::FetchAnswer>(&result.response->body);
  if (answer == nullptr || answer->entries.size() != 1) return nullptr;
  const shard::FetchAnswerEntry& entry = answer->entries.front();
  return entry.partition == kMetadataPartition ? &entry : nullptr;
}

}  // namespace

// An answer that misses its deadline is thrown away, so on a slow link a fixed size would never
// arrive. The size doubles only after a full answer that took less than half of its time.
void CatalogSource::FitAnswerBytes(MonoTime asked_at,
                                   const std::optional<shard::LaneResponse>& response) {
  const bool late = loop_.now - asked_at >= config_.request_timeout / 2;
  if (!response.has_value()) {
    if (late) answer_bytes_ = std::max(answer_bytes_ / 4, kAskedBytesMin);
  } else if (!late && 2 * shard::CarriedBytes(*response) >= answer_bytes_) {
    answer_bytes_ = std::min(2 * answer_bytes_, kAskedBytesMax);
  }
}

template <typename Batch>
void CatalogSource::Send(const ReplicaKey& to, Batch batch,
                         const std::function<void(const shard::PeerResult&)>& done) {
  const auto answered = [this, done, asked_at = loop_.now](const shard::PeerResult& result) {
    FitAnswerBytes(asked_at, result.response);
    done(result);
  };
  const Lane lane = shard::LaneOf(kMetadataPartition, config_.lane_count);
  loop_.FetchAsNode(to, lane, std::move(batch), answered);
}

// The next node to ask. If an answer has named a leader, only every second request goes to it,
// because it may be outdated.
std::optional<ReplicaKey> CatalogSource::NextRespondent(const Catalog& catalog) {
  const size_t turn = next_++;
  if (leader_.has_value() && turn % 2 == 0) return leader_;
  std::vector<ReplicaKey> others = peers_;
  others.insert(others.end(), introduced_.begin(), introduced_.end());
  for (const auto& [id, broker] : catalog.brokers()) others.push_back(broker.key);
  const auto is_self = [this](const ReplicaKey& key) { return key == config_.self; };
  others.erase(std::remove_if(others.begin(), others.end(), is_self), others.end());
  if (others.empty()) return std::nullopt;
  return others[turn / 2 % others.size()];
}

// The committed batches that follow the last one that was read.
std::vector<RecordBatch> CatalogSource::Committed(const shard::FetchAnswerEntry& entry) const {
  std::vector<RecordBatch> committed;
  Offset next = cursor_.offset;
  for (const RecordBatch& batch : entry.batches) {
    if (batch.base_offset() != next || batch.next_offset() > *entry.high_watermark) break;
    next = batch.next_offset();
    committed.push_back(batch);
  }
  return committed;
}

std::optional<shard::ReadResult> CatalogSource::TakeFetched(const shard::FetchAnswerEntry& entry) {
  if (!entry.has_epoch) return std::nullopt;
  epoch_ = entry.header.epoch;
  leader_ = entry.header.leader;
  if (leader_ == config_.self) leader_.reset();
  if (entry.header.error != raft::RaftError::kNone || entry.diverging.has_value() ||
      entry.snapshot.has_value() || !entry.high_watermark.has_value()) {
    return std::nullopt;
  }
  shard::ReadResult read;
  read.batches = Committed(entry);
  read.exposed = *entry.high_watermark;
  read.high_watermark = entry.high_watermark;
  read.watermark_named = true;
  read.hint = shard::LeaderHint{entry.header.leader, entry.header.epoch};
  return read;
}

void CatalogSource::FetchHead(const ReplicaKey& from, OffsetAndEpoch start, const std::string& head,
                              const HeadDone& done) {
  const auto take = [this, from, start, head, done](const shard::SnapshotPiece& piece) {
    if (piece.error != shard::SnapshotError::kNone || piece.bytes.empty()) return done(nullptr);
    const std::string longer = head + piece.bytes;
    const absl::string_view bytes = longer;
    const uint64_t size = bytes.size() < kSnapshotSizeBytes
                              ? kSnapshotSizeBytes
                              : ReadLittleEndian(bytes.substr(0, kSnapshotSizeBytes));
    if (size > kSnapshotHeadMax) return done(nullptr);
    if (bytes.size() < size) return FetchHead(from, start, longer, done);
    if (DigestOf(bytes) != piece.digest) return done(nullptr);
    const absl::StatusOr<LogStart> decoded = DecodeLogStart(bytes.substr(kSnapshotSizeBytes));
    done(decoded.ok() && decoded->point() == start ? &*decoded : nullptr);
  };
  FetchPiece(from, shard::SnapshotEntry{kMetadataPartition, start, head.size()}, take);
}

bool CatalogSource::Fetch(const Catalog& catalog, const FetchDone& done) {
  const std::optional<ReplicaKey> respondent = NextRespondent(catalog);
  if (!respondent.has_value()) return false;
  shard::FetchEntry entry;
  entry.partition = kMetadataPartition;
  entry.fetch_offset = cursor_.offset;
  entry.last_fetched_epoch = cursor_.epoch;
  entry.current_leader_epoch = std::max(epoch_, cursor_.epoch);
  shard::FetchBatch batch;
  batch.max_bytes = answer_bytes_;
  batch.entries.push_back(entry);
  Send(*respondent, std::move(batch), [done, asked = *respondent](const shard::PeerResult& result) {
    done(asked, EntryOf(result, asked));
  });
  return true;
}

void CatalogSource::FetchPiece(const ReplicaKey& from, const shard::SnapshotEntry& entry,
                               const PieceDone& done) {
  shard::SnapshotBatch batch;
  batch.max_bytes = std::min(config_.image_piece_bytes, answer_bytes_);
  batch.entries.push_back(entry);
  Send(from, std::move(batch), [done, position = entry.position](const shard::PeerResult& result) {
    done(PieceOf(result, position));
  });
}

}  // namespace quorum::controller
