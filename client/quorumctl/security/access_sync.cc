// `quorumctl access sync`. An ACL entry has no owner, so a ConfigMap records the entries that came
// from the file. An entry is recorded before it is granted, and forgotten after it is revoked. So
// an interrupted run leaves no entry that a later run would take for an administrator's.
//
// The command sends all entries instead of comparing them with `access list`, because a node that
// is behind may not list an entry that must be revoked.

#include <optional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "client/quorumctl/cli/messages.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/cli/waiting.h"
#include "client/quorumctl/security/access_calls.h"
#include "client/quorumctl/security/access_changes.h"
#include "client/quorumctl/security/kube_objects.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kAccessSyncHelp[] =
    R"(Grant the ACL entries of a file, and revoke those that left it.

Examples:
  quorumctl access sync grants.json --config-map=quorum-granted

The Helm chart runs this in a pod whose service account may get, create and patch the ConfigMap.
The file is like that of access apply, but has only grants. The ConfigMap records its entries for
the next run. An entry that was never in the file stays. Until --timeout, the command waits for a
controller.)";

constexpr char kSyncing[] = "sync access";
constexpr char kGrantedKey[] = "grants.json";

absl::StatusOr<AccessLists> OnlyGrants(const absl::StatusOr<AccessFile>& file) {
  if (!file.ok()) return file.status();
  const AccessLists& lists = file->lists;
  if (lists.tokens_size() + lists.quotas_size() + lists.topic_quotas_size() == 0) return lists;
  return BadInput("the file has tokens or quotas, which only access apply takes");
}

std::optional<ExitCode> AwaitController(const Session& session) {
  Waiting waiting(session, session.timeout);
  for (;;) {
    const Result<ClusterDescription> cluster = session.admin.DescribeCluster(waiting.Call());
    if (cluster.ok() && IsFromController(cluster.value())) return std::nullopt;
    if (!cluster.ok() && !IsTransient(cluster.error())) {
      return session.Fail(CallKind::kRead, kSyncing, cluster.error(), "quorumctl status");
    }
    const std::string why =
        cluster.ok() ? "the cluster has no controller yet" : WhyLine(cluster.error());
    if (waiting.Pause(why)) continue;
    return session.Abort(ExitCode::kUnreachable, kSyncing, why,
                         "wait longer with --timeout, or see the nodes: quorumctl status");
  }
}

struct AccessSync : Command {
  std::string path;
  KubeObject record;
  std::optional<std::string> old_jobs;
  KubeObjects kube;

  void Declare(Options& options) override {
    options.NonEmpty("FILE", &path, "The JSON file; - is standard input").PathOrDash().Required();
    DeclareKubeName(options, "--config-map", &record.name, "The record of the file's entries")
        .Required();
    options.NonEmpty("--delete-jobs", &old_jobs,
                     "First delete the Jobs with this label selector, which synced earlier files");
    kube.Declare(options);
  }
  Need Needs() const override { return {v1::ACCESS_ROLE_ADMIN}; }
  ExitCode Run(Session& session) override;

  // Fails if another run has changed the record.
  absl::Status Record(const AccessLists& lists) {
    record.data = {{kGrantedKey, Line(AccessJson(lists))}};
    absl::StatusOr<KubeObject> stored = kube.Apply(record);
    if (!stored.ok()) return stored.status();
    record = *std::move(stored);
    return absl::OkStatus();
  }

  absl::StatusOr<AccessLists> ReadRecord() {
    absl::StatusOr<KubeObject> stored = kube.Get(record);
    if (!stored.ok()) return stored.status();
    record = *std::move(stored);
    if (!record.exists) return AccessLists();
    absl::StatusOr<AccessLists> lists = OnlyGrants(ParseAccessFile(record.ValueOf(kGrantedKey)));
    if (lists.ok()) return lists;
    return BadInput(kGrantedKey, " of the ConfigMap ", record.name, ": ", lists.status().message());
  }
};

ExitCode AccessSync::Run(Session& session) {
  const auto fail = [&session](const absl::Status& status) {
    return session.Abort(ExitCode::kFailed, kSyncing, std::string(status.message()),
                         "fix the cause, and run the command again");
  };
  const absl::StatusOr<AccessLists> wanted = OnlyGrants(session.ReadInput(path, ReadAccessFile));
  if (!wanted.ok()) return fail(wanted.status());
  if (old_jobs.has_value()) {
    if (const absl::Status status = kube.DeleteJobs(*old_jobs); !status.ok()) return fail(status);
  }
  const absl::StatusOr<AccessLists> recorded = ReadRecord();
  if (!recorded.ok()) return fail(recorded.status());
  AccessChanges changes = PlanAccess(*wanted, {}, /*prune=*/false);
  AccessLists both = *wanted;
  for (const v1::AlterAccessRequest& leaving : PlanAccess(*recorded, *wanted, /*prune=*/false)) {
    *both.add_grants() = leaving.put_grants(0);
    *changes.emplace_back().add_delete_grants() = leaving.put_grants(0);
  }
  if (changes.empty()) {
    if (!session.json) session.Tell({}, "nothing to change");
    return ExitCode::kDone;
  }
  const absl::StatusOr<AccessChanges> calls = DivideIntoCalls(changes, {});
  if (!calls.ok()) return fail(calls.status());
  if (const auto code = AwaitController(session)) return *code;
  // An entry that the cluster refuses must not be recorded, or each later run would fail to revoke
  // it.
  ExitCode code = SendAccessChanges(kSyncing, *calls, /*dry_run=*/true, session);
  if (code != ExitCode::kDone) return code;
  if (const absl::Status status = Record(both); !status.ok()) return fail(status);
  code = SendAccessChanges(kSyncing, *calls, /*dry_run=*/false, session);
  if (code != ExitCode::kDone) return code;
  TellAccessChanges(changes, /*dry_run=*/false, session);
  const absl::Status status = Record(*wanted);
  return status.ok() ? ExitCode::kDone : fail(status);
}

const Verb<AccessSync> kAccessSync("access sync", kAccessSyncHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
