#include "client/quorumctl/backup/backup_access.h"

#include <cstddef>
#include <set>
#include <string>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "base/digest.h"
#include "client/quorumctl/backup/backup_folder.h"
#include "client/quorumctl/cli/file.h"
#include "client/quorumctl/cli/json.h"
#include "client/quorumctl/cli/roles.h"
#include "client/quorumctl/cli/suggestion.h"
#include "client/quorumctl/security/access_calls.h"
#include "client/quorumctl/security/access_changes.h"

namespace quorum::client::quorumctl {
namespace {

constexpr size_t kMissingEntriesNamedMax = 20;

bool IsAdminGrant(const v1::AccessGrant& grant) { return grant.role() == v1::ACCESS_ROLE_ADMIN; }

enum class Sight { kNoAcls, kHidden, kVisible };

// Asks instead of trying, because a denied call shows in the audit log and in doctor.
Result<Sight> SightOfAccess(const Session& session) {
  const auto described = session.admin.DescribeCaller(session.Call());
  if (!described.ok()) {
    // A node of a release without ACLs lacks this call.
    if (described.error().code == google::rpc::UNIMPLEMENTED) return Sight::kNoAcls;
    return described.error();
  }
  const v1::DescribeCallerResponse& caller = described.value();
  if (caller.access_mode() == "off") return Sight::kNoAcls;
  const bool is_admin =
      caller.principal() == "node" || absl::c_any_of(caller.grants(), IsAdminGrant);
  return is_admin ? Sight::kVisible : Sight::kHidden;
}

// A quota that the cluster has stays as it is. An administrator of the old cluster must not become
// one of the new cluster unnoticed.
AccessChanges MissingEntries(const AccessLists& saved, const AccessLists& present) {
  std::set<std::string> principals;
  std::set<std::string> topics;
  for (const auto& quota : present.quotas()) principals.insert(quota.principal());
  for (const auto& quota : present.topic_quotas()) topics.insert(quota.topic());
  AccessChanges changes = PlanAccess(saved, present, /*prune=*/false);
  std::erase_if(changes, [&](const v1::AlterAccessRequest& change) {
    if (change.put_grants_size() > 0) return IsAdminGrant(change.put_grants(0));
    if (change.put_quotas_size() > 0) return principals.contains(change.put_quotas(0).principal());
    return topics.contains(change.put_topic_quotas(0).topic());
  });
  return changes;
}

void NameUnrestorable(const AccessLists& saved, const AccessLists& present,
                      const Session& session) {
  for (const v1::AlterAccessRequest& change : PlanAccess(saved, present, /*prune=*/false)) {
    if (change.put_grants_size() == 0 || !IsAdminGrant(change.put_grants(0))) continue;
    session.Note("an administrator is left out; to add it: " +
                 Suggest("access grant", {change.put_grants(0).principal(), "admin"}));
  }
  for (const v1::StaticToken& token : saved.tokens()) {
    if (HasToken(present, token.name())) continue;
    session.Note("a backup cannot restore a token, so give its holder a new one: " +
                 Suggest("token create", {token.name()}));
  }
}

}  // namespace

Result<std::optional<AccessLists>> FetchAccess(const Session& session) {
  const Result<Sight> sight = SightOfAccess(session);
  if (!sight.ok()) return sight.error();
  // Not on standard error, which a scheduled backup by a reader must leave empty.
  if (sight.value() == Sight::kHidden && !session.json) {
    session.Tell({}, "the ACL entries are left out, because only the role admin may list them");
  }
  if (sight.value() != Sight::kVisible) return std::optional<AccessLists>();
  Result<AccessLists> lists = session.admin.DescribeAccess(session.Call());
  if (!lists.ok()) return lists.error();
  return std::optional<AccessLists>(std::move(lists.value()));
}

std::optional<Error> WriteAccess(const std::string& folder, const AccessLists& lists,
                                 BackupManifest* manifest) {
  const std::string content = Line(AccessJson(lists));
  Result<File> file =
      File::Open(absl::StrCat(folder, "/", kAccessFileName), File::Mode::kWritePrivate);
  if (!file.ok()) return file.error();
  if (auto error = file.value().Truncate(0)) return error;
  if (auto error = file.value().Append(content)) return error;
  if (auto error = file.value().Sync()) return error;
  manifest->access = DigestOf(content);
  return std::nullopt;
}

Result<AccessLists> ReadAccess(const std::string& folder, const BackupManifest& manifest) {
  if (!manifest.access.has_value()) return AccessLists();
  const std::string path = absl::StrCat(folder, "/", kAccessFileName);
  const auto damaged = [&path](absl::string_view why) {
    return ClientError(google::rpc::DATA_LOSS, absl::StrCat(path, " is damaged: ", why));
  };
  const Result<File> file = File::Open(path, File::Mode::kRead);
  if (!file.ok()) return file.error();
  if (file.value().size() > kManifestBytesMax) return damaged("it is larger than 64 MiB");
  const Result<std::string> content = file.value().Read(0, file.value().size());
  if (!content.ok()) return content.error();
  if (DigestOf(content.value()) != *manifest.access) {
    return damaged("its SHA-256 is not the one in the manifest");
  }
  absl::StatusOr<AccessFile> parsed = ParseAccessFile(content.value());
  if (!parsed.ok()) return damaged(parsed.status().message());
  return std::move(parsed->lists);
}

void TellAccess(const std::string& outcome, const BackupManifest& manifest,
                const Session& session) {
  if (!manifest.access.has_value() || session.json) return;
  session.Tell({}, outcome + " the ACL entries and quotas");
}

ExitCode RestoreAccess(const BackupSource& source, bool dry_run, const Session& session) {
  const std::string what = "restore the ACL entries";
  if (!source.manifest.access.has_value()) {
    if (!dry_run) session.Warn("this backup holds no ACL entries, so none were restored");
    return ExitCode::kDone;
  }
  const Result<AccessLists> saved = ReadAccess(source.folder, source.manifest);
  if (!saved.ok()) {
    session.GiveUp(what, saved.error(), "use another copy of the backup, or leave out --grants");
    return ExitCode::kFailed;
  }
  const Result<AccessLists> present = session.admin.DescribeAccess(session.Call());
  if (!present.ok()) return session.Fail(CallKind::kRead, what, present.error(), kAccessListHint);
  const AccessChanges changes = MissingEntries(saved.value(), present.value());
  const absl::StatusOr<AccessChanges> calls = DivideIntoCalls(changes, present.value());
  if (!calls.ok()) {
    return session.Abort(ExitCode::kRefused, what, std::string(calls.status().message()),
                         "delete entries, or leave out --grants");
  }
  const ExitCode code = SendAccessChanges(what, *calls, dry_run, session);
  if (code != ExitCode::kDone || dry_run) return code;
  TellAccessChanges(changes, /*dry_run=*/false, session);
  if (changes.empty()) session.Note("no ACL entry or quota was added");
  NameUnrestorable(saved.value(), present.value(), session);
  return ExitCode::kDone;
}

void NameMissingAccess(const BackupSource& source, const Session& session) {
  if (!source.manifest.access.has_value()) return;
  const Result<AccessLists> saved = ReadAccess(source.folder, source.manifest);
  if (!saved.ok()) return session.Warn(saved.error().message);
  const Result<Sight> sight = SightOfAccess(session);
  if (sight.ok() && sight.value() == Sight::kNoAcls) return;
  std::optional<AccessChanges> missing;
  if (sight.ok() && sight.value() == Sight::kVisible) {
    const Result<AccessLists> present = session.admin.DescribeAccess(session.Call());
    if (present.ok()) missing = MissingEntries(saved.value(), present.value());
  }
  if (!missing.has_value()) {
    return session.Note(
        "the backup also holds ACL entries; an administrator adds them with --grants");
  }
  if (missing->empty()) return;
  session.Warn(absl::StrCat("the cluster lacks ", missing->size(),
                            " of the backup's ACL entries and quotas; to add them, repeat this "
                            "command with --grants"));
  if (missing->size() > kMissingEntriesNamedMax) missing->resize(kMissingEntriesNamedMax);
  for (const v1::AlterAccessRequest& change : *missing) {
    session.Note("missing: " + AccessCommandLine(change));
  }
}

}  // namespace quorum::client::quorumctl
