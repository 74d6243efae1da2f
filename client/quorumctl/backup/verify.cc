// `quorumctl verify`.

#include "client/quorumctl/backup/backup_folder.h"
#include "client/quorumctl/backup/backup_stream.h"
#include "client/quorumctl/cli/verb.h"

namespace quorum::client::quorumctl {
namespace {

struct Verify : Command {
  BackupSource source;
  bool complete = false;

  void Declare(Options& options) override {
    source.Declare("FOLDER", options);
    options.Flag("--complete", &complete, "Also fail if it lacks topics, or may lack records");
  }
  bool NeedsCluster() const override { return false; }

  ExitCode Run(Session& session) override {
    ExitCode code = source.Open("verify", {}, session);
    if (code != ExitCode::kDone) return code;
    const BackupManifest& manifest = source.manifest;
    for (const BackupTopic& topic : manifest.topics) {
      if (CheckTopic(source.folder, topic, session).has_value()) {
        TellTopic("verified", topic, manifest, session);
      } else {
        code = ExitCode::kFailed;
      }
    }
    if (!complete || (!manifest.lacks_topics && !manifest.stale)) return code;
    return session.Abort(
        ExitCode::kFailed, "verify",
        manifest.lacks_topics ? "the backup lacks topics" : "the backup may lack committed records",
        "make a new backup when all partitions have a leader, and keep the older ones");
  }
};

const Verb<Verify> kVerify("verify", R"(Verify the files of a backup.

Examples:
  quorumctl verify backups/monday
  quorumctl verify nightly --complete
  gunzip <monday.tar.gz | quorumctl verify -

Result:
  - The command needs no cluster.
  - The exit code is 1 if the backup was interrupted or is corrupt.
  - A backup that left out topics, or that was taken without a leader, gets only a warning
    unless you give --complete.
  - Given a directory of backup --into, the command verifies the newest backup.

Missing topics:
  - If topics were left out, each JSON object of verify and restore has "lacksTopics":true.
  - Given a directory of backup --into, both commands name those topics, and the older backup to
    restore them from.

Tar files:
  - verify and restore also take an uncompressed tar file of one backup. They ignore directory
    names and other files in it. They stage it as quorumctl backup --help describes.)");

}  // namespace
}  // namespace quorum::client::quorumctl
