// `quorumctl backup`, to one folder (backup_copy.h) or into a series (backup_series.h).
//
// In a series, an interrupted backup is removed instead of resumed. Its end offsets were fixed when
// it began, so it would lack records that the new command promises.

#include <cstddef>
#include <filesystem>
#include <optional>
#include <string>
#include <system_error>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/system_clock.h"
#include "client/quorumctl/backup/backup_copy.h"
#include "client/quorumctl/backup/backup_folder.h"
#include "client/quorumctl/backup/backup_series.h"
#include "client/quorumctl/backup/backup_stream.h"
#include "client/quorumctl/cli/file.h"
#include "client/quorumctl/cli/node_views.h"
#include "client/quorumctl/cli/verb.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kBackupHelp[] = R"(Back up topics to a directory or a tar stream.

Examples:
  quorumctl backup orders owners --to=backups/monday
  quorumctl backup --all --to=backups/tuesday --base=backups/monday
  quorumctl backup --all --into=nightly --keep=7
  quorumctl backup --all --to=- | aws s3 cp - s3://bucket/monday.tar

What is copied:
  - Each partition is copied up to one offset, which covers every append that was acknowledged
    before the backup began.
  - After an interruption, the same command resumes. It never modifies a complete backup.
  - Only the owner can read the files.
  - If you have the role admin, --all also saves the ACL entries and quotas as access.json, for
    restore --grants. It saves no secret of a token.
  - If no node can confirm the partition counts, as without a controller, the backup is saved but
    fails. It prunes nothing, and verify --complete refuses it.

Topics that fail:
  - --all copies nothing and exits with 7 if ACLs hide a topic from you. Name the topics then, or
    get the role read on *.
  - --all leaves out a topic that cannot be read, saves the others, and fails. A rerun with the
    same directory adds the missing topics.
  - With --into, fix or delete that topic soon. A backup that lacks a topic prunes nothing, and
    does not count toward --keep, so the series keeps growing.

Destinations:
  - Paths are local: URLs, host:/path and an unexpanded ~ are refused, and remote:bucket gets a
    warning.
  - --to=- stages the whole backup in --temp-dir, and prints its messages to standard error. The
    staged files are private, and are removed at exit. After SIGKILL, the next command that
    stages a backup removes them.
  - A stream cannot be incremental.

Incremental backups:
  - --base makes the backup incremental: it reads only newer records, and hard-links the files
    of the base. The result is still a full backup, so you may delete the base.
  - A partition is copied in full if its topic was replaced, it has a new snapshot, it lost
    backed-up records, or the base is corrupt. Standard error says why.

A series of backups:
  - --into adds a directory named after the time in UTC, with the newest backup there as its
    base.
  - An interrupted backup is removed.
  - After a success, --keep removes the oldest backups of this cluster, and nothing else. It
    keeps a backup that is being read.
  - If the volume fills up, the command verifies the newest backups, prunes, and tries once
    more.
  - A cluster without topics gets no backup; the exit code is 0.)";

struct BackupCommand : Command {
  std::vector<std::string> topics;
  bool all = false;
  Backup single;
  std::string into;
  std::optional<uint32_t> keep;
  Staging staging;

  void Declare(Options& options) override {
    options.Topic(&topics, "The topics");
    options.Flag("--all", &all, "All topics of the cluster");
    options.NonEmpty("--to", &single.folder, "A new or interrupted backup; - is standard output")
        .PathOrDash();
    options.NonEmpty("--base", &single.base, "An earlier backup; read only the newer records")
        .Path();
    options.NonEmpty("--into", &into, "A directory of dated backups, which gets one more")
        .Path()
        .Excludes("--to")
        .Excludes("--base");
    options.Number("--keep", &keep, 1, 1'000'000, "Keep only this many backups").Needs("--into");
    options
        .Flag("--stale-ok", &single.stale_ok, "Need no leader; the newest records may be missing")
        .Excludes("--into");
    staging.Declare(options);
  }

