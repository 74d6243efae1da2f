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

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/quorumctl/backup/backup_copy.h"
#include "client/quorumctl/backup/backup_folder.h"
#include "client/quorumctl/backup/backup_series.h"
#include "client/quorumctl/cli/file.h"
#include "client/quorumctl/cli/node_views.h"
#include "client/quorumctl/cli/verb.h"
#include "service/base/system_clock.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kBackupHelp[] = R"(Back up topics to a directory.

Examples:
  quorumctl backup orders owners --to=backups/monday
  quorumctl backup --all --to=backups/tuesday --base=backups/monday
  quorumctl backup --all --into=nightly --keep=7

Each partition is copied up to one offset, which covers every append that was acknowledged before
the backup began. After an interruption, the same command resumes. It never modifies a complete
backup. Only the owner can read the files.

--base makes the backup incremental: it reads only newer records, and hard-links the files of the
base. The result is still a full backup, so you may delete the base. A partition that no longer
matches the base is copied in full, and standard error says why.

--into adds a directory named after the time in UTC, with the newest backup there as its base. An
interrupted backup is removed. After a success, --keep removes the oldest backups of this cluster,
and nothing else. A cluster without topics gets no backup, and the exit code is 0.)";

struct BackupCommand : Command {
  std::vector<std::string> topics;
  bool all = false;
  Backup single;
  std::string into;
  std::optional<uint32_t> keep;

  void Declare(Options& options) override {
    options.Topic(&topics, "The topics");
    options.Flag("--all", &all, "All topics of the cluster");
    options.NonEmpty("--to", &single.folder, "A new directory, or that of an interrupted backup");
    options.NonEmpty("--base", &single.base, "An earlier backup; read only the newer records");
    options.NonEmpty("--into", &into, "A directory of dated backups, which gets one more")
        .Excludes("--to")
        .Excludes("--base");
    options.Number("--keep", &keep, 1, 1'000'000, "Keep only this many backups").Needs("--into");
  }

  std::string Check(const Globals&) override {
    if (all && !topics.empty()) return "name the topics, or give --all, but not both";
    if (!all && topics.empty()) return "name the topics, or give --all";
    if (single.folder.empty() && into.empty()) return "backup needs --to or --into";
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

Error SeriesError(const char* verb, const std::string& path, const std::error_code& failure) {
  return ClientError(google::rpc::FAILED_PRECONDITION,
                     absl::StrCat("cannot ", verb, " ", path, ": ", failure.message()));
}

std::optional<Error> RenameBackup(const File& series, const std::string& from,
                                  const std::string& to) {
  std::error_code failure;
  std::filesystem::rename(from, to, failure);
  return failure ? SeriesError("rename", from, failure) : series.Sync();
}

// Empty if the folder cannot be listed, or holds anything that a backup does not write.
std::optional<std::vector<std::string>> OwnFilesOf(const std::string& folder) {
  std::vector<std::string> files;
  std::error_code failure;
  for (std::filesystem::directory_iterator entry(folder, failure), end; entry != end;
       entry.increment(failure)) {
    if (!IsBackupFileName(entry->path().filename().string())) return std::nullopt;
    files.push_back(entry->path().string());
  }
  if (failure) return std::nullopt;
  return files;
}

std::optional<Error> RemovePartial(const std::string& folder, const Session& session) {
  const std::optional<std::vector<std::string>> files = OwnFilesOf(folder);
  if (!files.has_value()) {
    session.Warn(folder + " is kept, because it may hold files that are not part of a backup");
    return std::nullopt;
  }
  for (const std::string& file : *files) {
    if (auto error = RemoveFile(file)) return error;
  }
  std::error_code failure;
  std::filesystem::remove(folder, failure);
  if (failure) return SeriesError("remove", folder, failure);
  return std::nullopt;
}

std::optional<std::string> NewestComplete(const BackupCommand& command, const Series& series) {
  for (auto name = series.dated.rbegin(); name != series.dated.rend(); ++name) {
    const Result<Manifest> manifest = ReadManifest(PathInSeries(command, *name));
    if (manifest.ok() && manifest.value().complete()) return PathInSeries(command, *name);
  }
  return std::nullopt;
}

// `series` lists the backups before the one in `made`.
std::optional<Error> Prune(const BackupCommand& command, const File& folder, const Series& series,
                           const std::string& made, const Session& session) {
  const Result<Manifest> newest = ReadManifest(made);
  if (!newest.ok()) return newest.error();
  size_t kept = 1;
  for (auto name = series.dated.rbegin(); name != series.dated.rend(); ++name) {
    const std::string path = PathInSeries(command, *name);
    const Result<Manifest> manifest = ReadManifest(path);
    if (!manifest.ok() || !Supersedes(newest.value(), manifest.value())) {
      session.Warn(path + " is kept, because it is not a complete backup of this cluster");
    } else if (kept < *command.keep) {
      ++kept;
    } else if (!OwnFilesOf(path).has_value()) {
      session.Warn(path + " is kept, because it holds files that are not part of a backup");
    } else {
      if (auto error = RenameBackup(folder, path, path + kPartialSuffix)) return error;
      if (auto error = RemovePartial(path + kPartialSuffix, session)) return error;
      session.Tell({{"folder", path}, {"outcome", "removed"}}, "removed " + path);
    }
  }
  return std::nullopt;
}

ExitCode ExtendSeries(const BackupCommand& command, const Session& session) {
  const std::string what = absl::StrCat("backup into ", command.into);
  const std::string again = "remove the cause, and run the command again";
  const Result<File> folder = LockFolder(command.into);
  if (!folder.ok()) return session.GiveUp(what, folder.error(), again);
  const Result<Series> series = ListSeries(command.into);
  if (!series.ok()) return session.GiveUp(what, series.error(), again);
  for (const std::string& name : series.value().partial) {
    const auto error = RemovePartial(PathInSeries(command, name), session);
    if (error.has_value()) session.Warn(error->message);
  }
  const Result<std::vector<Topic>> topics = session.admin.ListTopics(false, session.Call());
  if (!topics.ok()) return session.Fail(CallKind::kRead, what, topics.error(), "quorumctl status");
  if (topics.value().empty()) {
    WarnOfHiddenTopics(session);
    session.Tell({{"outcome", "empty"}}, "the cluster has no topic, so no backup was made");
    return ExitCode::kDone;
  }
  const std::string made =
      PathInSeries(command, NextBackupName(series.value(), SystemClock().WallTimeMs()));
  const Backup backup{{}, made + kPartialSuffix, NewestComplete(command, series.value()), again};
  if (const ExitCode code = CopyTopics(backup, session); code != ExitCode::kDone) return code;
  if (const auto error = RenameBackup(folder.value(), backup.folder, made)) {
    return session.GiveUp(what, *error, again);
  }
  session.Tell({{"folder", made}, {"outcome", "completed"}}, "completed " + made);
  if (!command.keep.has_value()) return ExitCode::kDone;
  if (const auto error = Prune(command, folder.value(), series.value(), made, session)) {
    return session.GiveUp("remove old backups", *error, again);
  }
  return ExitCode::kDone;
}

ExitCode BackupCommand::Run(Session& session) {
  return into.empty() ? CopyTopics(single, session) : ExtendSeries(*this, session);
}

const Verb<BackupCommand> kBackup("backup", kBackupHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
