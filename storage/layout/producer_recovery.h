// The part of recovery that restores a replica's producers; see recover.h.
//
// Thread: pure functions over the image.

#pragma once

#include "absl/status/status.h"
#include "storage/api/recovery.h"
#include "storage/layout/image.h"

namespace quorum::storage {

// Fills in the stored producers and points, and the headers of the batches above them. log_start,
// log_end and high_watermark_bound must be known already. If no producers are stored, the whole log
// is read. DATA_LOSS if a value or a batch is damaged, or if the producers and the log contradict
// each other; UNIMPLEMENTED for an unknown version.
absl::Status RecoverProducers(const Image& image, RecoveredReplica* replica);

}  // namespace quorum::storage
