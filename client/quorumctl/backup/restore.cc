// `quorumctl verify` and `quorumctl restore`.
//
// A restore keeps no state of its own, because the folder may be read-only, and the next attempt
// may run on another machine. It recognises its earlier work in the cluster: the topic has the
// backup's ends and epochs as its origins, and no partition has a restored image with another
// digest.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/quorumctl/backup/backup_folder.h"
#include "client/quorumctl/backup/backup_series.h"
#include "client/quorumctl/backup/manifest.h"
#include "client/quorumctl/cli/verb.h"
#include "client/upload.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kBadBackupAdvice[] =
    "check the name of the directory, finish the backup if it was interrupted, or use another copy";

constexpr char kRestoreHelp[] = R"(Create topics from a backup.

Examples:
  quorumctl restore --all --from=backups/monday
  quorumctl restore orders --from=backups/monday --as=orders-monday
  quorumctl restore orders --from=backups/monday --replace

The files are verified first. Records keep their offsets, but each topic gets a new id, which fences
the consumers and producers of the old topic. After an interruption, the same command resumes. After
a success it changes nothing; use --replace-id to roll back to the same backup again. Given a
directory of backup --into, the command uses the newest backup.)";

struct Restore : Command {
  // Empty: all topics of the backup.
  std::vector<std::string> names;
  bool all = false;
  std::string folder;
  // Empty: as in the backup.
  std::optional<std::string> name;
  std::optional<uint32_t> replicas;
  bool replace = false;
  std::optional<uint64_t> replace_id;

  void Declare(Options& options) override {
    options.Text("NAME", &names, "Topics of the backup; default: all").Utf8();
    options.Flag("--all", &all, "All topics of the backup");
    options.NonEmpty("--from", &folder, "The directory of the backup").Required();
    options.NonEmpty("--as", &name, "Restore the topic under this name").Utf8();
    options.Number("--replicas", &replicas, 1, 1000, "The replication factor; default: as before");
    options.Flag("--replace", &replace,
                 "Delete a topic of the same name, unless it was restored from this backup");
    options
        .TopicId("--replace-id", &replace_id, "Delete the topic of the same name if it has this id")
        .Excludes("--replace");
  }

  std::string Check(const Globals&) override {
    if (all && !names.empty()) return "name the topics, or give --all, but not both";
    if (names.size() == 1 || (!name.has_value() && !replace_id.has_value())) return "";
    return "--as and --replace-id are for one topic; name it";
  }

  Need Needs() const override {
    return {v1::ACCESS_ROLE_MANAGE, name.value_or(names.empty()       ? "*"
                                                  : names.size() == 1 ? names[0]
                                                                      : "")};
  }
  ExitCode Run(Session& session) override;
};

// The topic that receives a backup.
struct Destination {
  uint64_t topic_id = 0;
  // The partitions whose records have not arrived.
  std::vector<uint32_t> waiting = {};
};

// A topic of the backup whose files are intact.
struct CheckedTopic {
  const BackupTopic& backup;
  // Of all files of each partition together, which is the digest of its restored image.
  std::vector<Digest> digests = {};
};

// Explains each partition that is corrupt, and returns nothing if there is one.
std::optional<CheckedTopic> CheckTopic(const std::string& folder, const BackupTopic& topic,
                                       const Session& session) {
  CheckedTopic checked{topic};
  for (size_t index = 0; index < topic.partitions.size(); ++index) {
    const Result<Digest> digest = CheckRecords(folder, topic, index, session);
    if (digest.ok()) {
      checked.digests.push_back(digest.value());
      continue;
    }
    session.GiveUp(absl::StrCat("verify ", topic.name, ":", index), digest.error(),
                   kBadBackupAdvice);
    // All later partitions of an interrupted backup are incomplete too.
    if (!topic.partitions[index].digest.has_value()) break;
  }
  if (checked.digests.size() < topic.partitions.size()) return std::nullopt;
  return checked;
}

bool HasOrigins(const Topic& topic, const BackupTopic& backup) {
  return std::equal(topic.origins().begin(), topic.origins().end(), backup.partitions.begin(),
                    backup.partitions.end(),
                    [](const v1::PartitionOrigin& origin, const BackupPartition& partition) {
                      return Offset(origin.offset()) == partition.end &&
                             Epoch(origin.epoch()) == partition.epoch;
                    });
}

