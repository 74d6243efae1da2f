// `quorumctl backup --all --into` (backup_series.h).
//
// An interrupted backup is removed and not continued. Its ends were planned when it began, so it
// would lack the records that the new command promises.

#include <cstddef>
#include <filesystem>
#include <optional>
#include <string>
#include <system_error>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/quorumctl/backup/backup_folder.h"
#include "client/quorumctl/backup/backup_series.h"
#include "client/quorumctl/cli/file.h"
#include "client/quorumctl/cli/node_views.h"
#include "client/quorumctl/cli/verbs.h"
#include "service/base/system_clock.h"

namespace quorum::client::quorumctl {
namespace {

std::string PathInSeries(const BackupInto& command, const std::string& name) {
  return (std::filesystem::path(command.folder) / name).string();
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
    session.Warn(folder + " stays, because it may hold other files than those of a backup");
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

std::optional<std::string> NewestComplete(const BackupInto& command, const Series& series) {
  for (auto name = series.dated.rbegin(); name != series.dated.rend(); ++name) {
    const Result<Manifest> manifest = ReadManifest(PathInSeries(command, *name));
    if (manifest.ok() && manifest.value().complete()) return PathInSeries(command, *name);
  }
  return std::nullopt;
}

// `series` lists the backups before the one in `made`.
std::optional<Error> Prune(const BackupInto& command, const File& folder, const Series& series,
                           const std::string& made, const Session& session) {
  const Result<Manifest> newest = ReadManifest(made);
  if (!newest.ok()) return newest.error();
  size_t kept = 1;
  for (auto name = series.dated.rbegin(); name != series.dated.rend(); ++name) {
    const std::string path = PathInSeries(command, *name);
    const Result<Manifest> manifest = ReadManifest(path);
    if (!manifest.ok() || !Supersedes(newest.value(), manifest.value())) {
      session.Warn(path + " stays, because it is no complete backup of this cluster");
    } else if (kept < *command.keep) {
      ++kept;
    } else if (!OwnFilesOf(path).has_value()) {
      session.Warn(path + " stays, because it holds other files than those of a backup");
    } else {
      if (auto error = RenameBackup(folder, path, path + kPartialSuffix)) return error;
      if (auto error = RemovePartial(path + kPartialSuffix, session)) return error;
      session.Tell({{"folder", path}, {"outcome", "removed"}}, "removed " + path);
    }
  }
  return std::nullopt;
}

}  // namespace

ExitCode RunVerb(const BackupInto& command, Session& session) {
  const std::string what = absl::StrCat("backup into ", command.folder);
  const std::string again = "remove the cause, and run the command again";
  if (const auto error = MakeFolder(command.folder)) return session.GiveUp(what, *error, again);
  const Result<File> folder = File::Open(command.folder, File::Mode::kFolder);
  if (const auto error = folder.ok() ? folder.value().Lock() : folder.error()) {
    return session.GiveUp(what, *error, again);
  }
  const Result<Series> series = ListSeries(command.folder);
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
  if (const ExitCode code = RunVerb(backup, session); code != ExitCode::kDone) return code;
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

}  // namespace quorum::client::quorumctl
