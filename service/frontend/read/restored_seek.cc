#include "service/frontend/read/restored_seek.h"

#include <algorithm>
#include <iterator>
#include <vector>

#include "absl/strings/str_cat.h"

namespace quorum::frontend {
namespace {

constexpr size_t kSeekReadBytes = 256 << 10;

}  // namespace

uint64_t RestoredIndex::Find(PartitionId partition, Offset offset) const {
  MutexLock lock(&mutex_);
  const auto after = positions_.lower_bound({partition, offset});
  if (after == positions_.begin() || std::prev(after)->first.first != partition) return 0;
  return std::prev(after)->second;
}

void RestoredIndex::Note(PartitionId partition, Offset first, uint64_t position) {
  MutexLock lock(&mutex_);
  if (positions_.size() >= kEntriesMax) positions_.clear();
  positions_[{partition, first}] = position;
}

RestoredSeek::RestoredSeek(RestoredIndex* index, PartitionId partition, const ImageId& image,
                           OffsetAndEpoch wanted, Epoch end_epoch)
    : index_(index),
      place_{partition, image, index->Find(partition, wanted.offset)},
      wanted_(wanted),
      end_epoch_(end_epoch),
      parser_(image.end, place_.position),
      read_end_(place_.position),
      noted_(place_.position) {}

shard::ReadImageCall RestoredSeek::NextRead() const {
  return {place_.partition, place_.image, read_end_, kSeekReadBytes, nullptr};
}

RestoredSeek::Result RestoredSeek::Take(const std::string& bytes) {
  parser_.Feed(bytes);
  read_end_ += bytes.size();
  while (const ImageEntry* entry = parser_.Next()) {
    if (entry->application) return Result::kNeedsReset;
    const std::vector<RecordView>& records = entry->records;
    // Each scan begins at a noted entry, so all scans note the same ones.
    if (entry->position >= noted_ + RestoredIndex::kBytesPerEntry) {
      noted_ = entry->position;
      index_->Note(place_.partition, records.front().offset, noted_);
    }
    const auto found = std::partition_point(
        records.begin(), records.end(),
        [this](const RecordView& record) { return record.offset < wanted_.offset; });
    if (found != records.begin()) preceding_ = std::prev(found)->epoch;
    if (found == records.end()) continue;
    if (!preceding_.has_value() && found->offset != wanted_.offset) return Result::kNeedsReset;
    place_.position = entry->position;
    place_.records_taken = static_cast<uint32_t>(found - records.begin());
    return Conclude(found->epoch);
  }
  if (parser_.status().ok() && read_end_ < place_.image.size) return Result::kNeedsMore;
  if (!parser_.Finish().ok()) return Result::kMalformed;
  place_.position = place_.image.size;
  return preceding_.has_value() ? Conclude(end_epoch_) : Result::kNeedsReset;
}

// The record before the offset may have been a control record, which no image keeps. Its epoch lies
// between those of its neighbours.
RestoredSeek::Result RestoredSeek::Conclude(Epoch following) const {
  if (wanted_.epoch == Epoch(0) || following == Epoch(0)) return Result::kFound;
  const bool fits = preceding_.value_or(Epoch(0)) <= wanted_.epoch && wanted_.epoch <= following;
  return fits ? Result::kFound : Result::kLost;
}

CallError LostByRestore(const OffsetAndEpoch& position, Offset restored_end) {
  return CallError(
             v1::ERROR_REASON_RECORDS_LOST,
             absl::StrCat("this partition was restored from a backup that lacks records which "
                          "the reader has seen below offset ",
                          position.offset.value(), ". The restored records end at offset ",
                          restored_end.value(), ": continue there, or read the log again"))
      .With("offset", position.offset.value())
      .With("last_epoch", position.epoch.value())
      .With("restored_end", restored_end.value());
}

}  // namespace quorum::frontend
