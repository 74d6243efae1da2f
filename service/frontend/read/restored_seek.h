// RestoredSeek finds a reader's position among restored records (docs/internals/snapshots.md,
// "Restored topics").
//
// A restore brings its records back as one image, which has no index. So the seek scans the image
// up to the offset, and checks the reader's epoch against those of the records around it.
// RestoredIndex remembers where the scans have been, because paging by offset would otherwise be
// quadratic.
//
// Thread: a seek by one at a time, the index by any.

#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "base/ids.h"
#include "base/log/record_image.h"
#include "base/mutex.h"
#include "service/frontend/read/image_cursor.h"
#include "service/rpc/call_error.h"

namespace quorum::frontend {

// A partition is restored only at its birth, so its id names the image too.
class RestoredIndex {
 public:
  static constexpr uint64_t kBytesPerEntry = 1 << 20;

  // Returns a position in the image whose entry begins below `offset`, or else 0.
  uint64_t Find(PartitionId partition, Offset offset) const;
  // The entry at `position` begins with the record at `first`.
  void Note(PartitionId partition, Offset first, uint64_t position);

 private:
  // About 30 MB, for half a terabyte of images. If it is reached, all entries are dropped, and with
  // them those of deleted topics.
  static constexpr size_t kEntriesMax = 500'000;

  mutable Mutex mutex_;
  std::map<std::pair<PartitionId, Offset>, uint64_t> positions_ ABSL_GUARDED_BY(mutex_);
};

class RestoredSeek {
 public:
  enum class Result {
    kNeedsMore,
    kFound,
    // The image has bytes of an application, or the offset lies below its first record. A backup
    // does not tell what retention had deleted there.
    kNeedsReset,
    // The reader has seen other records than these.
    kLost,
    kMalformed,
  };

  // `wanted` lies below the end of `image`, and has the epoch 0 if that is not to be checked.
  // `end_epoch` belongs to the end of the image. `index` outlives the calls of Take.
  RestoredSeek(RestoredIndex* index, PartitionId partition, const ImageId& image,
               OffsetAndEpoch wanted, Epoch end_epoch);

  // Returns the call that reads the next bytes, without its `done`.
  shard::ReadImageCall NextRead() const;
  Result Take(const std::string& bytes);

  // After kFound: the first record at or above the offset, or the end of the image.
  const ImagePlace& place() const { return place_; }
  Epoch end_epoch() const { return end_epoch_; }
  // The bytes of an unfinished entry that the seek holds.
  size_t pending_bytes() const { return read_end_ - parser_.position(); }

 private:
  Result Conclude(Epoch following) const;

  RestoredIndex* index_;
  ImagePlace place_;
  OffsetAndEpoch wanted_;
  Epoch end_epoch_;
  RecordImageParser parser_;
  uint64_t read_end_;
  uint64_t noted_;
  // The epoch of the last record below the offset, once the scan has met one.
  std::optional<Epoch> preceding_;
};

// The error for a position that the restored log, whose records end at `restored_end`, never had.
CallError LostByRestore(const OffsetAndEpoch& position, Offset restored_end);

}  // namespace quorum::frontend
