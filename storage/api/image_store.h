// ImageStore: builds, keeps and reads the images of a node's replicas
// (docs/internals/snapshots.md).
//
// An image is *held* when all its bytes and its manifest are synced, and *partial* while its bytes
// come in. The shard decides which images stay. The store never deletes a sound one by itself.
//
// Write and Delete calls for one partition take effect in their order. A long fold delays no other
// call. Any call may end with CANCELLED if the store is closing, and with UNAVAILABLE if the disk
// has failed.
//
// Thread: called by any shard thread, and never blocks. `done` runs exactly once, on any thread,
// and must only post to the shard's mailbox.

#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>

#include "absl/status/statusor.h"
#include "base/ids.h"
#include "base/log_point.h"
#include "storage/api/read_turn.h"

namespace quorum::storage {

struct FoldRequest {
  PartitionId partition;
  // The image that stands for the records below its end: an empty one, or a held one with records.
  ImageId base;
  // The log is read in [from, end), all of which is committed and synced. `from` is at least
  // base.end, and may lie inside a batch.
  Offset from;
  Offset end;
  uint32_t version = 0;
  // The image is not expected to be larger than this.
  uint64_t bytes_max = 0;
};

// The result of a fold.
struct FoldedImage : ImageId {
  // No fewer records hold a quarter of the image's keys and values. So three quarters of them stay
  // live until the log above the image has so many records, whatever these overwrite or delete.
  uint64_t quarter_records = 0;
};

struct ImageWriteProgress {
  // The store has the bytes below this position.
  uint64_t position = 0;
  bool held = false;
};

// An image that the store should hold, but whose file is gone or too short.
struct LostImage {
  PartitionId partition;
  ImageId image;
  std::string file;
};

class ImageStore {
 public:
  virtual ~ImageStore() = default;

  // Folds an image and the log above it into a new image, which is then held. Errors:
  //   NOT_FOUND           the base is missing or damaged;
  //   DATA_LOSS           a batch of the log is missing or damaged;
  //   INVALID_ARGUMENT    a record does not parse, or the version is unknown;
  //   RESOURCE_EXHAUSTED  the disk lacks room.
  virtual void Fold(const FoldRequest& request,
                    std::function<void(absl::StatusOr<FoldedImage>)> done) = 0;

  // Adds `bytes` to a partial image if `position` is its present end, and ignores them otherwise.
  // So a call without bytes at position 0 begins an image, or asks how far it has come. When all
  // bytes are there, the store checks the digest and syncs them. Errors:
  //   DATA_LOSS           size or digest do not match; the partial image is gone;
  //   RESOURCE_EXHAUSTED  the disk lacks room for the rest of the image.
  virtual void Write(PartitionId partition, const ImageId& image, uint64_t position,
                     std::string bytes,
                     std::function<void(absl::StatusOr<ImageWriteProgress>)> done) = 0;

  // Reads min(max_bytes, image.size - position) bytes of a held image, and checks them against
  // stored checksums. NOT_FOUND: the image is missing or damaged. RESOURCE_EXHAUSTED: too many
  // reads wait, or the caller has given up the wait.
  virtual void ReadImage(PartitionId partition, const ImageId& image, uint64_t position,
                         size_t max_bytes, const ReadTurn& turn,
                         std::function<void(absl::StatusOr<std::string>)> done) = 0;

  // Deletes an image, held or partial, if it exists. A crash may bring it back.
  virtual void Delete(PartitionId partition, const ImageId& image) = 0;
};

}  // namespace quorum::storage
