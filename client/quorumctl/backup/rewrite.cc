// `quorumctl rewrite`: makes a backup with more partitions, or with compaction, from another one.
//
// The new partition count is a multiple of the old count N. So partition c gets records only from
// its *parent*, c mod N, and they can keep their order and offsets. It also inherits the parent's
// end and epoch, so the fencing tokens of each key keep rising.
//
// An empty manifest.partial marks the output as unfinished. The last step fills and renames it.

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <limits>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/key_hash.h"
#include "base/topics/topic_config.h"
#include "client/partitioner.h"
#include "client/quorumctl/backup/backup_folder.h"
#include "client/quorumctl/backup/backup_stream.h"
#include "client/quorumctl/cli/file.h"
#include "client/quorumctl/cli/verb.h"

namespace quorum::client::quorumctl {
namespace {

constexpr uint32_t kRewritePartitionsMax = 10'000;
// A parent with more children is read several times.
constexpr size_t kOpenChildrenMax = 48;

constexpr char kRewriteHelp[] = R"(Repartition a topic's backup, or enable compaction in it.

Examples:
  quorumctl rewrite jobs --from=before --to=after --partitions=12 --key-delimiter=/
  quorumctl rewrite users --from=before --to=after --compact
  quorumctl rewrite users --from=before --to=after --keys
  quorumctl rewrite tenants --from=before --to=after --keys --by-prefix --partitions=64

How to use it:
  - The command writes a new backup for quorumctl restore, and needs no cluster.
  - Stop the topic's producers before you take the first backup.
  - Records keep their offsets, and the records of each key keep their order.

Where keys go:
  - --partitions moves each key to the partition that the topic's key.partitioner chooses, or
    else murmur2.
  - Every key must already be in the partition of its hash under the old count. With one
    partition, every key passes that check, so a forgotten --key-delimiter goes unnoticed.
  - Records without a key stay in place, but --compact refuses them.
  - --keys also refuses a key that is not in the partition of its hash. With --by-prefix, that
    is the hash of its first component, so any backup of one partition passes.
  - A backup with key.partitioner=prefix keeps that setting.

Failures:
  - The command refuses an application's snapshot.
  - A refusal has exit code 5.
  - After an interruption, run the same command again.)";

KeyPartitioner PartitionerIn(const topics::TopicConfig& config) {
  const auto setting = config.find("key.partitioner");
  return setting == config.end() ? KeyPartitioner::kNone : PartitionerNamed(setting->second);
}

struct Rewrite : Command {
  std::string name;
  BackupSource source;
  std::string folder;
  std::optional<uint32_t> partitions;
  std::optional<std::string> delimiter;
  bool compact = false;
  bool keys = false;
  bool by_prefix = false;

  void Declare(Options& options) override {
    options.Text("NAME", &name, "A topic of the backup").Utf8().Required();
    source.Declare("--from", options);
    options.NonEmpty("--to", &folder, "A new directory").Path().Required();
    options.Number("--partitions", &partitions, 1, std::numeric_limits<int32_t>::max(),
                   "The new partition count; a multiple of the old one");
    options.NonEmpty("--key-delimiter", &delimiter, "Hash each key only up to this text")
        .Needs("--partitions");
    options.Flag("--compact", &compact, "Set cleanup.policy=compact, and remove the retention");
    options.Flag("--keys", &keys, "The same, with the settings of topic create --keys")
        .Excludes("--key-delimiter");
    options.Flag("--by-prefix", &by_prefix, "Also set key.partitioner=prefix").Needs("--keys");
  }

  std::string Check(const Globals&) override {
    compact = compact || keys;
    return partitions.has_value() || compact ? ""
                                             : "rewrite needs --partitions or --compact or --keys";
  }
  bool NeedsCluster() const override { return false; }
  ExitCode Run(Session& session) override;