  std::string Check(const Globals&) override {
    if (all && !topics.empty()) return "name the topics, or give --all, but not both";
    if (!all && topics.empty()) return "name the topics, or give --all";
    if (single.folder.empty() && into.empty()) return "backup needs --to or --into";
    if (single.folder == "-" && single.base.has_value()) return "--to=- excludes --base";
    if (!into.empty() && !all)
      return "--into is for backups of all topics; give --all, or use --to";
    for (const std::string& topic : topics) {
      if (absl::StartsWith(topic, "__"))
        return "an internal topic cannot be restored; leave it out";
      if (absl::StrContains(topic, ':')) return "a backup holds whole topics; name no partition";
      single.topics.insert(topic);
    }
    return "";
  }

  Need Needs() const override {
    return {v1::ACCESS_ROLE_READ, all ? "*" : single.topics.size() == 1 ? topics[0] : ""};
  }
  ExitCode Run(Session& session) override;
};

std::string PathInSeries(const BackupCommand& command, const std::string& name) {
  return (std::filesystem::path(command.into) / name).string();
}

std::optional<Error> RenameBackup(const File& series, const std::string& from,
                                  const std::string& to) {
  std::error_code failure;
  std::filesystem::rename(from, to, failure);
  return failure ? Cannot("rename", from, failure.message()) : series.Sync();
}

std::optional<Error> RemovePartial(const std::string& folder) {
  if (auto error = RemoveBackupFiles(folder)) return error;
  std::error_code failure;
  std::filesystem::remove(folder, failure);
  if (failure) return Cannot("remove", folder, failure.message());
  return std::nullopt;
}

bool IsComplete(const std::string& folder) {
  const Result<BackupManifest> manifest = ReadManifest(folder);
  return manifest.ok() && manifest.value().complete();
}

std::optional<std::string> NewestComplete(const BackupCommand& command, const Series& series) {
  for (auto name = series.dated.rbegin(); name != series.dated.rend(); ++name) {
    if (IsComplete(PathInSeries(command, *name))) return PathInSeries(command, *name);
  }
  return std::nullopt;
}

bool IsIntact(const std::string& folder, const BackupManifest& manifest, const Session& session) {
  return absl::c_all_of(manifest.topics, [&](const BackupTopic& topic) {
    return CheckTopic(folder, topic, session).has_value();
  });
}

// Removes the backups beyond --keep that belong to the bootstrap of `live`. With `has_new`, that is
// the manifest of a new backup. Otherwise the kept ones must do alone, so they are verified.
// Returns how many it has removed.
Result<size_t> Prune(const BackupCommand& command, const File& folder, const Series& series,
                     const BackupManifest& live, bool has_new, const Session& session) {
  size_t kept = has_new ? 1 : 0;
  size_t removed = 0;
  for (auto name = series.dated.rbegin(); name != series.dated.rend(); ++name) {
    const std::string path = PathInSeries(command, *name);
    const Result<BackupManifest> manifest = ReadManifest(path);
    if (!manifest.ok()) {
      session.Warn(path +
                   " is kept, because its manifest cannot be read: " + manifest.error().message);
    } else if (!Supersedes(live, manifest.value())) {
      session.Warn(path + " is kept, because it is not a complete backup of this cluster");
    } else if (kept < *command.keep) {
      if (!has_new && !IsIntact(path, manifest.value(), session)) continue;
      if (!manifest.value().lacks_topics && !manifest.value().stale) ++kept;
    } else if (const auto files = ListBackupFiles(path); !files.ok()) {
      session.Warn(files.error().message);
    } else if (const Result<File> old = File::Open(path, File::Mode::kFolder);
               old.ok() && old.value().Lock().has_value()) {
      session.Note(path + " is kept until a later run, because another command is reading it");
    } else {
      if (auto error = RenameBackup(folder, path, path + kPartialSuffix)) return *error;
      if (auto error = RemovePartial(path + kPartialSuffix)) return *error;
      session.Tell({{"folder", path}, {"outcome", "removed"}}, "removed " + path);
      ++removed;
    }
  }
  return removed;
}

