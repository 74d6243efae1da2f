// The ACL entries and quotas in a backup of all topics. They are in the file access.json, which
// `quorumctl access apply` also reads. The manifest has the file's digest.
//
// Thread: the main thread.

#pragma once

#include <optional>
#include <string>

#include "base/backup/manifest.h"
#include "client/error.h"
#include "client/quorumctl/backup/backup_stream.h"
#include "client/quorumctl/cli/session.h"
#include "client/quorumctl/security/access_file.h"

namespace quorum::client::quorumctl {

// Empty if the cluster has no ACLs, or if the caller may not list them, which is printed.
Result<std::optional<AccessLists>> FetchAccess(const Session& session);

// Writes the file, and sets its digest in `manifest`.
[[nodiscard]] std::optional<Error> WriteAccess(const std::string& folder, const AccessLists& lists,
                                               BackupManifest* manifest);

// Verifies and reads the file. The lists are empty if the backup has none.
Result<AccessLists> ReadAccess(const std::string& folder, const BackupManifest& manifest);

// Prints what was done with the file, if the backup has one. Prints nothing with -o json, where
// each object is a topic.
void TellAccess(const std::string& outcome, const BackupManifest& manifest, const Session& session);

// Adds the backup's entries that the cluster lacks, except administrators, and prints them. A dry
// run prints only why that would fail.
ExitCode RestoreAccess(const BackupSource& source, bool dry_run, const Session& session);

// Warns of the entries that RestoreAccess would add.
void NameMissingAccess(const BackupSource& source, const Session& session);

}  // namespace quorum::client::quorumctl
