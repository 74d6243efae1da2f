// The checks of consumer groups.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/quorumctl/cli/suggestion.h"
#include "client/quorumctl/diagnosis/checks.h"

namespace quorum::client::quorumctl {
namespace {

constexpr size_t kStuckPartitionsNamedMax = 5;

// The summary is the group, `words`, and then the partitions.
void AddStuckGroup(const GroupLag& lag, Severity severity, const std::string& words,
                   const std::vector<uint32_t>& indexes, const char* advice, Findings* found) {
  if (indexes.empty()) return;
  Finding& finding = AddFinding(found, severity, "groups",
                                absl::StrCat("the consumer group ", lag.group.name(), " ", words));
  finding.Advise(advice, Suggest("lag", {lag.input.name()}, {"--group=" + lag.group.name()}),
                 "A consumer group is stuck");
  for (const uint32_t index : indexes) finding.partitions.push_back({lag.input.name(), index});
  const size_t named = std::min(indexes.size(), kStuckPartitionsNamedMax);
  for (size_t i = 0; i < named; ++i) {
    absl::StrAppend(&finding.summary, i == 0 ? " " : ", ", finding.partitions[i].ToString());
  }
  if (named == indexes.size()) return;
  absl::StrAppend(&finding.summary, " and ", indexes.size() - named, " more");
}

void CheckPositions(const GroupLag& lag, Findings* found) {
  std::vector<uint32_t> stuck;
  LagState worst = LagState::kCurrent;
  for (uint32_t index = 0; index < lag.partitions.size(); ++index) {
    const LagState state = lag.partitions[index].state();
    worst = std::max(worst, state);
    if (state >= LagState::kUncovered) stuck.push_back(index);
  }
  const char* const cause = worst == LagState::kBlocked ? "no member can read"
                            : worst == LagState::kGone  ? "its position is gone in"
                                                        : "it has no partition for";
  AddStuckGroup(lag, Severity::kWarning, absl::StrCat("is stuck, because ", cause), stuck,
                "see why, and how to go on", found);
}

// A group without a member may be a job that runs on a schedule, so that is only a note.
void CheckStalls(const SurveyedGroup& group, bool of_owned, Findings* found) {
  const GroupLag& lag = group.lag;
  std::vector<uint32_t> stalled;
  int64_t least_ms = INT64_MAX;
  for (const auto& [index, stall_ms] : group.stalls_ms) {
    if (IsUnowned(lag, index) == of_owned) continue;
    stalled.push_back(index);
    least_ms = std::min(least_ms, stall_ms);
  }
  const std::string time = RoughTime(static_cast<double>(least_ms) / 1000);
  if (of_owned) {
    AddStuckGroup(lag, Severity::kWarning,
                  absl::StrCat("is stuck: for ", time, ", it has made no progress in"), stalled,
                  "read the log of the partition's owner, whose handler fails or hangs", found);
  } else {
    AddStuckGroup(lag, Severity::kNote,
                  absl::StrCat("has no member for records that have waited ", time, " in"), stalled,
                  "start a member, unless the group runs on a schedule", found);
  }
}

}  // namespace

void CheckGroups(const Survey& survey, Findings* found) {
  if (!survey.groups.has_value()) return;
  for (const SurveyedGroup& group : survey.groups->groups) {
    CheckPositions(group.lag, found);
    for (const bool of_owned : {true, false}) CheckStalls(group, of_owned, found);
  }
  // These are notes, so that a large cluster or the role observe alone can still pass.
  if (!survey.groups->is_complete) {
    AddFinding(found, Severity::kNote, "groups",
               "some consumer groups were not checked, because a partition has not answered in "
               "time")
        .Advise("search for longer", "quorumctl lag", "Doctor leaves checks out");
  }
  if (const size_t count = survey.groups->unreadable_count; count > 0) {
    AddFinding(found, Severity::kNote, "groups",
               absl::StrCat("consumer groups were not checked in ", Counted(count, "topic"),
                            " that you may not read"))
        .Advise("get the read role on each group and its input", "", "Doctor leaves checks out");
  }
}

}  // namespace quorum::client::quorumctl
