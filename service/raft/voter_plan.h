// VoterPlan: the voters that the catalog wants a partition to have. PlanWait: why the leader does
// not take the next step towards them (docs/internals/voters.md).
//
// The plan enters no rule of voting or commit. So an old or wrong plan can only lead to a sequence
// of legal changes.
//
// Thread: plain values.

#pragma once

#include <algorithm>
#include <optional>
#include <vector>

#include "base/ids.h"

namespace quorum::raft {

struct VoterPlan {
  // The intended voters, the preferred leader first. Not empty, and no node twice.
  std::vector<ReplicaKey> assignment;
  // 0 for the first assignment of a partition. It rises with each later one.
  Offset version = {};
  // Replicas of earlier assignments that may still be voters.
  std::vector<ReplicaKey> leaving = {};
  // Replicas of both lists that are not the current directory of their node. They never become
  // voters, and count as dead.
  std::vector<ReplicaKey> unfit = {};

  bool Assigns(const ReplicaKey& key) const {
    return std::find(assignment.begin(), assignment.end(), key) != assignment.end();
  }

  bool operator==(const VoterPlan&) const = default;
};

struct PlanWait {
  enum class Kind {
    // The leader has not committed a record of its epoch, or has not heard `replica` yet.
    kLeaderIsNew,
    // The log holds a voter set of a newer plan than the leader's node knows.
    kCatalogBehind,
    kChangeUncommitted,
    // `replica` lacks records, or does not fetch.
    kCatchingUp,
    // The voters in `unreached` could not connect to `replica`.
    kUnreachable,
    // `replica` is not the current directory of its node.
    kUnfit,
    // After any step, the live voters would be no majority.
    kNoSpareMajority,
    // The leader must leave, and passes the leadership to `replica` first.
    kHandingOver,
    // Ten hand-overs in a row have failed.
    kStuck,
  };

  Kind kind = Kind::kLeaderIsNew;
  std::optional<ReplicaKey> replica = std::nullopt;
  std::vector<NodeId> unreached = {};
};

}  // namespace quorum::raft
