// Finds the images of a store that was just opened, and checks those of a stopped node.
//
// Thread: blocking functions, while nothing else changes the database or the files.

#pragma once

#include <optional>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "storage/api/recovery.h"
#include "storage/api/write_set.h"
#include "storage/images/image_files.h"
#include "storage/images/stored_image.h"
#include "storage/layout/dump.h"
#include "storage/layout/image.h"
#include "storage/layout/key_codec.h"
#include "storage/layout/store_error.h"

namespace quorum::storage {

// All images that have a manifest, sound or not, by partition.
absl::StatusOr<std::vector<ParsedManifestKey>> ListManifests(const Image& database);

struct FoundImages {
  // The manifests are without their content.
  std::vector<std::pair<ParsedManifestKey, Manifest>> kept;
  // Deletes the other manifests. The caller writes the set before any new manifest.
  WriteSet deletions;
};

// Fills RecoveredReplica::images. An image is kept if its replica lives, its manifest is sound and
// its file is long enough. All other files are removed. The bytes of the files are not read, so
// that large images do not slow the start.
absl::StatusOr<FoundImages> RecoverImages(const Image& database, ImageFiles* files,
                                          RecoveredStore* store);

// Reads all images of the living replicas, checks their checksums and digests, and prints one line
// for each. CORRUPT if one is damaged, or if the image of a start is missing. Changes nothing.
std::optional<FatalError> VerifyImages(const Image& database, const ImageFiles& files,
                                       DumpFormat format, const LineSink& sink);

}  // namespace quorum::storage
