// `quorumctl doctor`.

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/system_clock.h"
#include "client/quorumctl/cli/file.h"
#include "client/quorumctl/cli/handshake.h"
#include "client/quorumctl/cli/suggestion.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/cli/waiting.h"
#include "client/quorumctl/consume/group_calls.h"
#include "client/quorumctl/consume/group_lag.h"
#include "client/quorumctl/consume/group_search.h"
#include "client/quorumctl/diagnosis/checks.h"
#include "client/quorumctl/diagnosis/doctor_report.h"
#include "client/quorumctl/diagnosis/findings.h"
#include "client/quorumctl/diagnosis/survey.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kDoctorHelp[] = R"(Check the cluster's health, and suggest a fix for each problem.

Examples:
  quorumctl doctor
  quorumctl doctor -o json | jq -r '.findings[].summary'
  quorumctl doctor --bundle=quorum-bundle.json

Checks:
  - The checks cover nodes, versions, clock skew, fsync latency, free space, links in both
    directions, racks, partitions, certificates, and histories that history.bytes ends early.
  - The command is read-only, and needs the observe role.
  - If a problem may be transient, the command rechecks after 3.5 s, to ignore leader elections.
  - Behind mapped ports, list every node in --bootstrap.
  - For up to 3 s, the command looks for consumer groups that you may read, and notes gone
    positions. quorumctl lag searches without that limit.

Output:
  - -o json prints verdict, findings, cluster and nodes.
  - A bundle adds topics, quorums, flags, metrics and each node's last 200 warnings. It names hosts,
    paths and topics, but contains no record, key or bearer token.

Exit codes:
  - 10 for a warning or worse, and otherwise 11 if a check was skipped.
  - 0 for notes, such as a replication factor below 3, a full producer table or a gone position.)";

struct Doctor : Command {
  std::optional<std::string> bundle;

  void Declare(Options& options) override {
    options.NonEmpty("--bundle", &bundle, "Also write this JSON file, for a bug report").Path();
  }
  Need Needs() const override { return {v1::ACCESS_ROLE_OBSERVE}; }
  ExitCode Run(Session& session) override;
};

// A node asks its peers each second and waits for 2 s, and an election is over by then too.
constexpr Duration kSettleTime = std::chrono::milliseconds(3500);
// A handshake with a silent address takes seconds.
constexpr size_t kExplainedNodesMax = 3;
constexpr Duration kGroupSearchTime = std::chrono::seconds(3);

// True if a finding may be the transient effect of a start, a stop or an election.
bool MayBeTransient(const std::vector<Finding>& findings) {
  return std::any_of(findings.begin(), findings.end(), [](const Finding& finding) {
    return finding.severity <= Severity::kWarning &&
           (finding.check == "nodes" || finding.check == "links" || finding.check == "partitions");
  });
}

Survey TakeSettledSurvey(const SurveyOptions& options, const Session& session) {
  const SystemClock clock;
  Surveyor surveyor(session.options);
  const MonoTime settled = clock.Now() + kSettleTime;
  session.ShowProgress("querying the nodes", 0, 2);
  Survey survey = surveyor.Take(options);
  if (survey.cluster_error.has_value() || !MayBeTransient(Diagnose(survey))) return survey;
  session.ShowProgress("rechecking, because a problem may be transient", 1, 2);
  PauseFor(settled - clock.Now());
  return surveyor.Take(options);
}

// A node whose certificate has expired looks like one that is down.
void ExplainHandshakes(const Session& session, Survey* survey) {
  size_t tried = 0;
  for (SurveyedNode& node : survey->nodes) {
    if (!node.error.has_value() || node.error->unreached.empty()) continue;
    if (++tried > kExplainedNodesMax) return;
    const auto fault = DiagnoseHandshake({node.address}, session.options.credentials.get());
    if (fault.has_value()) absl::StrAppend(&node.error->message, "; ", fault->cause);
  }
}

// A group's trouble is not the cluster's. So it is only a note, and a failed search is no finding.
void NoteStuckGroups(const Session& session, std::vector<Finding>* findings) {
  GroupCalls calls(session.client, kGroupSearchTime, SystemClock().Now() + kGroupSearchTime);
  FoundGroups found = FindGroups(calls);
  MeasureGroups(calls, /*with_owners=*/false, &found.groups);
  for (const GroupLag& lag : found.groups) {
    std::vector<PartitionName> stuck;
    LagState worst = LagState::kCurrent;
    for (uint32_t index = 0; index < lag.input.partition_count(); ++index) {
      const LagState state = lag.partitions[index].state();
      worst = std::max(worst, state);
      if (state >= LagState::kUncovered) stuck.push_back({lag.input.name(), index});
    }
    if (stuck.empty()) continue;
    const char* const cause = worst == LagState::kBlocked ? "no member can read "
                              : worst == LagState::kGone  ? "its position is gone in "
                                                          : "it lacks ";
    Finding& note = AddFinding(
        findings, Severity::kNote, "groups",
        absl::StrCat("the consumer group ", lag.group.name(), " is stuck, because ", cause,
                     Counted(stuck.size(), "partition"), " of ", lag.input.name()));
    note.Advise("see why, and how to go on",
                Suggest("lag", {lag.input.name()}, {"--group=" + lag.group.name()}),
                "A consumer group is stuck");
    note.partitions = std::move(stuck);
  }
}

