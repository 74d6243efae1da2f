// Computes the high watermark from the durable log ends of the voters (KIP-595;
// docs/internals/protocol.md, "High watermark").
//
// Thread: any.

#pragma once

#include <optional>
#include <vector>

#include "service/base/ids.h"

namespace quorum::raft {

// Returns the largest offset that a majority of the voters has synced. `durable_ends` has one entry
// for each voter of the latest set, empty if the end is unknown. The result is empty if fewer than
// a majority are known.
std::optional<Offset> MajorityOffset(std::vector<std::optional<Offset>> durable_ends);

}  // namespace quorum::raft
