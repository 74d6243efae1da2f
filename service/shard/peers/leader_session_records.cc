// The part of LeaderSession that chooses the records of an answer, and budgets its disk reads.

#include <algorithm>
#include <limits>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "base/plant.h"
#include "service/shard/peers/leader_session.h"

namespace quorum::shard {
namespace {

OffsetAndEpoch EndOf(const RecordBatch& batch) { return {batch.next_offset(), batch.epoch()}; }

// A limit of 0 is none.
void LowerLimit(size_t to, size_t* limit) { *limit = *limit == 0 ? to : std::min(*limit, to); }

}  // namespace

// A follower that expects compressed batches asks for more plain bytes than its link carries.
size_t LeaderSession::LinkBytesMax() const {
  const bool is_limited = accepts_compressed_ && piece_bytes_ > 0 && piece_bytes_ < max_bytes_ &&
                          !Planted(Plant::kResponseOutgrowsLink);
  return is_limited ? piece_bytes_ : std::numeric_limits<size_t>::max();
}

LeaderSession::Gathering LeaderSession::GatherReady(const ReadCache& read_cache) {
  Gathering gathering;
  gathering.unparked = !to_park_.empty();
  if (const size_t credit = credit_.Unused(); credit > 0) {
    gathering.bytes_left = credit;
    GatherSmall(read_cache, &gathering);
    gathering.ahead_bytes = credit - gathering.bytes_left;
  }
  // Otherwise the answer counts as full from the start.
  gathering.has_records = !credit_.MaySendBacklog();
  gathering.bytes_left = gathering.has_records ? 0 : max_bytes_ - gathering.ahead_bytes;
  gathering.cut_bytes = gathering.piece_bytes = piece_bytes_;
  // Both kinds together must fit into one message.
  if (gathering.ahead_bytes > 0)
    LowerLimit(max_bytes_ - gathering.ahead_bytes, &gathering.cut_bytes);
  // The catalog comes first, because a node needs it before all other partitions.
  const auto catalog = ready_.find(kMetadataPartition);
  if (catalog != ready_.end() && Gather(catalog->first, &catalog->second, read_cache, &gathering)) {
    ready_.erase(catalog);
  }
  if (gathering.bytes_left > 0 && (crowded_ || !from_disk_.empty())) {
    GatherSmall(read_cache, &gathering);
  }
  // All partitions once, beginning with the first one that had no room in the last answer.
  std::vector<PartitionId> order;
  order.reserve(ready_.size());
  const auto middle = ready_.lower_bound(gather_from_);
  for (auto it = middle; it != ready_.end(); ++it) order.push_back(it->first);
  for (auto it = ready_.begin(); it != middle; ++it) order.push_back(it->first);
  crowded_ = false;
  for (const PartitionId& partition : order) {
    if (partition == kMetadataPartition) continue;
    if (Gather(partition, &ready_.at(partition), read_cache, &gathering)) {
      ready_.erase(partition);
    } else if (!std::exchange(gathering.lacks_read_budget, false) &&
               !std::exchange(crowded_, true)) {
      gather_from_ = partition;
    }
  }
  // One batch after the other, so that the follower holds few unfinished ones.
  const std::optional<BatchPiece>& piece = gathering.piece;
  if (piece.has_value() && piece->partition != kMetadataPartition &&
      ready_.count(piece->partition) > 0) {
    gather_from_ = piece->partition;
  }
  return gathering;
}

// A range is small if the cache holds all of it, and it fits. The smallest go first. The others
// still get their turn in the rest of an answer.
void LeaderSession::GatherSmall(const ReadCache& read_cache, Gathering* gathering) {
  if (bytes_without_room_ >= kBytesWithoutRoomMax * lanes_.size()) return;
  const size_t before = gathering->bytes_left;
  const size_t room =
      std::min(before, gathering->piece_bytes > 0 ? gathering->piece_bytes : before) / 2;
  // The metadata log comes first. Among ranges of one size, the turns count.
  std::vector<std::tuple<bool, size_t, bool, PartitionId>> small;
  for (auto& [partition, ready] : ready_) {
    if (!ready.range.has_value() || ready.exceeds >= room) continue;
    const auto cached = read_cache(partition, *ready.range, room);
    if (!cached.has_value() || cached->empty()) continue;
    if (cached->back().next_offset() < ready.range->end) {
      ready.exceeds = room;
      continue;
    }
    size_t bytes = 0;
    for (const RecordBatch& batch : *cached) bytes += batch.size();
    small.emplace_back(partition != kMetadataPartition, bytes, partition < gather_from_, partition);
  }
  std::sort(small.begin(), small.end());
  const bool had_records = gathering->has_records;
  for (const auto& [ordinary, bytes, had_turn, partition] : small) {
    if (before - gathering->bytes_left + bytes > room) continue;
    if (Gather(partition, &ready_.at(partition), read_cache, gathering)) ready_.erase(partition);
  }
  const size_t used = before - gathering->bytes_left;
  if (used == 0) return;
  // Pieces and records from the disk wait for an answer without other records. They would starve
  // if small ranges counted.
  gathering->has_records = had_records;
  if (gathering->piece_bytes > 0) gathering->piece_bytes -= used;
  if (gathering->piece_bytes > 0) LowerLimit(gathering->piece_bytes, &gathering->cut_bytes);
  LowerLimit(gathering->bytes_left, &gathering->cut_bytes);
}

bool LeaderSession::Gather(PartitionId partition, Ready* ready, const ReadCache& read_cache,
                           Gathering* gathering) {
  std::vector<RecordBatch>& batches = ready->entry.batches;
  const size_t link_left = LinkBytesMax() - std::min(LinkBytesMax(), gathering->on_link);
  const size_t room = link_left == 0 ? 0 : gathering->bytes_left;
  if (ready->range.has_value()) {
    const bool disk_full = bytes_without_room_ >= kBytesWithoutRoomMax * lanes_.size();
    if (disk_full && partition != kMetadataPartition) return false;
    if (gathering->has_records && room == 0) return false;
    auto cached = read_cache(partition, *ready->range, room);
    if (!cached.has_value()) return ReadLater(partition, *ready, gathering);
    if (cached->empty()) return false;
    batches = *std::move(cached);
  }
  if (!accepts_compressed_) KeepPlain(&batches);
  const size_t piece_bytes = gathering->piece_bytes;
  size_t cut_bytes = gathering->cut_bytes > 0 ? gathering->cut_bytes : LinkBytesMax();
  // Records from the disk rather wait for a later answer, or they would be read again.
  if (ready->range.has_value() || !gathering->has_records)
    cut_bytes = std::min(cut_bytes, link_left);
  const auto needs_pieces = [piece_bytes](const RecordBatch& batch) {
    const bool by_plain = Planted(Plant::kPlainSizeDecidesOnChunks);
    return piece_bytes > 0 && (by_plain ? batch.size() : batch.stored_bytes().size()) > piece_bytes;
  };
  const bool in_pieces = ready->sent > 0 || (!batches.empty() && needs_pieces(batches.front()));
  std::optional<OffsetAndEpoch> end;
  if (in_pieces) end = EndOf(batches.front());
  if (in_pieces && !GatherPiece(partition, ready, gathering)) return false;
  size_t bytes = 0;
  size_t on_link = 0;
  for (size_t count = 0; count < batches.size(); ++count) {
    // The records may compress less than the follower expects. Those from the disk were also read
    // for an earlier request, which the link may have allowed more.
    const size_t stored = batches[count].stored_bytes().size();
    if (count > 0 && on_link + stored > cut_bytes) {
      batches.erase(batches.begin() + static_cast<ptrdiff_t>(count), batches.end());
      break;
    }
    bytes += Planted(Plant::kBudgetCountsStoredBytes) ? stored : batches[count].size();
    on_link += stored;
  }
  // The cache returns no more than fits, except for a first batch. Records from the disk were read
  // earlier and may be too large now. They wait for a later answer, unless this one has no records
  // yet.
  const bool fits = (bytes <= room && on_link <= link_left) || ready->range.has_value();
  if (!fits && gathering->has_records) return false;
  if (disk_room_ >= DiskRoom::kNone && partition != kMetadataPartition) {
    bytes_without_room_ += in_pieces ? ready->sent : bytes;
  }
  gathering->bytes_left -= std::min(gathering->bytes_left, bytes);
  gathering->on_link += on_link;
  gathering->has_records = gathering->has_records || !batches.empty();
  if (!batches.empty()) end = EndOf(batches.back());
  NoteSent(&ready->entry, end);
  gathering->entries.push_back(std::move(ready->entry));
  // If this entry is only a withdrawal, the records are still being read, and the read still
  // counts.
  if (!entries_.at(partition).waiting) from_disk_.erase(partition);
  return true;
}

bool LeaderSession::GatherPiece(PartitionId partition, Ready* ready, Gathering* gathering) const {
  std::vector<RecordBatch>& batches = ready->entry.batches;
  if (gathering->has_records) {
    // The cache is asked again when the partition has its turn.
    if (ready->range.has_value()) batches.clear();
    return false;
  }
  ready->range.reset();
  batches.erase(std::next(batches.begin()), batches.end());
  const absl::string_view whole = batches.front().stored_bytes();
  const size_t most = gathering->piece_bytes > 0 ? gathering->piece_bytes : whole.size();
  const absl::string_view bytes = whole.substr(ready->sent, most);
  gathering->piece = BatchPiece{partition, ready->sent, whole.size(), std::string(bytes)};
  gathering->has_records = true;
  gathering->bytes_left -= std::min(gathering->bytes_left, bytes.size());
  gathering->on_link += bytes.size();
  ready->sent += bytes.size();
  if (ready->sent < whole.size()) return false;
  batches.clear();
  return true;
}

bool LeaderSession::ReadLater(PartitionId partition, const Ready& ready, Gathering* gathering) {
  if (from_disk_.size() >= kDiskReadsMax) return false;
  const size_t slots = AllowedReadSlots();
  const bool spent =
      from_disk_.size() >= slots || UnusedReadBytes(slots) < read_bytes_max_ / kDiskReadsMax;
  // The metadata log never waits for the records of other partitions to leave.
  if (spent && partition != kMetadataPartition) {
    gathering->lacks_read_budget = true;
    return false;
  }
  from_disk_.emplace(partition, 0);
  Entry& entry = entries_.at(partition);
  entry.waiting = true;
  uncached_.push_back(Uncached{partition, entry.token, ready, max_bytes_});
  return true;
}

size_t LeaderSession::UsedReadSlots() const {
  const size_t unused = UnusedReadBytes(kDiskReadsMax) * kDiskReadsMax / read_bytes_max_;
  return std::max(from_disk_.size(), kDiskReadsMax - unused);
}

size_t LeaderSession::AllowedReadSlots() const {
  if (other_read_slots_ == nullptr) return kDiskReadsMax;
  return kDiskReadsMax - std::min(other_read_slots_(), kDiskReadsMax - 1);
}

size_t LeaderSession::UnusedReadBytes(size_t slots) const {
  size_t unused = read_bytes_max_ * slots / kDiskReadsMax;
  for (const auto& [partition, bytes] : from_disk_) unused -= std::min(unused, bytes);
  return unused;
}

// A follower gets one read of each partition per round trip, so a lone read takes the whole budget.
std::vector<LeaderSession::Uncached> LeaderSession::TakeUncached() {
  if (uncached_.empty()) return {};
  const size_t share = UnusedReadBytes(AllowedReadSlots()) / uncached_.size();
  for (Uncached& uncached : uncached_) {
    const size_t least =
        uncached.partition == kMetadataPartition ? read_bytes_max_ / kDiskReadsMax : 0;
    uncached.max_bytes = std::min(uncached.max_bytes, std::max(share, least));
    const auto read = from_disk_.find(uncached.partition);
    if (read != from_disk_.end()) read->second = uncached.max_bytes;
  }
  return std::exchange(uncached_, {});
}

}  // namespace quorum::shard
