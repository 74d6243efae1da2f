// SurveyGroups: finds and measures the consumer groups, and tells stalled partitions from busy
// ones.
//
// A group that works through a backlog also has old unread records, but it keeps storing positions.
// So a partition is stalled only if both its first unread record and its position are old.
//
// Thread: any; it blocks.

#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/time.h"
#include "client/quorum_client.h"
#include "client/quorumctl/consume/group_lag.h"

namespace quorum::client::quorumctl {

struct SurveyedGroup {
  GroupLag lag;
  // The stalled partitions by index, each with its time without progress. That is over a minute.
  std::map<uint32_t, int64_t> stalls_ms = {};
};

struct GroupSurvey {
  std::vector<SurveyedGroup> groups;
  // The topics that may be groups, but have not answered.
  std::vector<std::string> unsearched;
  // The number of topics that may be groups, but that the caller may not read.
  size_t unreadable_count = 0;
  // False if any call has failed.
  bool is_complete = true;
};

// The stalls of a measured group. `now_ms` is by this machine's clock. That clock is `ahead_ms`
// ahead of the nodes' clocks, which makes every age too large.
std::map<uint32_t, int64_t> StallsOf(const GroupLag& lag, int64_t now_ms, int64_t ahead_ms);

// True if no member owns the partition. False if that is not known.
inline bool IsUnowned(const GroupLag& lag, uint32_t index) {
  return !lag.owners_error.has_value() && lag.partitions[index].owner.empty();
}

// Ends within `timeout`. `clock_offset` is the nodes' clock minus that of this process.
GroupSurvey SurveyGroups(const QuorumClient& client, Duration timeout, Duration clock_offset);

}  // namespace quorum::client::quorumctl
