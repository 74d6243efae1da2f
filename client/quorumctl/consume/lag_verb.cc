// `quorumctl lag`.

#include <cstddef>
#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "base/system_clock.h"
#include "base/text/quantities.h"
#include "client/cpp/consume/consumer_group.h"
#include "client/cpp/consume/group_advice.h"
#include "client/quorumctl/cli/json.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/consume/group_calls.h"
#include "client/quorumctl/consume/group_lag.h"
#include "client/quorumctl/consume/group_search.h"
#include "client/quorumctl/consume/group_topics.h"
#include "client/quorumctl/consume/lag_report.h"
#include "client/quorumctl/consume/stray_members.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kLagHelp[] = R"(Show how far consumer groups are behind their inputs.

Examples:
  quorumctl lag
  quorumctl lag orders --group=billing
  quorumctl lag orders --max-age=5m
  quorumctl lag -o prometheus --label=cluster=prod >lag.new; [ -s lag.new ] && mv lag.new lag.prom

Rows:
  - With TOPIC and --group, each partition has a row.
  - Otherwise each group has a row for each input, with its worst state. -o json has the partitions.
  - A group is found once it has stored a position, if you may read the group and its input. One
    that a snapshot of keys has stopped before that is found only while a member runs. To check a
    group without a position, name both.
  - Members that have joined the group's topic under a name that is no input's are not shown as
    owners. They get a warning, and -o json lists their names as strayNames.

States:
  - current: no record follows the position.
  - behind: records wait. Without a position, all of them do.
  - gone: the position is unreadable, or its records were removed, lost or replaced. Without a
    position: keys were compacted before the group began. quorumctl seek moves such a position.
  - blocked: no member can consume the input, such as a topic of keys without history.ms.
  - uncovered: the group lacks the partition.
  - unknown: the partition of the input or of the group has not answered.

Columns:
  - BEHIND counts the offsets from the first unread record to the end, so it is an upper bound of
    the records.
  - AGE is the time since that record was appended, by this machine's clock.

Exit codes:
  - 10 if a partition is gone, blocked or uncovered, or if its age is above --max-age.
  - 3 if --group is given without TOPIC, and no input of that group is found.
  - The code of the failed call if a partition is unknown, or if a group may be missing. With TOPIC
    and --group, -o json then prints nothing. -o prometheus reports the failure in its metrics.
  - 2 if an option, the context or the credentials cannot be used. Then nothing is printed.)";

struct ShowLag : Command {
  // Each name may be empty.
  GroupTopics topics;
  absl::Duration age_max = absl::InfiniteDuration();
  bool prints_metrics = false;
  ReportLabels labels;

  void Declare(Options& options) override {
    options.Topic(&topics.input_name, "The input; default: all");
    options.NonEmpty("--group", &topics.group_name, "The consumer group; default: all").Utf8();
    const auto take = [this](const std::string& value) {
      const absl::StatusOr<absl::Duration> age = text::ParseDuration(value);
      if (age.ok()) age_max = *age;
      return std::string(age.status().message());
    };
    options.Add("--max-age", "Exit with 10 if an unread record is older than this", take).type =
        "DURATION";
    options
        .Add("--label", "With -o prometheus: NAME=VALUE for all series, to tell reports apart",
             [this](const std::string& label) { return AddReportLabel(label, &labels); })
        .Repeated();
  }
  std::string Check(const Globals& globals) override {
    prints_metrics = globals.format == Format::kPrometheus;
    topics.takes_blocked_input = true;
    return labels.empty() || prints_metrics ? "" : "--label is only for -o prometheus";
  }
  bool HasPrometheusOutput() const override { return true; }
  Need Needs() const override {
    return {v1::ACCESS_ROLE_READ,
            topics.group_name.empty() ? topics.input_name : topics.group_name};
  }
  ExitCode Run(Session& session) override;

  bool NamesBoth() const { return !topics.input_name.empty() && !topics.group_name.empty(); }
  // Returns the exit code if a named topic cannot be used.
  std::expected<FoundGroups, ExitCode> Find(Session& session, GroupCalls& calls);
  void Print(const Session& session, const FoundGroups& found, bool has_failed) const;
  // Returns true if there is a problem.
  bool WarnOfProblems(const Session& session, const GroupLag& lag) const;
};

struct LagFailure {
  std::string what;
  Error error;
};

std::vector<LagFailure> FailuresIn(const FoundGroups& found) {
  std::vector<LagFailure> failures;
  for (const FoundGroups::Failure& failure : found.failures) {
    failures.push_back(
        {failure.topic.empty() ? "lag" : "lag: look for positions in " + failure.topic,
         failure.error});
  }
  for (const GroupLag& lag : found.groups) {
    const std::string in_group = " in group " + lag.group.name();
    for (size_t index = 0; index < lag.partitions.size(); ++index) {
      const std::optional<Error>& error = lag.partitions[index].error;
      if (!error.has_value()) continue;
      failures.push_back({absl::StrCat("lag ", lag.input.name(), ":", index, in_group), *error});
    }
    if (!lag.owners_error.has_value()) continue;
    failures.push_back({absl::StrCat("lag ", lag.input.name(), in_group), *lag.owners_error});
  }
  return failures;
}