// Empty if `topic` was not made from this backup.
Result<std::optional<Destination>> Recognise(const Topic& topic, const CheckedTopic& checked,
                                             const Session& session) {
  const BackupTopic& backup = checked.backup;
  const std::optional<Destination> other;
  if (!HasOrigins(topic, backup)) return other;
  // Unlike DescribeQuorum, this call waits for the leaders.
  const Result<TopicOffsets> led = session.admin.ListOffsets(topic.name(), {}, session.Call());
  if (!led.ok()) return led.error();
  const auto quorums =
      session.admin.DescribeTopicQuorums(topic.name(), {}, View::kLeader, session.Call());
  if (!quorums.ok()) return quorums.error();
  if (quorums.value().topic_id() != topic.topic_id() ||
      quorums.value().partitions_size() != topic.origins_size()) {
    return ClientError(google::rpc::ABORTED, "somebody else has replaced the topic meanwhile");
  }
  Destination destination{topic.topic_id()};
  for (uint32_t index = 0; index < backup.partitions.size(); ++index) {
    const PartitionQuorum& quorum = quorums.value().partitions(static_cast<int>(index));
    if (auto error = EntryErrorOf(quorum)) return *error;
    if (quorum.restoring()) {
      destination.waiting.push_back(index);
    } else if (quorum.image().kind() == v1::IMAGE_KIND_RESTORED &&
               quorum.image().digest() != checked.digests[index].bytes()) {
      return other;
    }
  }
  return std::optional<Destination>(destination);
}

// Finds the topic of an earlier attempt, or creates one.
Result<Destination> Prepare(const Restore& command, const CheckedTopic& checked,
                            const Session& session) {
  const BackupTopic& backup = checked.backup;
  TopicSpec spec{command.name.value_or(backup.name),
                 static_cast<uint32_t>(backup.partitions.size()),
                 command.replicas.value_or(backup.replicas), backup.config};
  const Result<Topic> existing = session.admin.DescribeTopic(spec.name, session.Call());
  if (!existing.ok()) {
    if (existing.error().code != google::rpc::NOT_FOUND) return existing.error();
  } else if (existing.value().topic_id() == command.replace_id) {
    spec.replace_topic_id = command.replace_id;
  } else {
    const auto earlier = Recognise(existing.value(), checked, session);
    if (!earlier.ok()) return earlier.error();
    if (earlier.value().has_value()) return *earlier.value();
    if (command.replace) spec.replace_topic_id = existing.value().topic_id();
  }
  Destination destination;
  for (uint32_t index = 0; index < backup.partitions.size(); ++index) {
    v1::PartitionOrigin& origin = spec.origins.emplace_back();
    origin.set_partition(index);
    origin.set_offset(backup.partitions[index].end.value());
    origin.set_epoch(backup.partitions[index].epoch.value());
    destination.waiting.push_back(index);
  }
  const Result<Topic> created = session.admin.CreateTopic(spec, session.Call());
  if (!created.ok()) return created.error();
  destination.topic_id = created.value().topic_id();
  return destination;
}

std::optional<Error> Fill(const Restore& command, const CheckedTopic& checked,
                          const Destination& destination, const Session& session) {
  const BackupTopic& backup = checked.backup;
  const auto source_of = [&](uint32_t index) {
    return JoinFiles(FilesOf(command.folder, backup, index));
  };
  uint64_t total = 0;
  uint64_t done = 0;
  for (const uint32_t index : destination.waiting) total += source_of(index).size;
  for (const uint32_t index : destination.waiting) {
    UploadSpec spec{{command.name.value_or(backup.name), index},
                    backup.partitions[index].end,
                    source_of(index)};
    spec.source.digest = checked.digests[index];
    spec.producer.topic_id = destination.topic_id;
    spec.restore = true;
    spec.on_progress = [&](uint64_t position) {
      session.ShowProgress(absl::StrCat("restore ", spec.partition.ToString()), done + position,
                           total);
    };
    spec.on_progress(0);
    const Result<Digest> uploaded = UploadSnapshot(session.client, spec, session.Call());
    if (!uploaded.ok()) return uploaded.error();
    done += spec.source.size;
  }
  return std::nullopt;
}