// The commands of JSON stay without the connection, because scripts add their own.
std::vector<Finding> ForPasting(std::vector<Finding> findings, const Session& session) {
  for (Finding& finding : findings) {
    finding.advice = WithConnection(finding.advice, session.connection);
    finding.command = WithConnection(finding.command, session.connection);
  }
  return findings;
}

// A bundle holds no key, and the name of a tenant is the start of one.
void ForgetTenants(Survey* survey) {
  for (SurveyedNode& node : survey->nodes) {
    if (!node.report.has_value() || !node.report->has_key_tables()) continue;
    for (v1::TopicKeyUsage& topic : *node.report->mutable_key_tables()->mutable_topics()) {
      for (auto& partition : *topic.mutable_partitions()) partition.clear_largest_tenants();
    }
  }
}

std::optional<Error> WriteBundle(const std::string& path, const Survey& survey,
                                 const std::vector<Finding>& findings, const Session& session) {
  // The file is put in place by a rename, which would replace a device or a link.
  std::error_code ignored;
  const std::filesystem::file_status status = std::filesystem::symlink_status(path, ignored);
  if (std::filesystem::exists(status) && !std::filesystem::is_regular_file(status)) {
    return ClientError(google::rpc::FAILED_PRECONDITION, path + " is not a regular file");
  }
  Json bundle = BundleJson(survey, findings);
  if (!survey.partitions_error.has_value()) {
    const auto topics = session.admin.ListTopics(/*internal=*/true, session.Call());
    if (!topics.ok()) bundle["topicsError"] = topics.error().ToString();
    for (size_t i = 0; topics.ok() && i < topics.value().size(); ++i) {
      bundle["topics"].push_back(ToJson(topics.value()[i]));
    }
  }
  return ReplaceFile(path, bundle.dump(1, ' ', false, Json::error_handler_t::replace) + "\n",
                     File::Mode::kWritePrivate);
}

ExitCode Doctor::Run(Session& session) {
  SurveyOptions options;
  options.timeout = session.wait_limit.value_or(options.timeout);
  options.with_details = bundle.has_value();
  options.with_large_probes = true;
  options.with_histories = true;
  Survey survey = TakeSettledSurvey(options, session);
  session.ClearProgress();
  if (survey.cluster_error.has_value() && survey.nodes.empty()) {
    return session.Fail(CallKind::kRead, "doctor", *survey.cluster_error, "quorumctl status");
  }
  const auto denied = [](const SurveyedNode& n) {
    return n.error.has_value() && IsDenial(*n.error);
  };
  if (!survey.nodes.empty() && std::all_of(survey.nodes.begin(), survey.nodes.end(), denied)) {
    return session.Fail(CallKind::kRead, "doctor", *survey.nodes[0].error, "quorumctl status");
  }
  ExplainHandshakes(session, &survey);
  std::vector<Finding> of_groups;
  if (!survey.cluster_error.has_value()) NoteStuckGroups(session, &of_groups);
  const auto diagnose = [&] {
    std::vector<Finding> all = Diagnose(survey);
    all.insert(all.end(), of_groups.begin(), of_groups.end());
    return all;
  };
  const std::vector<Finding> findings = diagnose();
  session.streams.out << (session.json ? Line(DoctorJson(survey, findings, /*with_details=*/false))
                                       : DoctorText(survey, ForPasting(findings, session),
                                                    session.streams.out_has_colour))
                      << std::flush;
  if (!bundle.has_value()) return DoctorExitCode(findings);
  ForgetTenants(&survey);
  if (const auto error = WriteBundle(*bundle, survey, diagnose(), session)) {
    session.Explain("the bundle was not written", error->message, "name another file");
    return ExitCode::kFailed;
  }
  session.Note("wrote " + *bundle +
               "; it names hosts, paths and topics, and holds no record or secret");
  return DoctorExitCode(findings);
}

const Verb<Doctor> kDoctorVerb("doctor", kDoctorHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
