// GroupLag: how far a consumer group is behind one input. `lag`, `doctor` and the console show it.
//
// Thread: any. Nothing here prints.

#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "client/admin.h"
#include "client/cpp/consume/consumer_group.h"
#include "client/error.h"
#include "client/quorumctl/cli/json.h"
#include "client/quorumctl/consume/group_calls.h"

namespace quorum::client::quorumctl {

// The worst comes last.
enum class LagState { kCurrent, kBehind, kUnknown, kUncovered, kGone };

// "current", "behind", "unknown", "uncovered" or "gone".
const char* LagStateName(LagState state);

struct PartitionLag {
  std::optional<GroupPosition> position;
  // Why the position is gone; empty if it is not.
  std::string gone;
  // The failure of a call, which leaves the lag unknown.
  std::optional<Error> error;
  bool is_covered = true;
  int64_t behind = 0;
  int64_t age_ms = 0;
  // The id of the member; empty if there is none, or if it was not asked for.
  std::string owner;

  LagState state() const;
  // Whether `behind` and `age_ms` hold.
  bool is_measured() const { return gone.empty() && !error.has_value(); }
};

struct GroupLag {
  // From DescribeTopic, because the origins of a restored input count.
  Topic input;
  Topic group;
  // One for each partition of the input.
  std::vector<PartitionLag> partitions = {};
  std::optional<Error> owners_error = {};
};

// Sets the partitions of all groups.
void MeasureGroups(GroupCalls& calls, bool with_owners, std::vector<GroupLag>* groups);

// {topic, group, partitions: [{partition, state, offset, behind, ageMs, reason, owner}]}
Json GroupLagJson(const GroupLag& lag);

}  // namespace quorum::client::quorumctl
