// GroupLag: how far a consumer group is behind one input. `lag`, `doctor` and the console show it,
// and `seek` decides by it.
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
enum class LagState { kCurrent, kBehind, kUnknown, kUncovered, kGone, kBlocked };

// "current", "behind", "unknown", "uncovered", "gone" or "blocked".
const char* LagStateName(LagState state);

struct PartitionLag {
  // The group's value for the input, and its version. Empty if there is none.
  std::optional<std::string> stored;
  std::string version;
  // When that value was stored, in milliseconds since 1970; 0 if there is none.
  int64_t stored_ms = 0;
  // Empty if no value is stored, or if the value is no position.
  std::optional<GroupPosition> position;
  // Why the position is gone.
  std::optional<Error> gone;
  // Without a position: the end of the snapshot whose records the group cannot read.
  std::optional<Offset> snapshot_end;
  // Why no member can consume the input; empty if one can.
  std::string blocked;
  // The failure of a call, which leaves the lag unknown.
  std::optional<Error> error;
  bool is_covered = true;
  // The position of the first unread record, or else of the log's end.
  GroupPosition unread = {};
  int64_t behind = 0;
  int64_t age_ms = 0;
  // The id of the member; empty if there is none, or if it was not asked for.
  std::string owner;

  LagState state() const;
  // Whether `unread`, `behind` and `age_ms` hold.
  bool is_measured() const { return !gone.has_value() && blocked.empty() && !error.has_value(); }
  // Why they do not.
  std::string Reason() const;
};

struct GroupLag {
  // From DescribeTopic, because the origins of a restored input count.
  Topic input;
  Topic group;
  // One for each partition of the input.
  std::vector<PartitionLag> partitions = {};
  // See stray_members.h. Empty if the owners were not asked for.
  std::vector<std::string> stray_names = {};
  std::optional<Error> owners_error = {};
};

// Where the partition's backup ended; empty if it was not restored.
std::optional<v1::PartitionOrigin> OriginOf(const Topic& input, uint32_t index);

// Measures a group that has this position, or that starts at the earliest record.
PartitionLag MeasureFrom(const GroupCalls& calls, const Topic& input, uint32_t index,
                         const std::optional<GroupPosition>& position);

// Measures from the stored position.
PartitionLag MeasurePartition(const GroupCalls& calls, const Topic& input, const Topic& group,
                              uint32_t index);

// Sets the partitions of all groups.
void MeasureGroups(GroupCalls& calls, bool with_owners, std::vector<GroupLag>* groups);

// {topic, group, partitions: [{partition, state, offset, behind, ageMs, reason, owner}]}, and
// strayNames if there are any.
Json GroupLagJson(const GroupLag& lag);

}  // namespace quorum::client::quorumctl
