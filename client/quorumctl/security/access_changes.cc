// The verbs that change the access: `access grant`, `revoke` and `apply`, `token`, and `quota`.

#include <openssl/rand.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "client/quorumctl/security/access_file.h"
#include "client/quorumctl/cli/node_views.h"
#include "client/quorumctl/cli/roles.h"
#include "client/quorumctl/cli/verbs.h"
#include "service/access/entries.h"
#include "service/access/static_token.h"
#include "service/base/check.h"
#include "service/base/digest.h"
#include "service/base/system_clock.h"

namespace quorum::client::quorumctl {
namespace {

using AccessChanges = std::vector<v1::AlterAccessRequest>;

constexpr char kLookAtAccess[] = "quorumctl access list";
constexpr size_t kAccessEntriesMax = access::kChangeEntriesMax;

// Sends the changes in as few calls as possible, and waits until the nodes show them.
ExitCode SendAccessChanges(const std::string& what, const AccessChanges& changes, bool dry_run,
                           const Session& session) {
  AccessChanges calls((changes.size() + kAccessEntriesMax - 1) / kAccessEntriesMax);
  for (size_t i = 0; i < changes.size(); ++i) calls[i / kAccessEntriesMax].MergeFrom(changes[i]);
  // A wrong entry in the last call must not leave the first one done.
  if (dry_run || calls.size() > 1) {
    for (v1::AlterAccessRequest call : calls) {
      call.set_validate_only(true);
      const Result<int64_t> checked = session.admin.AlterAccess(call, session.Call());
      if (!checked.ok())
        return session.Fail(CallKind::kChange, what, checked.error(), kLookAtAccess);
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
      return session.Fail(CallKind::kChange, what, done.error(), kLookAtAccess);
    } else {
      session.Explain(what + ": only a part is done", done.error(),
                      "remove the cause; the same command then does the rest");
      return ExitCode::kUnknown;
    }
  }
  AwaitNodes(cluster.value(), position, session);
  return ExitCode::kDone;
}

template <typename List, typename Is>
bool HasEntry(const List& list, Is is) {
  return std::any_of(list.begin(), list.end(), is);
}

bool HasToken(const AccessLists& lists, const std::string& name) {
  return HasEntry(lists.tokens(), [&](const auto& token) { return token.name() == name; });
}

bool HasAdministrator(const AccessLists& lists) {
  return HasEntry(lists.grants(),
                  [](const auto& grant) { return grant.role() == v1::ACCESS_ROLE_ADMIN; });
}

// Whether somebody can still use one of these grants of admin if only the tokens `kept` exist.
bool AdmitsAdministrator(const AccessLists& lists, const std::vector<std::string>& kept) {
  return HasEntry(lists.grants(), [&kept](const auto& grant) {
    absl::string_view name = grant.principal();
    if (grant.role() != v1::ACCESS_ROLE_ADMIN) return false;
    if (!absl::ConsumePrefix(&name, "token:")) return true;
    const bool is_pattern = absl::ConsumeSuffix(&name, "*");
    return HasEntry(kept, [&](const std::string& token) {
      return is_pattern ? absl::StartsWith(token, name) : token == name;
    });
  });
}

// True if `lists` has the entry that `change` deletes.
bool HasDeleted(const AccessLists& lists, const v1::AlterAccessRequest& change) {
  if (change.delete_tokens_size() > 0) return HasToken(lists, change.delete_tokens(0));
  return HasEntry(
      PlanAccess({}, lists, /*prune=*/true),
      [words = ChangeWords(change)](const auto& one) { return ChangeWords(one) == words; });
}

std::string NewToken() {
  std::array<char, 32> bytes = {};
  CHECK_EQ(RAND_bytes(reinterpret_cast<unsigned char*>(bytes.data()), bytes.size()), 1)
      << "the system gives no random numbers";
  return access::MakeStaticToken(bytes);
}

}  // namespace

ExitCode RunVerb(const AccessChange& command, Session& session) {
  const v1::AlterAccessRequest& change = command.change;
  const std::string what = ChangeWords(change);
  // The cluster takes the deletion of what does not exist, so a typing error would go unnoticed.
  bool missing = false;
  if (change.put_grants_size() + change.put_quotas_size() + change.put_topic_quotas_size() == 0) {
    const Result<AccessLists> present = session.admin.DescribeAccess(session.Call());
    if (!present.ok()) return session.Fail(CallKind::kRead, what, present.error(), kLookAtAccess);
    missing = !HasDeleted(present.value(), change);
  }
  const ExitCode code = SendAccessChanges(what, {change}, /*dry_run=*/false, session);
  if (code != ExitCode::kDone) return code;
  if (missing) session.Warn(absl::StrCat("there was no such entry; see ", kLookAtAccess));
  session.Tell({{"change", what}, {"done", true}}, "done: " + what);
  return code;
}

ExitCode RunVerb(const AccessApply& command, Session& session) {
  const std::string what = "apply access";
  absl::StatusOr<AccessFile> file = session.ReadInput(command.file, ReadAccessFile);
  if (file.ok() && command.prune_tokens && !file->lists_tokens) {
    file = absl::InvalidArgumentError(
        "--prune-tokens needs the list \"tokens\" in the file; an empty list deletes all tokens");
  }
  if (!file.ok()) {
    session.Explain(what + ": failed, nothing was changed", std::string(file.status().message()),
                    "quorumctl access apply --help shows a file");
    return ExitCode::kFailed;
  }
  const AccessLists& wanted = file->lists;
  const Result<AccessLists> present = session.admin.DescribeAccess(session.Call());
  if (!present.ok()) return session.Fail(CallKind::kRead, what, present.error(), kLookAtAccess);
  if (command.prune && HasAdministrator(present.value()) && !HasAdministrator(wanted)) {
    session.Explain(what + ": refused, nothing was changed",
                    "the file has no grant of admin, so --prune would revoke all administrators",
                    "add an administrator to the file");
    return ExitCode::kRefused;
  }
  AccessChanges changes = PlanAccess(wanted, present.value(), command.prune);
  std::vector<std::string> listed;
  std::vector<std::string> unlisted;
  for (const v1::StaticToken& token : present.value().tokens()) {
    (HasToken(wanted, token.name()) ? listed : unlisted).push_back(token.name());
  }
  if (command.prune_tokens && !unlisted.empty()) {
    if (HasAdministrator(present.value()) && !AdmitsAdministrator(wanted, listed) &&
        (command.prune || !AdmitsAdministrator(present.value(), listed))) {
      session.Explain(what + ": refused, nothing was changed",
                      "--prune-tokens would delete the tokens of all administrators",
                      "add the token of an administrator to the file");
      return ExitCode::kRefused;
    }
    for (const std::string& name : unlisted) changes.emplace_back().add_delete_tokens(name);
  }
  const ExitCode code = SendAccessChanges(what, changes, command.dry_run, session);
  if (code != ExitCode::kDone) return code;
  for (const v1::AlterAccessRequest& change : changes) {
    session.Tell({{"change", ChangeWords(change)}, {"done", !command.dry_run}},
                 (command.dry_run ? "would do: " : "done: ") + ChangeWords(change));
  }
  if (changes.empty() && !session.json) session.Tell({}, "nothing to change");
  if (command.prune && !command.prune_tokens && !unlisted.empty()) {
    session.Warn(
        absl::StrCat("--prune-tokens would delete the tokens that the file lacks, and they "
                     "stay valid without it: ",
                     absl::StrJoin(unlisted, ", ")));
  }
  for (const v1::StaticToken& token : wanted.tokens()) {
    if (HasToken(present.value(), token.name())) continue;
    session.Warn("a file cannot bring a token back; run quorumctl token create " + token.name());
  }
  return code;
}

ExitCode RunVerb(const TokenNew&, Session& session) {
  const std::string token = NewToken();
  session.Tell({{"token", token}}, token);
  return ExitCode::kDone;
}

ExitCode RunVerb(const TokenCreate& command, Session& session) {
  const std::string secret = NewToken();
  v1::AlterAccessRequest change;
  v1::StaticToken& token = *change.add_put_tokens();
  token.set_name(command.name);
  token.set_sha256(std::string(DigestOf(secret).bytes()));
  Json json = {{"name", command.name}, {"principal", "token:" + command.name}, {"token", secret}};
  if (command.lifetime.has_value()) {
    const auto end = std::chrono::milliseconds(SystemClock().WallTimeMs()) + *command.lifetime;
    token.mutable_expire_time()->set_seconds(std::chrono::ceil<std::chrono::seconds>(end).count());
    json["expireTime"] = ToJson(token.expire_time());
  }
  const ExitCode code = SendAccessChanges(ChangeWords(change), {change}, false, session);
  if (code == ExitCode::kDone) session.Tell(json, secret);
  if (code == ExitCode::kUnknown) {
    session.Warn("nobody has this token; delete its name before you create it again");
  }
  return code;
}

}  // namespace quorum::client::quorumctl
