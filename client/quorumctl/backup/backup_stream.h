// Backups through a pipe. Both directions stage the files in a temporary directory: tar needs each
// size in advance, and a restore verifies everything before it changes anything.
//
// Thread: the main thread.

#pragma once

#include <memory>
#include <optional>
#include <ostream>
#include <string>
#include <vector>

#include "base/backup/manifest.h"
#include "client/error.h"
#include "client/quorumctl/cli/file.h"
#include "client/quorumctl/cli/options.h"
#include "client/quorumctl/cli/session.h"

namespace quorum::client::quorumctl {

// A private temporary directory. The destructor or a terminating signal removes it; after SIGKILL,
// the next Create does. At most one exists in a process at a time.
class Staging {
 public:
  Staging() = default;
  Staging(const Staging&) = delete;
  Staging& operator=(const Staging&) = delete;
  ~Staging();

  // Declares --temp-dir.
  void Declare(Options& options);
  // Returns the path of the directory.
  Result<std::string> Create();

 private:
  std::string parent_;
};

// Writes the complete backup in `folder` as a tar stream.
[[nodiscard]] std::optional<Error> SendBackup(const std::string& folder,
                                              const BackupManifest& manifest, std::ostream& out,
                                              const Session& session);

// The backup that a command reads: a directory, the newest of a series, a tar file, or "-".
struct BackupSource {
  // `name` is that of the option with the path.
  void Declare(const std::string& name, Options& options);
  // Sets `folder` and `manifest`, or prints why the subcommand `verb` fails. Unless `topics` is
  // empty, the manifest keeps only those. The records are not verified yet.
  ExitCode Open(const std::string& verb, const std::vector<std::string>& topics,
                const Session& session);
  // The last step of a verb, with the arguments of Open. Fails if the verb was for all topics, and
  // the backup lacks some.
  ExitCode Conclude(const std::string& verb, const std::vector<std::string>& topics,
                    const Session& session) const;

  std::string path;
  Staging staging;
  std::string folder;
  BackupManifest manifest;
  // See PinBackup.
  std::shared_ptr<const File> pin;
};

}  // namespace quorum::client::quorumctl
