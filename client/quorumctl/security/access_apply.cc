// `quorumctl access apply`.

#include <string>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "client/quorumctl/cli/messages.h"
#include "client/quorumctl/cli/suggestion.h"
#include "client/quorumctl/security/access_calls.h"
#include "client/quorumctl/security/access_changes.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kAccessApplyHelp[] = R"(Apply the ACL entries and quotas of a file.

Examples:
  quorumctl access apply access.json --prune --dry-run

The file has the format of access list -o json:
  {"grants": [{"principal": "cn:shop", "role": "write", "topic": "orders"}],
   "quotas": [{"principal": "cn:shop", "writeBytesPerSecond": "10MiB", "callsMax": 100}],
   "topicQuotas": [{"topic": "team-*", "partitionsMax": 64}], "tokens": [{"name": "ci"}]}

Rules:
  - The whole file is validated first, also against the limit of 10000 entries of each kind.
  - Up to 1000 changes are atomic. Beyond that, additions come before deletions. If the limit
    leaves no room for that, the ACL entries of each principal change together.
  - A file cannot create tokens. If the cluster lacks one, the rest is applied, and the exit code
    is 1.
  - The command refuses to prune all administrators, and --prune-tokens requires a tokens list.)";

struct AccessApply : Command {
  std::string path;
  bool prune = false;
  bool prune_tokens = false;
  bool dry_run = false;

  void Declare(Options& options) override {
    options.NonEmpty("FILE", &path, "The JSON file; - is standard input").PathOrDash().Required();
    options.Flag("--prune", &prune, "Delete ACL entries and quotas that the file lacks");
    options.Flag("--prune-tokens", &prune_tokens, "Delete bearer tokens that the file lacks");
    options.Flag("--dry-run", &dry_run, "Show the changes without applying them");
  }
  Need Needs() const override { return {v1::ACCESS_ROLE_ADMIN}; }
  ExitCode Run(Session& session) override;
};

bool HasAdministrator(const AccessLists& lists) {
  return absl::c_any_of(lists.grants(),
                        [](const auto& grant) { return grant.role() == v1::ACCESS_ROLE_ADMIN; });
}

// Whether somebody can still use one of these grants of admin if only the tokens `kept` exist.
bool AdmitsAdministrator(const AccessLists& lists, const std::vector<std::string>& kept) {
  return absl::c_any_of(lists.grants(), [&kept](const auto& grant) {
    absl::string_view name = grant.principal();
    if (grant.role() != v1::ACCESS_ROLE_ADMIN) return false;
    if (!absl::ConsumePrefix(&name, "token:")) return true;
    const bool is_pattern = absl::ConsumeSuffix(&name, "*");
    return absl::c_any_of(kept, [&](const std::string& token) {
      return is_pattern ? absl::StartsWith(token, name) : token == name;
    });
  });
}

// Returns kDone if the cluster has all tokens of the file.
ExitCode ExplainMissingTokens(const AccessLists& wanted, const AccessLists& present,
                              const Session& session) {
  ExitCode code = ExitCode::kDone;
  for (const v1::StaticToken& token : wanted.tokens()) {
    if (HasToken(present, token.name())) continue;
    session.Explain("apply access: incomplete", "a file cannot restore the token " + token.name(),
                    "give its holder a new one: " + Suggest("token create", {token.name()}));
    code = ExitCode::kFailed;
  }
  return code;
}

ExitCode AccessApply::Run(Session& session) {
  const std::string what = "apply access";
  absl::StatusOr<AccessFile> file = session.ReadInput(path, ReadAccessFile);
  if (file.ok() && prune_tokens && !file->lists_tokens) {
    file = BadInput(
        "--prune-tokens needs the list \"tokens\" in the file; an empty list deletes all tokens");
  }
  if (!file.ok()) {
    session.Explain(what + ": failed, nothing was changed", std::string(file.status().message()),
                    "quorumctl access apply --help shows a file");
    return ExitCode::kFailed;
  }
  const AccessLists& wanted = file->lists;
  const Result<AccessLists> present = session.admin.DescribeAccess(session.Call());
  if (!present.ok()) return session.Fail(CallKind::kRead, what, present.error(), kAccessListHint);
  const auto refuse = [&](const std::string& why, const char* advice) {
    return session.Abort(ExitCode::kRefused, what, why, advice);
  };
  if (prune && HasAdministrator(present.value()) && !HasAdministrator(wanted)) {
    return refuse("the file has no admin entry, so --prune would revoke all administrators",
                  "add an administrator to the file");
  }
  AccessChanges changes = PlanAccess(wanted, present.value(), prune);
  std::vector<std::string> listed;
  std::vector<std::string> unlisted;
  for (const v1::StaticToken& token : present.value().tokens()) {
    (HasToken(wanted, token.name()) ? listed : unlisted).push_back(token.name());
  }
  if (prune_tokens && !unlisted.empty()) {
    if (HasAdministrator(present.value()) && !AdmitsAdministrator(wanted, listed) &&
        (prune || !AdmitsAdministrator(present.value(), listed))) {
      return refuse("--prune-tokens would delete the tokens of all administrators",
                    "add the token of an administrator to the file");
    }
    for (const std::string& name : unlisted) changes.emplace_back().add_delete_tokens(name);
  }
  const absl::StatusOr<AccessChanges> calls = DivideIntoCalls(changes, present.value());
  if (!calls.ok()) {
    return refuse(std::string(calls.status().message()),
                  "delete entries, or replace several with a pattern that ends in *");
  }
  const ExitCode code = SendAccessChanges(what, *calls, dry_run, session);
  if (code != ExitCode::kDone) return code;
  TellAccessChanges(changes, dry_run, session);
  if (changes.empty() && !session.json) session.Tell({}, "nothing to change");
  if (prune && !prune_tokens && !unlisted.empty()) {
    session.Warn(absl::StrCat("tokens that the file lacks stay valid without --prune-tokens: ",
                              absl::StrJoin(unlisted, ", ")));
  }
  return ExplainMissingTokens(wanted, present.value(), session);
}

const Verb<AccessApply> kAccessApply("access apply", kAccessApplyHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
