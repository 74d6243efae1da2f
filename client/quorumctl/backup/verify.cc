// `quorumctl verify`.

#include <string>
#include <vector>

#include "client/quorumctl/backup/backup_access.h"
#include "client/quorumctl/backup/backup_folder.h"
#include "client/quorumctl/backup/backup_stream.h"
#include "client/quorumctl/cli/verb.h"

namespace quorum::client::quorumctl {
namespace {

struct Verify : Command {
  BackupSource source;
  // Empty: all topics of the backup.
  std::vector<std::string> names;
  bool complete = false;

  void Declare(Options& options) override {
    source.Declare("FOLDER", options);
    options.Text("NAME", &names, "Topics of the backup; default: all").Utf8();
    options.Flag("--complete", &complete, "Also fail if it may lack committed records");
  }
  bool NeedsCluster() const override { return false; }

  ExitCode Run(Session& session) override {
    ExitCode code = source.Open("verify", names, session);
    if (code != ExitCode::kDone) return code;
    const BackupManifest& manifest = source.manifest;
    for (const BackupTopic& topic : manifest.topics) {
      if (CheckTopic(source.folder, topic, session).has_value()) {
        TellTopic("verified", topic, manifest, session);
      } else {
        code = ExitCode::kFailed;
      }
    }
    if (names.empty()) {
      const Result<AccessLists> lists = ReadAccess(source.folder, manifest);
      if (lists.ok()) {
        TellAccess("verified", manifest, session);
      } else {
        session.GiveUp("verify the ACL entries", lists.error(), kBadBackupAdvice);
        code = ExitCode::kFailed;
      }
    }
    if (code == ExitCode::kDone) code = source.Conclude("verify", names, session);
    if (code != ExitCode::kDone || !complete || !manifest.stale) return code;
    return session.Abort(
        ExitCode::kFailed, "verify", "the backup may lack committed records",
        "make a new backup when all partitions have a leader, and keep the older ones");
  }
};

const Verb<Verify> kVerify("verify", R"(Verify the files of a backup.

Examples:
  quorumctl verify backups/monday
  quorumctl verify nightly --complete
  quorumctl verify nightly orders users
  gunzip <monday.tar.gz | quorumctl verify -

Result:
  - The command needs no cluster.
  - The exit code is 1 if the backup was interrupted or is corrupt.
  - A backup that was taken without a leader gets only a warning, unless you give --complete.
  - Given a directory of backup --into, the command verifies the newest backup.

Missing topics:
  - If the backup left out topics, verify and restore handle the others, and exit with 1 unless you
    name the topics. Each of their JSON objects has "lacksTopics":true.
  - Given a directory of backup --into, both commands name those topics, and the older backup to
    restore them from.

Tar files:
  - verify and restore also take an uncompressed tar file of one backup. They ignore directory
    names and other files in it. They stage it as quorumctl backup --help describes.)");

}  // namespace
}  // namespace quorum::client::quorumctl