// For a copy that has filled the volume. Returns true if it has removed an old backup.
bool MakeSpace(const BackupCommand& command, const File& folder, const Topic& any_topic,
               Series* series, const Session& session) {
  const Result<ClusterDescription> cluster = session.admin.DescribeCluster(session.Call());
  if (!cluster.ok() || !command.keep.has_value()) return false;
  const BackupManifest live{
      cluster.value().cluster_id(), {{any_topic.name(), any_topic.topic_id()}}, /*all=*/true};
  const Result<size_t> removed = Prune(command, folder, *series, live, /*has_new=*/false, session);
  const Result<Series> left = ListSeries(command.into);
  if (!removed.ok()) session.Warn(removed.error().message);
  if (!removed.ok() || removed.value() == 0 || !left.ok()) return false;
  *series = left.value();
  session.Note("the volume was full, so old backups were removed first; trying once more");
  return true;
}

ExitCode ExtendSeries(const BackupCommand& command, const Session& session) {
  const std::string what = absl::StrCat("backup into ", command.into);
  const Result<File> folder = LockFolder(command.into);
  if (!folder.ok()) return session.GiveUp(what, folder.error(), kRerunAdvice);
  Result<Series> series = ListSeries(command.into);
  if (!series.ok()) return session.GiveUp(what, series.error(), kRerunAdvice);
  for (const std::string& name : series.value().partial) {
    const auto error = RemovePartial(PathInSeries(command, name));
    if (error.has_value()) session.Warn(error->message);
  }
  const Result<std::vector<Topic>> topics = ListEveryTopic(session);
  if (!topics.ok()) return session.Fail(CallKind::kRead, what, topics.error(), "quorumctl status");
  if (topics.value().empty()) {
    return session.Done({{"outcome", "empty"}}, "the cluster has no topic, so no backup was made");
  }
  const std::string made =
      PathInSeries(command, NextBackupName(series.value(), SystemClock().WallTimeMs()));
  bool full = false;
  Backup backup{{}, made + kPartialSuffix, {}, kRerunAdvice};
  backup.volume_full = &full;
  const auto copy = [&] {
    full = false;
    backup.base = NewestComplete(command, series.value());
    const ExitCode copied = CopyTopics(backup, session);
    if (const auto error = full ? RemovePartial(backup.folder) : std::nullopt)
      session.Warn(error->message);
    return copied;
  };
  ExitCode code = copy();
  if (full && MakeSpace(command, folder.value(), topics.value().front(), &series.value(), session))
    code = copy();
  if (full) session.Note("the volume is full: enlarge it, or lower --keep");
  if (code != ExitCode::kDone && !IsComplete(backup.folder)) return code;
  if (const auto error = RenameBackup(folder.value(), backup.folder, made)) {
    return session.GiveUp(what, *error, kRerunAdvice);
  }
  session.Tell({{"folder", made}, {"outcome", "completed"}}, "completed " + made);
  // Older backups may hold the last copy of a topic that was left out.
  if (code != ExitCode::kDone || !command.keep.has_value()) return code;
  const Result<BackupManifest> newest = ReadManifest(made);
  const Result<size_t> removed = newest.ok() ? Prune(command, folder.value(), series.value(),
                                                     newest.value(), /*has_new=*/true, session)
                                             : newest.error();
  if (!removed.ok()) return session.GiveUp("remove old backups", removed.error(), kRerunAdvice);
  return ExitCode::kDone;
}

ExitCode BackupCommand::Run(Session& session) {
  WarnOfRemoteLook(into.empty() ? single.folder : into, "use --to=- and a pipe", session);
  if (!into.empty()) return ExtendSeries(*this, session);
  if (single.folder != "-") return CopyTopics(single, session);
  Streams& streams = session.streams;
  if (streams.out_is_terminal) {
    return session.Abort(ExitCode::kUsage, "backup", "standard output is a terminal",
                         "redirect or pipe it");
  }
  const Result<std::string> staged = staging.Create();
  if (!staged.ok()) return session.GiveUp("backup", staged.error(), "choose another --temp-dir");
  single.folder = staged.value();
  single.advice = kRerunAdvice;
  single.stream = &streams.out;
  Streams messages{streams.in, streams.err, streams.err, streams.err_is_terminal};
  Session redirected{session.client, session.admin, messages, session.timeout, session.json};
  redirected.options = session.options;
  redirected.need = session.need;
  redirected.connection = session.connection;
  return CopyTopics(single, redirected);
}

const Verb<BackupCommand> kBackup("backup", kBackupHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
