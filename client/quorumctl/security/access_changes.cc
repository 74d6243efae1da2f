// Also holds the verbs `access grant`, `access revoke`, `quota set` and `quota delete`, which only
// build one change.

#include "client/quorumctl/security/access_changes.h"

#include <cstdint>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "client/quorumctl/cli/node_views.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kAccessGrantHelp[] = R"(Add an ACL entry, which gives a role to a principal.

Examples:
  quorumctl access grant cn:shop write 'orders-*'
  quorumctl access grant jwt:system:serviceaccount:shop:api read orders
  quorumctl access grant token:acme read 'tenants/acme/*'
  quorumctl access grant token:ci operate

A principal is cn:NAME, uri:NAME or dns:NAME for an mTLS certificate, jwt:SUBJECT, token:NAME,
anonymous, or anyone. A principal or topic that ends in * matches every name with that prefix.

TOPIC/PREFIX/* gives read or write only on the keys of one topic that begin with PREFIX/, and no
append or tail. PREFIX has at most 255 printable ASCII characters. It needs format level 8.

Topic roles:
  read     read its records
  write    append
  fence    write, also as a named producer, and upload snapshots
  manage   read and fence; create, alter, trim, restore and delete it
Cluster roles:
  observe  describe all topics and quorums, without records
  operate  observe; move replicas and leaders, remove nodes, upgrade
  admin    everything, including ACLs, tokens and quotas)";

constexpr char kAccessRevokeHelp[] = R"(Delete an ACL entry, and close the streams that need it.

Examples:
  quorumctl access revoke cn:shop write 'orders-*'

The arguments must match the entry exactly. Revoking a name does not exclude it from a pattern.)";

constexpr char kQuotaHelp[] = R"(Limit a principal's traffic, or the partitions of topics.

Examples:
  quorumctl quota set cn:shop --write-bytes-per-second=10MiB
  quorumctl quota delete cn:shop

quorumctl access list shows the quotas.)";

constexpr char kQuotaSetHelp[] = R"(Set a quota, replacing all limits of the same name.

Examples:
  quorumctl quota set 'jwt:*' --write-bytes-per-second=10MiB --calls-max=100
  quorumctl quota set --topic='team-*' --partitions-max=64

Each matching principal gets the full quota on each node, and the longest pattern wins. A topic
quota limits the total of all matching topics.)";

constexpr char kQuotaDeleteHelp[] = R"(Delete a quota.

Examples:
  quorumctl quota delete 'jwt:*'
  quorumctl quota delete --topic='team-*')";

struct ChangeGrant : AccessChange {
  explicit ChangeGrant(bool put)
      : grant(put ? *change.add_put_grants() : *change.add_delete_grants()) {}

  v1::AccessGrant& grant;
  std::string role;

  void Declare(Options& options) override {
    options.Name("PRINCIPAL", grant.mutable_principal(), "Such as cn:shop").Required();
    options.Choice("ROLE", &role, RoleNames(), "The role").Required();
    options.Topic(grant.mutable_topic(), "A topic, a pattern or TOPIC/PREFIX/*, for a topic role");
  }
  std::string Check(const Globals&) override {
    grant.set_role(*ParseRole(role));
    return FindGrantError(grant);
  }
};

struct QuotaChange : AccessChange {
  std::string principal;
  std::string topic;

  void Declare(Options& options) override {
    options.Name("PRINCIPAL", &principal, "Such as cn:shop").Excludes("--topic");
    options.Name("--topic", &topic, "A topic or a pattern, instead of a principal");
  }
};

struct QuotaDelete : QuotaChange {
  std::string Check(const Globals&) override {
    if (principal.empty() && topic.empty()) return "quota delete needs a principal, or --topic";
    if (topic.empty()) {
      change.add_delete_quotas(principal);
    } else {
      change.add_delete_topic_quotas(topic);
    }
    return "";
  }
};

struct QuotaSet : QuotaChange {
  std::optional<uint64_t> write_rate;
  std::optional<uint64_t> read_rate;
  std::optional<uint32_t> calls;
  std::optional<uint32_t> partitions;

  void Declare(Options& options) override {
    QuotaChange::Declare(options);
    const char* const rate = "a size above 0, such as 10MiB";
    options.Value("--write-bytes-per-second", &write_rate, ParseRate, rate, "Request bytes")
        .Excludes("--topic");
    options.Value("--read-bytes-per-second", &read_rate, ParseRate, rate, "Response bytes")
        .Excludes("--topic");
    options.Number("--calls-max", &calls, 1, UINT32_MAX, "Open calls and streams")
        .Excludes("--topic");
    options.Number("--partitions-max", &partitions, 1, UINT32_MAX, "Partitions of all these topics")
        .Needs("--topic");
  }
  std::string Check(const Globals&) override {
    if (!topic.empty()) {
      if (!partitions.has_value()) return "a topic quota needs --partitions-max";
      v1::TopicQuota& quota = *change.add_put_topic_quotas();
      quota.set_topic(topic);
      quota.set_partitions_max(*partitions);
      return "";
    }
    if (principal.empty()) return "quota set needs a principal, or --topic";
    if (!write_rate && !read_rate && !calls) {
      return "a principal's quota needs --write-bytes-per-second, --read-bytes-per-second or "
             "--calls-max";
    }
    v1::PrincipalQuota& quota = *change.add_put_quotas();
    quota.set_principal(principal);
    if (write_rate) quota.set_write_bytes_per_second(*write_rate);
    if (read_rate) quota.set_read_bytes_per_second(*read_rate);
    if (calls) quota.set_calls_max(*calls);
    return "";
  }
};

const Verb<ChangeGrant> kAccessGrant("access grant", kAccessGrantHelp, /*put=*/true);
const Verb<ChangeGrant> kAccessRevoke("access revoke", kAccessRevokeHelp, /*put=*/false);
const VerbGroup kQuotaGroup("quota", kQuotaHelp, "set delete");
const Verb<QuotaSet> kQuotaSet("quota set", kQuotaSetHelp);
const Verb<QuotaDelete> kQuotaDelete("quota delete", kQuotaDeleteHelp);

