// The sticky assignor that spreads partitions over the members of a group (docs/internals/lead.md,
// "Balance"). A standby is a member that reads a partition so that it can take over quickly.
//
// Thread: a pure function.

#pragma once

#include <cstddef>
#include <optional>
#include <vector>

namespace quorum::lead {

// One partition. Members are numbered from 0.
struct Assignment {
  std::optional<size_t> owner = std::nullopt;
  std::optional<size_t> standby = std::nullopt;
  // The member to which an earlier rebalance is moving the partition. It is already catching up.
  std::optional<size_t> successor = std::nullopt;
  // The partition must stay with its owner.
  bool pinned = false;
};

// Gives each partition an owner, so that no member has two more than another. It changes the fewest
// owners, and prefers successors and then standbys. Pinned partitions may leave the counts uneven.
// `members` is at least 1.
void SpreadOwners(size_t members, std::vector<Assignment>* assignments);

// Gives each partition a standby other than its owner, so that the counts stay even if any one
// member fails. It keeps the standbys that fit. Each partition has an owner, and `members` is at
// least 2.
void SpreadStandbys(size_t members, std::vector<Assignment>* assignments);

}  // namespace quorum::lead
