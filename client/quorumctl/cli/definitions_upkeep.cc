// The verbs that look after stored data: settings, trims, snapshots, backups, upgrades and refills.

#include <cstdint>
#include <limits>
#include <string>
#include <vector>

#include "client/quorumctl/cli/arguments.h"
#include "client/quorumctl/cli/definitions.h"
#include "client/quorumctl/cli/help.h"
#include "client/quorumctl/cli/topic_settings.h"

namespace quorum::client::quorumctl {

namespace {

constexpr int32_t kInt32Max = std::numeric_limits<int32_t>::max();

CLI::Validator NotEmpty() { return Checks(Given<std::string>, "a name"); }
CLI::Validator IsTopicId() { return InRange(uint64_t{1}, std::numeric_limits<uint64_t>::max()); }

MadeCommand MakeUpload(const Words& words, const CLI::App& verb) {
  if (words.producer.size() > 255) return "--producer: a name has 1 to 255 bytes";
  if (words.producer.empty() && verb.count("--producer-id") == 0) {
    return "an upload needs --producer, or --producer-id and --producer-epoch";
  }
  return SnapshotUpload{*PartitionName::Parse(words.target),
                        words.path,
                        Offset(words.before),
                        words.producer,
                        words.producer_id,
                        words.producer_epoch,
                        Given(words.topic_id)};
}

MadeCommand MakeBackup(const Words& words, const CLI::App&) {
  if (words.all && !words.values.empty()) return "name the topics, or give --all, but not both";
  if (!words.all && words.values.empty()) return "name the topics, or give --all";
  if (words.path.empty() && words.into.empty()) return "backup needs --to or --into";
  if (!words.into.empty()) {
    if (!words.all) return "--into is for backups of all topics; give --all, or use --to";
    return BackupInto{words.into, Given(words.keep)};
  }
  for (const std::string& topic : words.values) {
    if (topic.rfind("__", 0) == 0) return "a topic of the system cannot be restored; leave it out";
    if (topic.find(':') != std::string::npos)
      return "a backup holds whole topics; name no partition";
  }
  return Backup{{words.values.begin(), words.values.end()}, words.path, Given(words.base)};
}

MadeCommand MakeRestore(const Words& words, const CLI::App&) {
  if (words.all && !words.values.empty()) return "name the topics, or give --all, but not both";
  if ((!words.name.empty() || words.topic_id != 0) && words.values.size() != 1) {
    return "--as and --replace-id are for one topic; name it";
  }
  return Restore{{words.values.begin(), words.values.end()},
                 words.path,
                 Given(words.name),
                 Given(words.replicas),
                 words.replace,
                 Given(words.topic_id)};
}

MadeCommand MakeRecoverPlan(const Words& words, const CLI::App&) {
  RecoverPlan command{words.values, {}, words.path};
  for (const std::string& list : words.directories) {
    const std::vector<DirectoryId> lost = *ParseDirectories(list);
    command.lost.insert(command.lost.end(), lost.begin(), lost.end());
  }
  return command;
}

MadeCommand MakeUpgrade(const Words& words, const CLI::App&) {
  ClusterUpgrade command;
  for (const std::string& list : words.nodes) {
    const std::vector<NodeId> lost = *ParseNodes(list);
    command.without.insert(command.without.end(), lost.begin(), lost.end());
  }
  return command;
}

}  // namespace

CLI::Option* Definitions::AddConfig(CLI::App* verb) {
  return verb->add_option("--config", words_.config, "A setting NAME=VALUE; may be repeated")
      ->allow_extra_args(false)
      ->check(Checks(ParseSetting, "NAME=VALUE, such as cleanup.policy=compact"));
}

CLI::Option* Definitions::AddTopicId(CLI::App* verb) {
  return verb->add_option("--id", words_.topic_id, "Fail unless the topic has this topic id")
      ->check(IsTopicId());
}

CLI::Option* Definitions::AddPath(CLI::App* verb, const std::string& name,
                                  const std::string& help) {
  return verb->add_option(name, words_.path, help)->required()->check(NotEmpty());
}

void Definitions::DefineCleanup(CLI::App* topic) {
  CLI::App* alter = AddVerb(topic, "alter", kTopicAlterHelp,
                            [](const Words& words, const CLI::App&) -> MadeCommand {
                              return TopicAlter{words.target, SettingsFrom(words.config)};
                            });
  AddName(alter, "The topic's name");
  AddConfig(alter)->required();

  CLI::App* trim = AddVerb(topic, "trim", kTopicTrimHelp,
                           [](const Words& words, const CLI::App&) -> MadeCommand {
                             return TopicTrim{*PartitionName::Parse(words.target),
                                              Offset(words.before), Given(words.topic_id)};
                           });
  AddPartition(trim);
  trim->add_option("--before", words_.before, "Delete the records below this offset")
      ->required()
      ->check(InRange(int64_t{0}, kOffsetLimit.value() - 1));
  AddTopicId(trim);
}

void Definitions::DefineUpkeep(CLI::App* cluster) {
  CLI::App* upgrade = AddVerb(cluster, "upgrade", kClusterUpgradeHelp, MakeUpgrade);
  upgrade->add_option("--without", words_.nodes, "Ignore these lost nodes: 4,5; may be repeated")
      ->allow_extra_args(false)
      ->check(Checks(ParseNodes, "a list of different node ids, such as 4,5"));

  CLI::App* replica = AddVerb(&app_, "replica", kReplicaHelp, nullptr);
  CLI::App* refill =
      AddVerb(replica, "refill", kReplicaRefillHelp,
              [](const Words& words, const CLI::App&) -> MadeCommand {
                return ReplicaRefill{*PartitionName::Parse(words.target), NodeId(words.node)};
              });
  AddPartition(refill);
  refill->add_option("--node", words_.node, "The node whose replica gives up its log")
      ->required()
      ->check(InRange(1, kInt32Max));
}

void Definitions::DefineSnapshots() {
  CLI::App* snapshot = AddVerb(&app_, "snapshot", kSnapshotHelp, nullptr);
  CLI::App* upload = AddVerb(snapshot, "upload", kSnapshotUploadHelp, MakeUpload);
  AddPartition(upload);
  AddPath(upload, "--from", "The file with the state");
  upload
      ->add_option("--before", words_.before, "The state stands for the records below this offset")
      ->required()
      ->check(InRange(int64_t{1}, kOffsetLimit.value() - 1));
  upload->add_option("--producer", words_.producer,
                     "Upload under this name; earlier producers of the name are refused");
  CLI::Option* id =
      upload->add_option("--producer-id", words_.producer_id, "Upload for this running producer")
          ->check(InRange(int64_t{0}, std::numeric_limits<int64_t>::max()))
          ->excludes("--producer");
  id->needs(upload->add_option("--producer-epoch", words_.producer_epoch, "Its epoch")
                ->check(InRange(0, kInt32Max))
                ->needs(id));
  AddTopicId(upload);

  CLI::App* download =
      AddVerb(snapshot, "download", kSnapshotDownloadHelp,
              [](const Words& words, const CLI::App&) -> MadeCommand {
                return SnapshotDownload{*PartitionName::Parse(words.target), words.path};
              });
  AddPartition(download);
  AddPath(download, "--to", "The file to write");
}

void Definitions::DefineBackups() {
  CLI::App* backup = AddVerb(&app_, "backup", kBackupHelp, MakeBackup);
  backup->add_option("TOPIC", words_.values, "The topics");
  backup->add_flag("--all", words_.all, "All topics of the cluster");
  AddPath(backup, "--to", "A new folder, or that of an interrupted backup")->required(false);
  backup->add_option("--base", words_.base, "An earlier backup; read only the newer records")
      ->check(NotEmpty());
  backup->add_option("--into", words_.into, "A folder of dated backups, which gets one more")
      ->check(NotEmpty())
      ->excludes("--to")
      ->excludes("--base");
  backup->add_option("--keep", words_.keep, "Remove the oldest backups until so many are left")
      ->check(InRange(1, 1'000'000))
      ->needs("--into");

  CLI::App* verify = AddVerb(
      &app_, "verify", kVerifyHelp,
      [](const Words& words, const CLI::App&) -> MadeCommand { return Verify{words.path}; });
  AddPath(verify, "FOLDER", "The folder of the backup");

  CLI::App* restore = AddVerb(&app_, "restore", kRestoreHelp, MakeRestore);
  restore->add_option("NAME", words_.values, "Topics of the backup; default: all");
  restore->add_flag("--all", words_.all, "All topics of the backup");
  AddPath(restore, "--from", "The folder of the backup");
  restore->add_option("--as", words_.name, "Another name for the new topic")->check(NotEmpty());
  restore
      ->add_option("--replicas", words_.replicas, "Replicas of each partition; default: as before")
      ->check(InRange(1, 1000));
  restore->add_flag("--replace", words_.replace,
                    "Delete a topic of the same name, unless this backup has made it");
  restore
      ->add_option("--replace-id", words_.topic_id,
                   "Delete the topic of the same name if it has this topic id")
      ->check(IsTopicId())
      ->excludes("--replace");
}

void Definitions::DefineRecovery() {
  CLI::App* recover = AddVerb(&app_, "recover", kRecoverHelp, nullptr);
  CLI::App* plan = AddVerb(recover, "plan", kRecoverPlanHelp, MakeRecoverPlan);
  plan->add_option("INSPECTION", words_.values, "One file for each surviving directory")
      ->required();
  plan->add_option("--lost", words_.directories,
                   "Directories that are gone permanently: ID,ID; may be repeated")
      ->allow_extra_args(false)
      ->check(Checks(ParseDirectories, "a list of directory ids"));
  AddPath(plan, "--to", "The file to write the plan to");
}

}  // namespace quorum::client::quorumctl
