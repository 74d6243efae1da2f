// A backup first records the end offset of each partition, and then copies one after the other.
//
// Compaction and retention continue meanwhile. If they remove records that are not copied yet, the
// partition's copy restarts, because old records plus a newer snapshot would be inconsistent. Such
// a snapshot may end above the planned offset. The partition's backup then ends there.
//
// In an incremental backup, a partition first gets the files that it can reuse (backup_base.h). The
// copy then resumes after them, as it would after an interruption.
//
// Thread: the main thread.

#pragma once

#include <optional>
#include <ostream>
#include <set>
#include <string>

#include "client/quorumctl/cli/exit_code.h"
#include "client/quorumctl/cli/session.h"

namespace quorum::client::quorumctl {

struct Backup {
  // Empty: all topics of the cluster.
  std::set<std::string> topics;
  std::string folder;
  // The folder of an earlier backup, whose records need not be read again.
  std::optional<std::string> base = {};
  // Replaces the hint that is printed after a failure, if the user has not chosen the folder.
  std::optional<std::string> advice = {};
  bool stale_ok = false;
  // If set, `folder` is temporary (backup_stream.h), and the backup goes to this stream as tar.
  std::ostream* stream = nullptr;
  // If set, it becomes true if the copy fails for lack of space in `folder`.
  bool* volume_full = nullptr;
};

// Writes the backup, or resumes an interrupted one, and reports the outcome. A backup of all
// topics that leaves out unreadable ones fails, although its manifest is complete.
ExitCode CopyTopics(const Backup& command, const Session& session);

}  // namespace quorum::client::quorumctl
