// Recovery: reads a store that was just opened, and returns the state that the node starts from. It
// changes nothing. If the whole store is unusable, the result is a FatalError. If only one replica
// is damaged and its quorum state is intact, the damage is noted in that replica, and the others
// start.
//
// Recovery checks every table of the engine (Image::FindDamage), every node record, birth and
// quorum state, and every leader epoch, voter set and producer. Of each log it checks the first
// key, all batches above the stored producers, and the end of the log: as many batches as the
// budget allows, or all if they fit. A batch below that is checked when it is read, and by
// VerifyImage (dump.h).
//
// Thread: pure functions over the image.

#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/cluster/known_starts.h"
#include "base/ids.h"
#include "storage/api/recovery.h"
#include "storage/layout/image.h"
#include "storage/layout/store_error.h"

namespace quorum::storage {

struct RecoveryBudget {
  // Divided equally among all logs. A batch counts as at least 1 KiB.
  size_t total_bytes = size_t{1} << 30;
  // At least this much of each log is checked, even if there are many logs.
  size_t replica_bytes_min = size_t{1} << 20;
  // Both are divided by this for a log with a PutVoterRowSum. A long check of another log is the
  // only way to notice that it has lost a voter set.
  size_t divisor_with_voter_row_sum = 1;
};

// The budget of a node's start: 16 MiB, and 16 KiB for each log. The scrub reads the rest.
inline constexpr RecoveryBudget kBudgetOfAStart{size_t{1} << 30, size_t{1} << 20, 64};

// The cluster and node that the caller expects the directory to belong to.
struct ExpectedIdentity {
  std::string cluster_id;
  // 0 matches every directory.
  NodeId node;
};

struct FoundStore {
  RecoveredStore store;
  StoredStarts starts;
  // The number of the newest synced write that survived.
  uint64_t synced_number = 0;
  // The replicas with keys in these parts are damaged. A part may also hold only deleted keys.
  std::vector<DamagedKeys> damage;
};

// Reads the identity, the incarnation, the known starts, the catalog position, and the number of
// the newest synced write. HALF_FORMATTED if the formatted marker is absent.
FatalOr<FoundStore> ReadNodeRecords(const Image& image);

// CLUSTER_MISMATCH or NODE_MISMATCH.
std::optional<FatalError> CheckIdentity(const NodeIdentity& found,
                                        const ExpectedIdentity& expected);

// Returns the whole store, with the replicas sorted by partition, or the reason why it is unusable.
FatalOr<FoundStore> RecoverImage(const Image& image, const RecoveryBudget& budget);

}  // namespace quorum::storage