ExitCode RestoreTopic(const Restore& command, const CheckedTopic& checked, const Session& session) {
  BackupTopic restored = checked.backup;
  restored.name = command.name.value_or(restored.name);
  const std::string what = absl::StrCat("restore ", restored.name);
  const Result<Destination> destination = Prepare(command, checked, session);
  if (!destination.ok()) {
    const Error& error = destination.error();
    if (error.reason != v1::ERROR_REASON_TOPIC_ALREADY_EXISTS) {
      return session.Fail(CallKind::kChange, what, error, "quorumctl status");
    }
    session.Explain(absl::StrCat(what, ": refused, the topic was not changed"), WhyLine(error),
                    "choose another name with --as, or delete the existing topic with --replace");
    return ExitCode::kRefused;
  }
  if (const auto error = Fill(command, checked, destination.value(), session)) {
    session.Explain(absl::StrCat(what, ": the topic exists, but may lack records"), *error,
                    "remove the cause; the same command then resumes the restore");
    return ExitCode::kUnknown;
  }
  restored.id = destination.value().topic_id;
  const bool kept = destination.value().waiting.empty();
  TellTopic(kept ? "kept" : "restored", restored, session);
  if (kept) {
    session.streams.err << restored.name
                        << " was restored before, so nothing was changed. To discard its newer "
                           "records, use --replace-id="
                        << restored.id << ".\n";
  }
  return ExitCode::kDone;
}

struct Verify : Command {
  std::string folder;

  void Declare(Options& options) override {
    options.NonEmpty("FOLDER", &folder, "The directory of the backup").Required();
  }
  bool NeedsCluster() const override { return false; }

  ExitCode Run(Session& session) override {
    folder = ChooseBackup(folder, session);
    const Result<Manifest> manifest = ReadManifest(folder);
    if (!manifest.ok()) return session.GiveUp("verify", manifest.error(), kBadBackupAdvice);
    ExitCode code = ExitCode::kDone;
    for (const BackupTopic& topic : manifest.value().topics) {
      if (CheckTopic(folder, topic, session).has_value()) {
        TellTopic("verified", topic, session);
      } else {
        code = ExitCode::kFailed;
      }
    }
    return code;
  }
};

const Verb<Verify> kVerify("verify", R"(Verify the files of a backup.

Examples:
  quorumctl verify backups/monday

The command needs no cluster. The exit code is 1 if the backup is incomplete or corrupt. Given a
directory of backup --into, it verifies the newest backup.)");

ExitCode Restore::Run(Session& session) {
  folder = ChooseBackup(folder, session);
  const Result<Manifest> manifest = ReadManifest(folder);
  if (!manifest.ok()) return session.GiveUp("restore", manifest.error(), kBadBackupAdvice);
  std::vector<const BackupTopic*> topics;
  std::set<std::string> missing(names.begin(), names.end());
  for (const BackupTopic& topic : manifest.value().topics) {
    if (names.empty() || missing.erase(topic.name) > 0) topics.push_back(&topic);
  }
  if (!missing.empty()) {
    session.Explain("restore: not found, nothing was changed",
                    absl::StrCat("the backup has no topic ", *missing.begin()),
                    absl::StrCat("see its topics: quorumctl verify ", folder));
    return ExitCode::kNotFound;
  }
  // All files are checked first, so that a damaged backup never replaces a topic.
  std::vector<CheckedTopic> checked;
  for (const BackupTopic* topic : topics) {
    std::optional<CheckedTopic> intact = CheckTopic(folder, *topic, session);
    if (!intact.has_value()) return ExitCode::kFailed;
    checked.push_back(*std::move(intact));
  }
  for (const CheckedTopic& topic : checked) {
    const ExitCode code = RestoreTopic(*this, topic, session);
    if (code != ExitCode::kDone) return code;
  }
  return ExitCode::kDone;
}

const Verb<Restore> kRestore("restore", kRestoreHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
