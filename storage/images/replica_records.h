// Reads all records that the replica of a stopped node holds: those of its snapshot (image), then
// those of its log.
//
// Thread: blocking functions, while nothing else changes the database or the files.

#pragma once

#include <functional>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "base/ids.h"
#include "base/log/record_image.h"
#include "storage/api/recovery.h"
#include "storage/images/image_files.h"
#include "storage/layout/image.h"

namespace quorum::storage {

// An error from either callback aborts the scan.
struct RecordVisitor {
  // Gets the next bytes of an application's snapshot.
  std::function<absl::Status(absl::string_view)> application;
  std::function<absl::Status(const RecordView&)> record;
};

// Visits the snapshot that the replica's log starts with. `database` is the key-value store. After
// an error, what was visited may be corrupt.
absl::Status VisitImage(const Image& database, const ImageFiles& files,
                        const RecoveredReplica& replica, const RecordVisitor& visitor);

// Visits the records from the end of that snapshot up to `end`. Sets `reached` to the offset below
// which all were visited, also after an error.
absl::Status VisitLog(const Image& database, const RecoveredReplica& replica, Offset end,
                      const RecordVisitor& visitor, Offset* reached);

}  // namespace quorum::storage
