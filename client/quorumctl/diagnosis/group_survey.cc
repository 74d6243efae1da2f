#include "client/quorumctl/diagnosis/group_survey.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/system_clock.h"
#include "client/cpp/calls/deadline.h"
#include "client/quorumctl/consume/group_calls.h"
#include "client/quorumctl/consume/group_search.h"

namespace quorum::client::quorumctl {
namespace {

constexpr int64_t kStallMs = 60'000;
// A partition without a leader must leave time for the others.
constexpr Duration kGroupCallTime = std::chrono::seconds(3);

}  // namespace

std::map<uint32_t, int64_t> StallsOf(const GroupLag& lag, int64_t now_ms, int64_t ahead_ms) {
  std::map<uint32_t, int64_t> stalls_ms;
  for (uint32_t index = 0; index < lag.partitions.size(); ++index) {
    const PartitionLag& one = lag.partitions[index];
    // A writer may give its record any time.
    const int64_t unmoved_ms = now_ms - std::clamp<int64_t>(one.stored_ms, 0, now_ms);
    const int64_t stall_ms = std::min(one.age_ms, unmoved_ms) - ahead_ms;
    if (one.state() == LagState::kBehind && stall_ms > kStallMs) stalls_ms[index] = stall_ms;
  }
  return stalls_ms;
}

GroupSurvey SurveyGroups(const QuorumClient& client, Duration timeout, Duration clock_offset) {
  const int64_t start_ms = SystemClock().WallTimeMs();
  GroupCalls calls(client, kGroupCallTime, DeadlineAfter(SystemClock().Now(), timeout));
  FoundGroups found = FindGroups(calls);
  MeasureGroups(calls, /*with_owners=*/true, &found.groups);
  GroupSurvey survey;
  survey.unreadable_count = found.unreadable_count;
  survey.is_complete = found.failures.empty();
  for (const FoundGroups::Failure& failure : found.failures) {
    if (!failure.topic.empty()) survey.unsearched.push_back(failure.topic);
  }
  const int64_t ahead_ms = std::max<int64_t>(0, -clock_offset / std::chrono::milliseconds(1));
  for (GroupLag& lag : found.groups) {
    for (const PartitionLag& one : lag.partitions) survey.is_complete &= !one.error.has_value();
    std::map<uint32_t, int64_t> stalls_ms = StallsOf(lag, start_ms, ahead_ms);
    survey.groups.push_back({std::move(lag), std::move(stalls_ms)});
  }
  return survey;
}

}  // namespace quorum::client::quorumctl
