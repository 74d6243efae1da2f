// Measures how fast one process can append to a file and sync it while nothing else runs. No system
// that syncs every write can be faster.
//
// Thread: any; blocks it.

#pragma once

#include <cstddef>
#include <string>

#include "base/time.h"
#include "tests/bench/histogram.h"

namespace quorum::bench {

struct SyncFloor {
  Duration elapsed{0};
  // The time of each append with its fdatasync, in nanoseconds.
  Histogram latency;
};

// Appends `bytes` bytes at a time to a new file in `folder`, and syncs after each append. Removes
// the file after `time_max`. A failed write or sync ends the process.
SyncFloor MeasureSyncs(const Clock& clock, const std::string& folder, size_t bytes,
                       Duration time_max);

}  // namespace quorum::bench
