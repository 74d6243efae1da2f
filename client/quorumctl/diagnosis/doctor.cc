#include <algorithm>
#include <chrono>
#include <cstddef>
#include <filesystem>
#include <optional>
#include <string>
#include <system_error>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/quorumctl/diagnosis/doctor_report.h"
#include "client/quorumctl/cli/file.h"
#include "client/quorumctl/diagnosis/findings.h"
#include "client/quorumctl/cli/handshake.h"
#include "client/quorumctl/cli/messages.h"
#include "client/quorumctl/diagnosis/survey.h"
#include "client/quorumctl/cli/verbs.h"
#include "service/base/mutex.h"
#include "service/base/system_clock.h"

namespace quorum::client::quorumctl {
namespace {

// A node asks its peers each second and waits for 2 s, and an election is over by then too.
constexpr Duration kSettleTime = std::chrono::milliseconds(3500);
// A handshake with a silent address takes seconds.
constexpr size_t kExplainedNodesMax = 3;

// True if a finding may be the passing effect of a start, a stop or an election.
bool MayPass(const std::vector<Finding>& findings) {
  return std::any_of(findings.begin(), findings.end(), [](const Finding& finding) {
    return finding.severity <= Severity::kWarning &&
           (finding.check == "nodes" || finding.check == "links" || finding.check == "partitions");
  });
}

Survey TakeSettledSurvey(const SurveyOptions& options, const Session& session) {
  const SystemClock clock;
  Surveyor surveyor(session.options);
  const MonoTime settled = clock.Now() + kSettleTime;
  session.ShowProgress("asking the nodes", 0, 2);
  Survey survey = surveyor.Take(options);
  if (survey.cluster_error.has_value() || !MayPass(Diagnose(survey))) return survey;
  session.ShowProgress("asking again, because a problem may pass", 1, 2);
  Mutex mutex;
  // Only for the pause: nothing notifies it.
  CondVar never;
  for (MonoTime now = clock.Now(); now < settled; now = clock.Now()) {
    MutexLock lock(&mutex);
    never.WaitFor(&mutex, settled - now);
  }
  return surveyor.Take(options);
}

// A node whose certificate has ended looks like one that is down.
void ExplainHandshakes(const Session& session, Survey* survey) {
  size_t tried = 0;
  for (SurveyedNode& node : survey->nodes) {
    if (!node.error.has_value() || node.error->unreached.empty()) continue;
    if (++tried > kExplainedNodesMax) return;
    const auto fault = FindHandshakeFault({node.address}, session.options.credentials.get());
    if (fault.has_value()) absl::StrAppend(&node.error->message, "; ", fault->cause);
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

}  // namespace

ExitCode RunVerb(const Doctor& command, Session& session) {
  SurveyOptions options;
  options.timeout = session.wait_limit.value_or(options.timeout);
  options.with_details = command.bundle.has_value();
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
  const std::vector<Finding> findings = Diagnose(survey);
  session.streams.out << (session.json
                              ? Line(DoctorJson(survey, findings))
                              : DoctorText(survey, findings, session.streams.out_has_colour))
                      << std::flush;
  if (!command.bundle.has_value()) return DoctorExitCode(findings);
  if (const auto error = WriteBundle(*command.bundle, survey, findings, session)) {
    session.Explain("the bundle was not written", error->message, "name another file");
    return ExitCode::kFailed;
  }
  session.ClearProgress();
  session.streams.err << "wrote " << MessageLine(*command.bundle)
                      << "; it names hosts, paths and topics, and holds no record or secret\n";
  return DoctorExitCode(findings);
}

}  // namespace quorum::client::quorumctl
