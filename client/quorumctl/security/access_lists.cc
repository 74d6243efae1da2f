// `quorumctl access list` and `access whoami`.

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/text/shown.h"
#include "client/quorumctl/cli/certificate_text.h"
#include "client/quorumctl/cli/entries.h"
#include "client/quorumctl/cli/roles.h"
#include "client/quorumctl/cli/table.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/security/access_file.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kAccessHelp[] = R"(Manage ACLs: grant, revoke and list the roles of principals.

Examples:
  quorumctl access grant cn:shop write 'orders-*'
  quorumctl access list
  quorumctl access whoami

The commands of access, token and quota need the role admin, except access whoami and token new.
A change waits up to 2 s for all live nodes to apply it, and warns about the rest. With --direct
it does not wait.)";

constexpr char kAccessListHelp[] = R"(List all ACL entries, bearer tokens and quotas.

Examples:
  quorumctl access list
  quorumctl access list -o json >access.json

The JSON is a backup of the ACL entries and quotas, which access apply restores.)";

constexpr char kAccessWhoamiHelp[] = R"(Show your principal, its ACL entries and its quota.

Examples:
  quorumctl access whoami --tls-dir=pki/shop)";

template <typename Grants>
std::string GrantsTable(const Grants& grants) {
  Table table({"PRINCIPAL", "ROLE", "TOPIC"});
  for (const v1::AccessGrant& grant : grants) {
    table.AddRow(
        {text::Escaped(grant.principal()), RoleName(grant.role()), text::Escaped(grant.topic())});
  }
  return table.ToString();
}

std::string QuotasTable(const std::vector<v1::PrincipalQuota>& quotas) {
  Table table({"QUOTA OF", Numeric("WRITE BYTES/S"), Numeric("READ BYTES/S"), Numeric("CALLS")});
  for (const v1::PrincipalQuota& quota : quotas) {
    table.AddRow({text::Escaped(quota.principal()),
                  Cell(quota.has_write_bytes_per_second(), quota.write_bytes_per_second()),
                  Cell(quota.has_read_bytes_per_second(), quota.read_bytes_per_second()),
                  Cell(quota.has_calls_max(), quota.calls_max())});
  }
  return table.ToString();
}

std::string EndText(const google::protobuf::Timestamp& end) {
  return ExpiryText(1000 * end.seconds());
}

std::string AccessText(const v1::DescribeAccessResponse& lists) {
  std::string text = GrantsTable(lists.grants());
  if (lists.tokens_size() > 0) {
    Table table({"TOKEN", "END"});
    for (const v1::StaticToken& token : lists.tokens()) {
      table.AddRow({text::Escaped(token.name()),
                    token.has_expire_time() ? EndText(token.expire_time()) : ""});
    }
    absl::StrAppend(&text, "\n", table.ToString());
  }
  if (lists.quotas_size() > 0) {
    absl::StrAppend(&text, "\n", QuotasTable({lists.quotas().begin(), lists.quotas().end()}));
  }
  if (lists.topic_quotas_size() > 0) {
    Table table({"QUOTA OF TOPICS", Numeric("PARTITIONS")});
    for (const v1::TopicQuota& quota : lists.topic_quotas()) {
      table.AddRow(
          {text::Escaped(quota.topic()), Cell(quota.has_partitions_max(), quota.partitions_max())});
    }
    absl::StrAppend(&text, "\n", table.ToString());
  }
  return text;
}

std::string CallerText(const v1::DescribeCallerResponse& caller) {
  std::string text = absl::StrCat("principal ", text::Escaped(caller.principal()), "\n");
  if (caller.has_token_expire_time()) {
    absl::StrAppend(&text, "the token ", EndText(caller.token_expire_time()), "\n");
  }
  absl::StrAppend(&text, "node ", CellOrDash(caller.has_node_id(), caller.node_id()), "  tls-mode ",
                  text::Escaped(caller.tls_mode()), "  access ",
                  text::Escaped(caller.access_mode()), "\n");
  if (caller.grants_size() > 0) {
    absl::StrAppend(&text, "\n", GrantsTable(caller.grants()));
  } else if (caller.access_mode() == "off" || caller.principal() == "node") {
    absl::StrAppend(&text, "no ACL entry is needed\n");
  } else {
    absl::StrAppend(&text, caller.has_catalog_position() ? "no ACL entries\n"
                                                         : "the node has not loaded the ACL yet\n");
  }
  if (caller.has_quota()) absl::StrAppend(&text, "\n", QuotasTable({caller.quota()}));
  return text;
}

struct AccessList : Command {
  ExitCode Run(Session& session) override {
    const auto lists = session.admin.DescribeAccess(session.Call());
    if (!lists.ok()) {
      return session.Fail(CallKind::kRead, "list access", lists.error(), "quorumctl status");
    }
    return session.Show(AccessJson(lists.value()), AccessText(lists.value()));
  }
};

struct AccessWhoami : Command {
  ExitCode Run(Session& session) override {
    const auto caller = session.admin.DescribeCaller(session.Call());
    if (!caller.ok()) {
      return session.Fail(CallKind::kRead, "describe the caller", caller.error(),
                          "quorumctl status");
    }
    return session.Show(ToJson(caller.value()), CallerText(caller.value()));
  }
};

const VerbGroup kAccessGroup("access", kAccessHelp, "grant revoke list whoami apply sync");
const Verb<AccessList> kAccessList("access list", kAccessListHelp);
const Verb<AccessWhoami> kAccessWhoami("access whoami", kAccessWhoamiHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