  const BackupTopic& old() const { return source.manifest.topics.front(); }
  uint32_t old_count() const { return static_cast<uint32_t>(old().partitions.size()); }
  uint32_t count() const { return partitions.value_or(old_count()); }
  // That of the new backup.
  KeyPartitioner partitioner() const {
    if (by_prefix) return KeyPartitioner::kPrefix;
    const KeyPartitioner before = PartitionerIn(old().config);
    return keys && before == KeyPartitioner::kNone ? KeyPartitioner::kMurmur2 : before;
  }
};

template <typename... Pieces>
Error RewriteRefusal(const Pieces&... pieces) {
  return ClientError(google::rpc::INVALID_ARGUMENT, absl::StrCat(pieces...));
}

Result<uint32_t> ChildOf(const Rewrite& command, uint32_t parent, const RecordView& record) {
  if (!record.key.has_value() && command.compact) {
    return RewriteRefusal("the record at offset ", record.offset.value(), " of ", command.name, ":",
                          parent, " has no key, so compaction would drop it");
  }
  const bool hashes = command.keys || command.count() != command.old_count();
  if (!record.key.has_value() || !hashes) return parent;
  absl::string_view key = *record.key;
  if (command.delimiter.has_value()) key = key.substr(0, key.find(*command.delimiter));
  const uint32_t child = PartitionUnder(command.partitioner(), key, command.count());
  if (child % command.old_count() == parent) return child;
  return RewriteRefusal(
      "the key at offset ", record.offset.value(), " of ", command.name, ":", parent,
      " hashes to partition ", child % command.old_count(),
      command.partitioner() != KeyPartitioner::kNone
          ? ""
          : "; if the producers hash only a prefix, name its end with --key-delimiter",
      "; if they use another partitioner, such as CRC-32, export the topic with "
      "tail and append it without --keep-partitions");
}

// Reads the parent once, and completes the files of these children.
std::optional<Error> Split(const Rewrite& command, uint32_t parent,
                           std::map<uint32_t, PartWriter> children, BackupTopic& topic,
                           const Session& session) {
  std::optional<Error> failure;
  const auto route = [&](size_t /*file*/, const ImageEntry& entry) {
    if (entry.application) {
      failure = RewriteRefusal(command.name, ":", parent,
                               " begins with an application's snapshot, whose keys are not known");
    }
    for (size_t i = 0; !failure.has_value() && i < entry.records.size(); ++i) {
      const Result<uint32_t> child = ChildOf(command, parent, entry.records[i]);
      if (!child.ok()) {
        failure = child.error();
      } else if (const auto open = children.find(child.value()); open != children.end()) {
        open->second.Add(entry.records[i]);
      }
    }
  };
  const auto scanned = CheckRecords(command.source.folder, command.old(), parent, session, route);
  // Corruption comes first, because it may be the cause of a refusal.
  if (!scanned.ok()) return scanned.error();
  if (failure.has_value()) return failure;
  const BackupPartition& old = command.old().partitions[parent];
  for (auto& [child, writer] : children) {
    const Result<BackupPart> part = writer.Finish();
    if (!part.ok()) return part.error();
    const auto& [bytes, records, digest] = part.value();
    topic.partitions[child] = {old.end, old.epoch, {bytes, records}, digest};
  }
  return std::nullopt;
}

Result<BackupTopic> WriteRewritten(const Rewrite& command, const Session& session) {
  const auto marker =
      File::Open(command.folder + "/" + kPartialManifestName, File::Mode::kWritePrivate);
  if (auto error = marker.ok() ? SyncFolder(command.folder) : marker.error()) return *error;
  BackupTopic topic = command.old();
  topic.partitions.resize(command.count());
  if (command.compact) {
    topic.config["cleanup.policy"] = "compact";
    topic.config.erase("retention.ms");
    topic.config.erase("retention.bytes");
  }
  if (command.keys) {
    for (const auto& [setting, value] : topics::KeyTopicConfig()) topic.config[setting] = value;
    if (command.partitioner() == KeyPartitioner::kPrefix)
      topic.config["key.partitioner"] = "prefix";
  }
  const uint32_t step = command.old_count();
  for (uint32_t parent = 0; parent < step; ++parent) {
    for (uint32_t child = parent; child < command.count();) {
      std::map<uint32_t, PartWriter> children;
      for (; child < command.count() && children.size() < kOpenChildrenMax; child += step) {
        children.try_emplace(child, RecordsPath(command.folder, topic, child));
      }
      if (auto error = Split(command, parent, std::move(children), topic, session)) return *error;
    }
  }
  // Without a cluster id, `backup --base` never mistakes these files for the logs of the topic.
  BackupManifest manifest{"", {topic}};
  manifest.stale = command.source.manifest.stale;
  if (auto error = WriteManifest(command.folder, manifest)) return *error;
  return topic;
}

// Removes the files of an unfinished rewrite. Fails if the folder holds anything else.
std::optional<Error> ClearUnfinished(const std::string& folder) {
  const Result<std::set<std::string>> names = ListFolder(folder);
  if (!names.ok()) return names.error();
  if (names.value().empty()) return std::nullopt;
  const bool finished = names.value().count(kManifestName) > 0;
  if (!finished && names.value().count(kPartialManifestName) > 0) return RemoveBackupFiles(folder);
  return ClientError(google::rpc::ALREADY_EXISTS,
                     folder + (finished ? " already holds a backup" : " holds other files"));
}

ExitCode Rewrite::Run(Session& session) {
  WarnOfRemoteLook(folder, "copy the result afterwards", session);
  if (const auto code = source.Open("rewrite", {name}, session); code != ExitCode::kDone)
    return code;
  const std::string what = "rewrite " + name;
  const auto refuse = [&](const std::string& why) {
    return session.Abort(ExitCode::kRefused, what, why, "see quorumctl rewrite --help");
  };
  if (count() % old_count() != 0 || count() > kRewritePartitionsMax) {
    return refuse(absl::StrCat("--partitions must be a multiple of the current count, ",
                               old_count(), ", and at most ", kRewritePartitionsMax));
  }
  if (delimiter.has_value() && partitioner() != KeyPartitioner::kNone) {
    return refuse("the topic's key.partitioner places its keys, so leave out --key-delimiter");
  }
  std::error_code failure;
  const bool existed = std::filesystem::exists(folder, failure);
  const Result<File> locked = LockFolder(folder);
  if (const auto error = locked.ok() ? ClearUnfinished(folder) : locked.error()) {
    return session.GiveUp(what, *error, "name a new directory with --to");
  }
  const Result<BackupTopic> topic = WriteRewritten(*this, session);
  if (topic.ok()) {
    TellTopic("rewritten", topic.value(), BackupManifest(), session);
    return ExitCode::kDone;
  }
  if (const auto error = RemoveBackupFiles(folder)) session.Warn(error->message);
  if (!existed) std::filesystem::remove(folder, failure);
  if (topic.error().code == google::rpc::INVALID_ARGUMENT) return refuse(topic.error().message);
  return session.GiveUp(what, topic.error(), kRerunAdvice);
}

const Verb<Rewrite> kRewrite("rewrite", kRewriteHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
