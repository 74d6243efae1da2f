// Valid values for the seeds of several targets. Together they set every field.
//
// Thread: pure functions.

#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "base/ids.h"
#include "base/log/log_start.h"
#include "base/log/record_batch.h"

namespace quorum::fuzz {

// The size of the first field of a batch.
inline constexpr size_t kCrcFieldBytes = 5;

// Puts the right checksum before the other fields of a batch.
std::string WithCrc(PartitionId partition, absl::string_view fields);

// A log from offset 0, with every kind of batch, in the epochs 1 and 2.
std::vector<RecordBatch> SampleLog(PartitionId partition);

// A start at offset 20, in epoch 2.
LogStart SampleStart();

}  // namespace quorum::fuzz
