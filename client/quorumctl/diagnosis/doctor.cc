// `quorumctl doctor`.

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "base/system_clock.h"
#include "client/quorumctl/cli/file.h"
#include "client/quorumctl/cli/suggestion.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/cli/waiting.h"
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
    directions, racks, partitions, certificates, the limits on keys and tenants, histories that
    history.bytes ends early, and consumer groups.
  - The command is read-only, and needs the observe role.
  - If a problem may be transient, the command rechecks after 3.5 s, to ignore leader elections.
  - Behind mapped ports, list every node in --bootstrap.
  - For up to 5 s (--timeout), the command checks the consumer groups that you may read. A group is
    stuck if it cannot consume a partition, or if a member has made no progress there for a minute.

Output:
  - -o json prints verdict, findings, cluster and nodes.
  - A bundle adds topics, quorums, flags, metrics and each node's last 200 warnings. It names hosts,
    paths and topics, but contains no record, key or bearer token.

Exit codes:
  - 10 for a warning or worse, and otherwise 11 if a check was skipped.
  - 0 for notes, such as a replication factor below 3, or a consumer group that has no member or
    was not checked.)";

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

// True if a finding may be the transient effect of a start, a stop or an election.
bool MayBeTransient(const std::vector<Finding>& findings) {
  return std::any_of(findings.begin(), findings.end(), [](const Finding& finding) {
    return finding.severity <= Severity::kWarning &&
           (finding.check == "nodes" || finding.check == "links" || finding.check == "partitions");
  });
}

Survey TakeSettledSurvey(Surveyor& surveyor, const SurveyOptions& options, const Session& session) {
  const SystemClock clock;
  const MonoTime settled = clock.Now() + kSettleTime;
  session.ShowProgress("querying the nodes", 0, 2);
  Survey survey = surveyor.Take(options);
  if (survey.cluster_error.has_value() || !MayBeTransient(Diagnose(survey))) return survey;
  session.ShowProgress("rechecking, because a problem may be transient", 1, 2);
  PauseFor(settled - clock.Now());
  return surveyor.Take(options);
}

// The commands of JSON stay without the connection, because scripts add their own.
std::vector<Finding> ForPasting(std::vector<Finding> findings, const Session& session) {
  for (Finding& finding : findings) {
    finding.advice = WithConnection(finding.advice, session.connection);
    finding.command = WithConnection(finding.command, session.connection);
  }
  return findings;
}

void ForEachKeyTable(Survey* survey,
                     const std::function<void(v1::TopicKeyUsage::Partition&)>& change) {
  for (SurveyedNode& node : survey->nodes) {
    if (!node.report.has_value() || !node.report->has_key_tables()) continue;
    for (v1::TopicKeyUsage& topic : *node.report->mutable_key_tables()->mutable_topics()) {
      for (auto& table : *topic.mutable_partitions()) change(table);
    }
  }
}

// A bundle holds no key, and the name of a tenant is the start of one. Returns the findings without
// these names, for which the sizes of the tenants are still needed.
std::vector<Finding> ForgetTenants(Survey* survey) {
  ForEachKeyTable(survey, [](v1::TopicKeyUsage::Partition& table) {
    for (auto& tenant : *table.mutable_largest_tenants()) tenant.clear_name();
  });
  std::vector<Finding> findings = Diagnose(*survey);
  ForEachKeyTable(survey, &v1::TopicKeyUsage::Partition::clear_largest_tenants);
  return findings;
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
  Surveyor surveyor(session.options);
  Survey survey = TakeSettledSurvey(surveyor, options, session);
  session.ClearProgress();
  if (const std::optional<Error> error = WhyNoVerdict(survey)) {
    return session.Fail(CallKind::kRead, "doctor", *error, "quorumctl status");
  }
  surveyor.Inspect(options.timeout, &survey);
  const std::vector<Finding> findings = Diagnose(survey);
  session.streams.out << (session.json ? Line(DoctorJson(survey, findings, /*with_details=*/false))
                                       : DoctorText(survey, ForPasting(findings, session),
                                                    session.streams.out_has_colour))
                      << std::flush;
  if (!bundle.has_value()) return DoctorExitCode(findings);
  const std::vector<Finding> nameless = ForgetTenants(&survey);
  if (const auto error = WriteBundle(*bundle, survey, nameless, session)) {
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
