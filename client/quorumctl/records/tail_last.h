// Finds the place at which `tail --last=N` begins.
//
// The end minus N is not that place, because control records take offsets too, and a snapshot has
// gaps. So the search reads backwards from the end, in growing ranges, and counts. It reads the
// snapshot only if the log after it has too few records.
//
// Thread: the main thread.

#pragma once

#include <cstdint>
#include <optional>

#include "client/error.h"
#include "client/partition_name.h"
#include "client/quorumctl/cli/session.h"
#include "client/quorumctl/records/tail_cut.h"
#include "service/base/ids.h"

namespace quorum::client::quorumctl {

struct LastSearch {
  PartitionName partition;
  std::optional<uint64_t> topic_id;
  // The first offset of the log, which is the end of its snapshot if it has one.
  Offset earliest;
  // The records below this offset count. It must be committed.
  Offset end;
  int64_t count = 0;
};

struct LastStart {
  // The first offset to show.
  Offset first;
  // True: that offset lies in the snapshot, which a stream delivers only from its beginning.
  bool in_snapshot = false;
};

// If the partition has fewer records, the result is the place of its first one. Records of the
// snapshot count only if `cut` keeps them. Errors: those of ReadLog.
Result<LastStart> FindLast(const LastSearch& search, const TailCut& cut, const Session& session);

}  // namespace quorum::client::quorumctl
