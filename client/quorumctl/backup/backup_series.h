// A series of backups: the folder of `quorumctl backup --into`.
//
//   2026-01-31T020000Z          a complete backup, named after its beginning in UTC
//   2026-02-01T020000Z.partial  a backup that is being written or removed
//
// Both publishing and deleting a backup use an atomic rename, so an interruption leaves only a
// partial folder. All other entries belong to the user.
//
// Thread: the main thread.

#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/backup/manifest.h"
#include "client/error.h"
#include "client/quorumctl/cli/file.h"
#include "client/quorumctl/cli/session.h"

namespace quorum::client::quorumctl {

inline constexpr char kPartialSuffix[] = ".partial";

// Names of folders, the oldest first. Symlinks are skipped.
struct Series {
  std::vector<std::string> dated;
  std::vector<std::string> partial;
};

Result<Series> ListSeries(const std::string& folder);

// The name for a backup that begins now. It sorts last, even if the clock was set back.
std::string NextBackupName(const Series& series, int64_t now_ms);

// True if `newer` makes `older` dispensable: both are complete backups of --all, and are of the
// same bootstrap of a cluster. A cluster that was bootstrapped again must not rotate out the last
// backups of its predecessor.
bool Supersedes(const BackupManifest& newer, const BackupManifest& older);

// For the backup `newest` of the series in `folder`, which lacks topics: prints their names, and
// the older backups that have them.
void NameMissingTopics(const std::string& folder, const BackupManifest& newest,
                       const Session& session);

// Keeps --keep from pruning this backup while the result exists. It is a shared flock on the
// folder, so it writes nothing and ends with the process. Call it before reading the manifest,
// which is missing if pruning came first. Null if the folder is missing or belongs to no series.
std::shared_ptr<const File> PinBackup(const std::string& folder);

// The newest backup if `folder` is a series (noted on standard error). Otherwise `folder`.
std::string ChooseBackup(const std::string& folder, const Session& session);

}  // namespace quorum::client::quorumctl
