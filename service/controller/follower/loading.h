// Builds a new catalog (the applied metadata log) from a snapshot image of `__metadata`, when the
// records that this node needs next were removed by compaction (docs/internals/snapshots.md).
//
// An image has no tombstones, so it cannot be applied to the old catalog: deleted topics would
// stay. And a part of an image is no catalog that ever existed: it lacks live topics, and this node
// would delete their data. So the image is read into a second catalog, which replaces the first one
// when the digest has proved it complete. Replicas are created and deleted again only after the log
// above the image was read too.
//
// Thread: the controller's thread.

#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "base/digest.h"
#include "base/log/record_codec.h"
#include "base/log/record_image.h"
#include "service/controller/api/controller_config.h"
#include "service/controller/catalog/catalog.h"

namespace quorum::controller {

// Decodes a record of the log or of an image. FAILED_PRECONDITION: it raises the format level (the
// version of the record formats) above what this node supports. Other errors: see
// DecodeCatalogRecord.
absl::StatusOr<std::optional<CatalogRecord>> ReadRecord(const ControllerConfig& config,
                                                        const DecodedRecord& record);

class CatalogLoad {
 public:
  CatalogLoad(const ImageId& id, const std::optional<ReplicaKey>& holder)
      : image(id), from(holder), parser_(id.end) {}

  // Takes the bytes at position().
  void Take(const ControllerConfig& config, const std::string& bytes);
  // Counts a failed read. Returns true after too many in a row; the load is then abandoned.
  bool NoteFailure();
  // Call each of these two once, after the last byte. The error is that of the first unusable
  // record.
  bool MatchesDigest() { return hash_.Finish() == image.digest; }
  absl::StatusOr<Catalog> Finish();

  uint64_t position() const { return position_; }
  // Only for a deliberate bug that tests enable (plant.h).
  const Catalog& partial() const { return catalog_; }

  const ImageId image;
  // The node that serves the image. Absent for this node's own replica.
  const std::optional<ReplicaKey> from;

 private:
  absl::Status Apply(const ControllerConfig& config, const std::string& bytes);

  uint64_t position_ = 0;
  int failures_ = 0;
  RecordImageParser parser_;
  Sha256 hash_;
  Catalog catalog_;
  absl::Status fault_;
};

}  // namespace quorum::controller
