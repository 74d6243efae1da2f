// The form of one image on the disk: a manifest in the database, and for a large image a file.
//
// The file is a sequence of blocks, each followed by its CRC-32C (4 bytes, little endian). The
// checksum also covers the name of the file and the number of the block. The digest alone would not
// do, because a reader of one piece cannot check it.
//
// Thread: plain values and blocking functions.

#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "base/ids.h"
#include "base/log_point.h"
#include "storage/images/image_files.h"
#include "storage/images/image_options.h"
#include "storage/layout/image.h"

namespace quorum::storage {

// quorum.storage.v1.ImageManifest.
struct Manifest {
  bool held = false;
  // So many bytes of the image are synced. For a partial image, these are whole blocks.
  uint64_t size = 0;
  // Empty if `content` has the bytes.
  std::string file;
  uint64_t block_bytes = 0;
  std::string content;
};

std::string EncodeManifest(const Manifest& manifest);
// NOT_FOUND: there is none. DATA_LOSS: it is damaged, or does not fit the image.
absl::StatusOr<Manifest> ReadManifest(const Image& database, PartitionId partition,
                                      const ImageId& image);

// The size of a file with so many bytes of an image.
uint64_t FileBytes(uint64_t size, uint64_t block_bytes);

// Reads up to `max_bytes`; none at or above the end. DATA_LOSS: they are missing or damaged.
absl::StatusOr<std::string> ReadStored(const ImageFiles& files, const Manifest& manifest,
                                       uint64_t position, size_t max_bytes);
// The same for a held image. NOT_FOUND: it is missing, partial or damaged.
absl::StatusOr<std::string> ReadHeld(const Image& database, const ImageFiles& files,
                                     PartitionId partition, const ImageId& image, uint64_t position,
                                     size_t max_bytes);

// Stores the bytes of one image. The file is created when they no longer fit into a manifest. After
// an error of Append or Finish, the owner must drop the writer and remove the file.
class ImageWriter {
 public:
  // Goes on after `synced`. For a new image, that names only the file and its block size. `files`
  // outlives the writer.
  ImageWriter(ImageFiles* files, const ImageOptions& options, Manifest synced)
      : files_(*files), options_(options), synced_(std::move(synced)), written_(synced_.size) {}

  // RESOURCE_EXHAUSTED unless the disk has room for so many more bytes. Changes nothing.
  absl::Status CheckRoom(uint64_t bytes) const;
  // Also syncs the file after each ImageOptions::sync_bytes.
  absl::Status Append(absl::string_view bytes);
  // Syncs all bytes, and returns the manifest of the held image.
  absl::StatusOr<Manifest> Finish();

  uint64_t size() const { return written_ + pending_.size(); }
  // The manifest of the part that is synced.
  const Manifest& synced() const { return synced_; }

 private:
  bool FitsManifest(uint64_t more) const;
  absl::Status Flush(size_t bytes);

  ImageFiles& files_;
  const ImageOptions options_;
  Manifest synced_;
  uint64_t written_;
  // Less than a block, or all bytes of a small image.
  std::string pending_;
};

}  // namespace quorum::storage
