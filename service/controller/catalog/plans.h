// The two steps in the life of a plan: a partition gets a new assignment, and its voters reach it
// (docs/internals/voters.md).
//
// Thread: pure functions.

#pragma once

#include <vector>

#include "base/cluster/voter_set.h"
#include "base/ids.h"
#include "service/controller/api/move_reason.h"
#include "service/controller/catalog/catalog.h"

namespace quorum::controller {

bool Names(const std::vector<ReplicaKey>& replicas, const ReplicaKey& key);
// The replica on that node, with any directory; null if there is none.
const ReplicaKey* FindOn(const std::vector<ReplicaKey>& replicas, NodeId node);

// True if a recovery of the catalog has brought the plan back, and it has no new version yet. Lost
// records may have replaced it.
bool IsFromOldCatalog(const Catalog& catalog, const PartitionPlan& plan);

// True if `key` could be a voter although the plan does not name it: no leader has reached the plan
// yet, and a recovery of the catalog may have lost a move to `key`.
bool MayMiss(const PartitionPlan& plan, const ReplicaKey& key);

// The plan of `__metadata`. Until the catalog has a record for it, its assignment is `voters`.
PartitionPlan MetadataPlan(const Catalog& catalog, const VoterSet& voters);

// `plan` with the assignment `target` and a new version. `target` must not be empty, and `reason`
// must not be kNone.
PartitionPlan Replan(const Catalog& catalog, PartitionPlan plan, std::vector<ReplicaKey> target,
                     MoveReason reason);

// `plan` after its committed voters have become its assignment. The version stays.
PartitionPlan Settle(PartitionPlan plan);

}  // namespace quorum::controller
