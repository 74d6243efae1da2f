// The fold: makes one image from an older image and the log above it (docs/internals/snapshots.md).
//
// The result holds the last record of each key, unless that is a tombstone. Records without a key
// are left out. All replicas must arrive at the same bytes, so these depend only on the records:
// not on the memory, on the batches of the log, or on where earlier folds have ended.
//
// Thread: any. The call blocks until the fold has ended.

#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "storage/api/image_store.h"
#include "storage/api/log_reader.h"

namespace quorum::storage {

// The input and output of one fold. An error of any function ends the fold with that error.
struct FoldSeams {
  // Reads min(max_bytes, size - position) bytes of the base.
  std::function<absl::StatusOr<std::string>(uint64_t position, size_t max_bytes)> read_base;
  std::function<ReadResult(const ReadRequest&)> read_log;
  // Announces that at least so many more bytes will be written.
  std::function<absl::Status(uint64_t bytes)> expect;
  // Takes the next bytes of the image.
  std::function<absl::Status(absl::string_view bytes)> write;
};

// Uses about `memory` bytes, and in addition a few buffers of 1 MiB or of one batch. The errors are
// those of ImageStore::Fold. Returns FoldedImage::quarter_records.
absl::StatusOr<uint64_t> RunFold(const FoldRequest& request, size_t memory, const FoldSeams& seams);

}  // namespace quorum::storage