std::expected<FoundGroups, ExitCode> ShowLag::Find(Session& session, GroupCalls& calls) {
  if (NamesBoth()) {
    if (const auto failed = topics.Describe(session, /*creates=*/false)) {
      return std::unexpected(*failed);
    }
    return FoundGroups{.groups = {{topics.input, topics.group}}};
  }
  // A mistyped name must not look like a topic without problems.
  const std::string named = topics.input_name + topics.group_name;
  std::optional<GroupFault> fault;
  if (!named.empty()) {
    const Result<Topic> topic = session.admin.DescribeTopic(named, session.Call());
    if (!topic.ok()) {
      return std::unexpected(
          session.Fail(CallKind::kRead, "lag " + named, topic.error(), "quorumctl status"));
    }
    fault = topics.group_name.empty() ? FindInputFault(topic.value(), "")
                                      : FindGroupFault(topic.value());
  }
  FoundGroups found = FindGroups(calls, topics.input_name, topics.group_name);
  if (!found.groups.empty() || !found.failures.empty()) return found;
  if (fault.has_value()) {
    return std::unexpected(
        session.Abort(ExitCode::kRefused, "lag " + named, fault->why, fault->advice));
  }
  if (topics.group_name.empty()) return found;
  return std::unexpected(
      session.Abort(ExitCode::kNotFound, "lag " + named,
                    "the group has no position in any topic that you may read",
                    "name its input too, as in quorumctl lag TOPIC --group=GROUP"));
}

void ShowLag::Print(const Session& session, const FoundGroups& found, bool has_failed) const {
  if (prints_metrics) {
    session.Show(Json(), LagMetrics(found.groups, found.failures.empty(),
                                    SystemClock().WallTimeMs(), labels));
  } else if (NamesBoth()) {
    // Alerts that are built on this JSON notice a failure by its absence.
    if (has_failed && session.json) return;
    session.Show(GroupLagJson(found.groups[0]), PartitionLagTable(found.groups[0]));
  } else if (!found.groups.empty() || !has_failed) {
    Json groups = Json::array();
    for (const GroupLag& lag : found.groups) groups.push_back(GroupLagJson(lag));
    session.Show(Json::object({{"groups", groups}}), GroupLagTable(found.groups));
  }
}

bool ShowLag::WarnOfProblems(const Session& session, const GroupLag& lag) const {
  const std::string in_group = NamesBoth() ? "" : " in group " + lag.group.name();
  for (const std::string& name : lag.stray_names) {
    const StrayText text = DescribeStrays(name, lag.group, lag.input.name());
    session.Warn(WithAdvice(text.why, text.advice));
  }
  if (!lag.partitions.empty() && lag.partitions[0].state() == LagState::kBlocked) {
    session.Warn(
        absl::StrCat(lag.input.name(), in_group, " is blocked: ", lag.partitions[0].blocked));
    return true;
  }
  bool has_problem = false;
  for (uint32_t index = 0; index < lag.partitions.size(); ++index) {
    const PartitionLag& one = lag.partitions[index];
    const PartitionName partition{lag.input.name(), index};
    std::string problem;
    if (!one.is_covered) {
      problem = "is uncovered; " + FindCoverageFault(lag.input, lag.group)->advice;
    } else if (one.gone.has_value()) {
      problem = WithAdvice("is gone: " + one.Reason(), AdviceToRepair(lag.group.name(), partition));
    } else if (one.is_measured() && absl::Milliseconds(one.age_ms) > age_max) {
      problem = "has an unread record that is older than --max-age";
    } else {
      continue;
    }
    has_problem = true;
    session.Warn(absl::StrCat(partition.ToString(), in_group, " ", problem));
  }
  return has_problem;
}

ExitCode ShowLag::Run(Session& session) {
  GroupCalls calls(session.client, session.timeout);
  std::expected<FoundGroups, ExitCode> found = Find(session, calls);
  if (!found) {
    if (prints_metrics) {
      session.Show(Json(),
                   LagMetrics({}, /*is_complete=*/false, SystemClock().WallTimeMs(), labels));
    }
    return found.error();
  }
  MeasureGroups(calls, /*with_owners=*/!prints_metrics, &found->groups);
  const std::vector<LagFailure> failures = FailuresIn(*found);
  Print(session, *found, !failures.empty());
  bool has_problem = false;
  for (const GroupLag& lag : found->groups) {
    if (WarnOfProblems(session, lag)) has_problem = true;
  }
  if (failures.empty()) return has_problem ? ExitCode::kUnhealthy : ExitCode::kDone;
  if (failures.size() > 1) {
    session.Warn(absl::StrCat(failures.size(), " calls have failed, and the first one follows"));
  }
  return session.Fail(CallKind::kRead, failures[0].what, failures[0].error, "quorumctl status");
}

const Verb<ShowLag> kLagVerb("lag", kLagHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
