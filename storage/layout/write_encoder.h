// Turns a WriteSet, and the node's own records, into keys and values. The encoder needs no state,
// because each removal is a range of keys.
//
// Thread: pure functions over the sink.

#pragma once

#include <cstdint>
#include <optional>

#include "base/cluster/voter_set.h"
#include "base/ids.h"
#include "storage/api/recovery.h"
#include "storage/api/write_set.h"
#include "storage/layout/image.h"

namespace quorum::storage {

// The content of a newly formatted directory.
struct FormatPlan {
  // Cluster, node, directory and lanes. The incarnation is ignored, because it starts at 0.
  NodeIdentity identity;
  // The first voters of `__metadata`, with endpoints, to found a cluster. Absent to join one; the
  // directory then has no replica.
  std::optional<VoterSet> initial_voters;
  // Only with `initial_voters`: the format level at which the cluster is born. The directory itself
  // has level 0 until its first start. Earlier releases wrote none, which is 0.
  uint32_t founding_level = 0;
};

void EncodeWriteSet(const WriteSet& set, OperationSink* sink);

// Part of each start: raises `level`, that of the directory, to kFormatLevelMin. Programs that
// could misread it then refuse it. This must follow EncodeNodeIdentity, which writes the mark of
// level 0.
void EncodeLowestLevel(uint32_t* level, OperationSink* sink);

// Part of each synced write: its number, which is compared with the acked floor.
void EncodeSyncedNumber(uint64_t number, OperationSink* sink);

void EncodeIncarnation(Incarnation incarnation, OperationSink* sink);

// Both copies of the identity. Only for a directory that no server has written to, because the
// second copy gives way to the format level later.
void EncodeNodeIdentity(const NodeIdentity& node, OperationSink* sink);

// All records of a formatted directory, for one atomic write. It is the synced write number 1.
void EncodeFormat(const FormatPlan& plan, OperationSink* sink);

}  // namespace quorum::storage