// True if `lists` has the entry that `change` deletes.
bool HasDeleted(const AccessLists& lists, const v1::AlterAccessRequest& change) {
  if (change.delete_tokens_size() > 0) return HasToken(lists, change.delete_tokens(0));
  return absl::c_any_of(PlanAccess({}, lists, /*prune=*/true),
                        [words = AccessCommandLine(change)](const auto& one) {
                          return AccessCommandLine(one) == words;
                        });
}

// Any other refusal names one entry of a list, such as put_grants[3].
bool IsOverEntryLimit(const Error& error) {
  return absl::c_any_of(error.violations, [](const std::string& violation) {
    return violation.starts_with("put_grants: ") || violation.starts_with("put_quotas: ") ||
           violation.starts_with("put_topic_quotas: ");
  });
}

}  // namespace

ExitCode SendAccessChanges(const std::string& what, const AccessChanges& calls, bool dry_run,
                           const Session& session) {
  // A wrong entry in the last call must not leave the first one done.
  if (dry_run || calls.size() > 1) {
    for (v1::AlterAccessRequest call : calls) {
      call.set_validate_only(true);
      const Result<int64_t> checked = session.admin.AlterAccess(call, session.Call());
      // The controller counts without the room that earlier calls free.
      if (checked.ok() || (calls.size() > 1 && IsOverEntryLimit(checked.error()))) continue;
      return session.Fail(CallKind::kChange, what, checked.error(), kAccessListHint);
    }
  }
  if (dry_run || calls.empty()) return ExitCode::kDone;
  // This comes first, because the change may take the caller's own grants away.
  const Result<ClusterDescription> cluster =
      session.options.direct ? ClusterDescription() : session.admin.DescribeCluster(session.Call());
  if (!cluster.ok())
    return session.Fail(CallKind::kRead, what, cluster.error(), "quorumctl status");
  int64_t position = 0;
  for (size_t i = 0; i < calls.size(); ++i) {
    const Result<int64_t> done = session.admin.AlterAccess(calls[i], session.Call());
    if (done.ok()) {
      position = done.value();
    } else if (i == 0) {
      return session.Fail(CallKind::kChange, what, done.error(), kAccessListHint);
    } else {
      session.Explain(what + ": partially applied", done.error(),
                      "fix the cause; the same command then applies the rest");
      return ExitCode::kUnknown;
    }
  }
  AwaitNodes(cluster.value(), position, session);
  return ExitCode::kDone;
}

void TellAccessChanges(const AccessChanges& changes, bool dry_run, const Session& session) {
  for (const v1::AlterAccessRequest& change : changes) {
    session.Tell({{"change", AccessCommandLine(change)}, {"done", !dry_run}},
                 (dry_run ? "would do: " : "done: ") + AccessCommandLine(change));
  }
}

ExitCode AccessChange::Run(Session& session) {
  const std::string what = AccessCommandLine(change);
  // The cluster takes the deletion of what does not exist, so a typing error would go unnoticed.
  bool missing = false;
  if (change.put_grants_size() + change.put_quotas_size() + change.put_topic_quotas_size() == 0) {
    const Result<AccessLists> present = session.admin.DescribeAccess(session.Call());
    if (!present.ok()) return session.Fail(CallKind::kRead, what, present.error(), kAccessListHint);
    missing = !HasDeleted(present.value(), change);
  }
  const ExitCode code = SendAccessChanges(what, {change}, /*dry_run=*/false, session);
  if (code != ExitCode::kDone) return code;
  if (missing) session.Warn(absl::StrCat("there was no such entry; see ", kAccessListHint));
  return session.Done({{"change", what}, {"done", true}}, "done: " + what);
}

}  // namespace quorum::client::quorumctl
