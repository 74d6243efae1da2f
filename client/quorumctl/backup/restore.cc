// `quorumctl restore`.
//
// A restore keeps no state of its own, because the folder may be read-only, and the next attempt
// may run on another machine. It recognises its earlier work in the cluster: the topic has the
// backup's ends and epochs as its origins, and the backup's digest. A topic that was restored below
// format level 4 has no digest, so those of its restored images decide while they last.

#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/backup/manifest.h"
#include "base/mutex.h"
#include "client/quorumctl/backup/backup_access.h"
#include "client/quorumctl/backup/backup_folder.h"
#include "client/quorumctl/backup/backup_stream.h"
#include "client/quorumctl/cli/disk_space.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/cli/waiting.h"
#include "client/upload.h"

namespace quorum::client::quorumctl {
namespace {

// The old topic may hold elections after its backup, and between our look at its epochs and its
// deletion.
constexpr int64_t kEpochMargin = 1000;
constexpr int64_t kAfterEpochMax = kEpochLimit.value() / 2;
// The check for disk space leaves smaller topics out, because each takes two lookups.
constexpr double kCheckedTopicBytesMin = 64 << 10;

constexpr char kRestoreHelp[] = R"(Create topics from a backup.

Examples:
  quorumctl restore --all --from=backups/monday --grants
  quorumctl restore orders --from=backups/monday --as=orders-monday
  quorumctl restore orders --from=backups/monday --replace
  aws s3 cp s3://bucket/monday.tar - | quorumctl restore --all --from=-

What is restored:
  - The files are verified first.
  - Records keep their offsets, but each topic gets a new id, which fences the consumers and
    producers of the old topic.
  - Given a directory of backup --into, the command uses the newest backup.
  - If the backup lacks topics, the others are restored, and the exit code is 1 unless you name
    them. quorumctl verify --help describes such backups, and tar files.

ACL entries:
  - --grants needs the role admin. After the topics, it adds the ACL entries and quotas that the
    cluster lacks, and prints each one. It deletes nothing, and adds no entry of the role admin.
  - It also adds the entries that were revoked after the backup. Tokens must be created again.
  - Without --grants no entry changes, and a restore of all topics names the missing ones.

Failures and repeats:
  - The command stops at the first topic that fails, and keeps the earlier ones.
  - After an interruption, the same command resumes.
  - Repeating a finished restore changes no topic. It fails if the epochs miss --after-epoch.
  - You need --replace-id to roll back to the same backup again, or if the restored topic has
    lost a partition.

Replicas:
  - The replication factor is that of the topic's largest assignment, unless you give
    --replicas.
  - Nodes that are down get replicas too, if that is necessary and a majority of the replicas is
    on live nodes.

Disk space:
  - A backup that cannot fit on the disks is refused before anything changes.
  - The check for disk space counts replaced topics and garbage as free. A partition without a
    leader frees nothing, because its size is unknown.
  - An upload waits up to two minutes, or for --timeout, for the nodes to free that space.

Protection:
  - A topic with deletion.protection=true is never replaced.
  - The command checks the protection of all topics before its first change.
  - A restored topic has the protection of its backup.

Fencing tokens:
  - Fencing tokens rise above those of a replaced topic.
  - The command warns if it cannot ask all the old leaders.
  - If the old topic is deleted, unavailable or in another cluster, give its highest epoch with
    --after-epoch.
  - --after-epoch applies only when the topic is created.

Consumers:
  - With -o json, endOffsets has the end of the restored records of each partition.
  - A consumer that was ahead of the backup gets RECORDS_LOST until you set its position to that
    end.
  - To start among the restored records, give the restored topic's id: tail --from=OFFSET --id=ID.
    A compacted topic does not allow such a start.)";

struct Restore : Command {
  // Empty: all topics of the backup.
  std::vector<std::string> names;
  bool all = false;
  BackupSource source;
  // Empty: as in the backup.
  std::optional<std::string> name;
  std::optional<uint32_t> replicas;
  bool replace = false;
  std::optional<uint64_t> replace_id;
  Epoch after_epoch;
  bool force = false;
  bool grants = false;

  void Declare(Options& options) override {
    options.Text("NAME", &names, "Topics of the backup; default: all").Utf8();
    options.Flag("--all", &all, "All topics of the backup");
    source.Declare("--from", options);
    options.NonEmpty("--as", &name, "Restore the topic under this name").Utf8();
    options.Number("--replicas", &replicas, 1, 1000, "The replication factor; default: as before");
    options.Flag("--replace", &replace,
                 "Delete a topic of the same name, unless it was restored from this backup");
    options
        .TopicId("--replace-id", &replace_id, "Delete the topic of the same name if it has this id")
        .Excludes("--replace");
    options.Number("--after-epoch", &after_epoch, 1, kAfterEpochMax,
                   "Give all new fencing tokens a higher epoch than this");
    options.Flag("--force", &force, "Skip the check for disk space");
    options.Flag("--grants", &grants, "Also add the backup's ACL entries and quotas");
  }

  std::string Check(const Globals&) override {
    if (all && !names.empty()) return "name the topics, or give --all, but not both";
    if (grants && !names.empty()) return "--grants is for a restore of all topics; name none";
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
  // The lowest epoch of its partitions, if an earlier restore has made the topic.
  Epoch lowest_epoch = kEpochLimit;
};

// A topic of the backup whose files are intact.
struct CheckedTopic {
  const BackupTopic& backup;
  // Of all files of each partition together, which is the digest of its restored image.
  std::vector<Digest> digests = {};

  std::string digest() const {
    Sha256 hash;
    for (const Digest& partition : digests) hash.Add(partition.bytes());
    return std::string(hash.Finish().bytes());
  }
};

bool HasOrigins(const Topic& topic, const BackupTopic& backup) {
  return std::equal(topic.origins().begin(), topic.origins().end(), backup.partitions.begin(),
                    backup.partitions.end(),
                    [](const v1::PartitionOrigin& origin, const BackupPartition& partition) {
                      return Offset(origin.offset()) == partition.end &&
                             Epoch(origin.epoch()) == partition.epoch;
                    });
}

template <typename Config>
std::string SettingIn(const Config& config, const std::string& name) {
  const auto setting = config.find(name);
  return setting == config.end() ? "" : setting->second;
}

template <typename Config>
bool IsCompacted(const Config& config) {
  return SettingIn(config, "cleanup.policy") == "compact";
}

// False if the description alone shows that `topic` was not made from this backup.
bool MayStemFrom(const Topic& topic, const CheckedTopic& checked) {
  // `rewrite` may change nothing but the policy or the partitioner.
  return HasOrigins(topic, checked.backup) &&
         IsCompacted(topic.config()) == IsCompacted(checked.backup.config) &&
         SettingIn(topic.config(), "key.partitioner") ==
             SettingIn(checked.backup.config, "key.partitioner") &&
         (topic.backup_digest().empty() || topic.backup_digest() == checked.digest());
}

// Empty if `topic` was not made from this backup.
Result<std::optional<Destination>> Recognise(const Topic& topic, const CheckedTopic& checked,
                                             const Session& session) {
  const BackupTopic& backup = checked.backup;
  const std::optional<Destination> other;
  if (!MayStemFrom(topic, checked)) return other;
  // Unlike DescribeQuorum, this call waits for the leaders.
  const Result<TopicOffsets> led = session.admin.ListOffsets(topic.name(), {}, session.Call());
  if (!led.ok()) return led.error();
  const auto quorums =
      session.admin.DescribeTopicQuorums(topic.name(), {}, View::kLeader, session.Call());
  if (!quorums.ok()) return quorums.error();
  if (quorums.value().topic_id() != topic.topic_id() ||
      quorums.value().partitions_size() < topic.origins_size()) {
    return ClientError(google::rpc::ABORTED, "somebody else has replaced the topic meanwhile");
  }
  Destination destination{topic.topic_id()};
  bool certain = true;
  for (uint32_t index = 0; index < backup.partitions.size(); ++index) {
    const PartitionQuorum& quorum = quorums.value().partitions(static_cast<int>(index));
    if (auto error = EntryErrorOf(quorum)) return *error;
    destination.lowest_epoch = std::min(destination.lowest_epoch, Epoch(quorum.leader_epoch()));
    if (quorum.restoring()) {
      destination.waiting.push_back(index);
    } else if (quorum.image().kind() != v1::IMAGE_KIND_RESTORED) {
      certain = !topic.backup_digest().empty();
    } else if (quorum.image().digest() != checked.digests[index].bytes()) {
      return other;
    }
  }
  if (!certain) {
    session.Warn(
        absl::StrCat(topic.name(),
                     " may stem from another backup with the same offsets, because it was restored "
                     "below format level 4; to replace it anyway, use --replace-id=",
                     topic.topic_id()));
  }
  return std::optional<Destination>(destination);
}

// The client does not retry a timeout that the node reports for one partition.
Result<std::optional<Destination>> RecognisePatiently(const Topic& topic,
                                                      const CheckedTopic& checked,
                                                      const Session& session) {
  Waiting waiting(session, session.timeout);
  for (;;) {
    auto earlier = Recognise(topic, checked, session);
    const bool timed_out =
        !earlier.ok() && earlier.error().reason == v1::ERROR_REASON_REQUEST_TIMED_OUT;
    if (!timed_out || !waiting.Pause()) return earlier;
  }
}

// An epoch above those of all partitions of `topic`, because a rewrite moves keys between them.
Epoch EpochAbove(const Topic& topic, const Restore& command, const Session& session) {
  int64_t highest = 0;
  bool certain = false;
  for (const View view : {View::kAnyNode, View::kLeader}) {
    const auto quorums = session.admin.DescribeTopicQuorums(topic.name(), {}, view, session.Call());
    certain = quorums.ok();
    if (!certain) continue;
    for (const PartitionQuorum& quorum : quorums.value().partitions()) {
      highest = std::max(highest, std::min(quorum.leader_epoch(), kAfterEpochMax - kEpochMargin));
      certain &= !quorum.has_error();
    }
  }
  if (!certain && command.after_epoch == Epoch(0)) {
    session.Warn(
        absl::StrCat("the fencing tokens of ", topic.name(),
                     " may fall, because not all of its leaders answer; assuming --after-epoch=",
                     highest + kEpochMargin));
  }
  return std::max(command.after_epoch, Epoch(highest + kEpochMargin));
}

// An epoch above those that the old topic has reached after its backup. A reader that has seen such
// an epoch is ahead of the restored log, and nodes can tell that only if the new log skips it.
Epoch EpochAbove(const BackupTopic& backup) {
  Epoch highest(0);
  for (const BackupPartition& partition : backup.partitions) {
    highest = std::max(highest, partition.epoch);
  }
  return Epoch(std::min(highest.value() + kEpochMargin, kAfterEpochMax));
}

// Finds the topic of an earlier attempt, or creates one. Sets `creates` before that change.
Result<Destination> Prepare(const Restore& command, const CheckedTopic& checked,
                            const Session& session, bool* creates) {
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
    const uint64_t id = existing.value().topic_id();
    const auto earlier = RecognisePatiently(existing.value(), checked, session);
    if (!earlier.ok() && command.replace && !IsDenial(earlier.error())) {
      session.Note(absl::StrCat(spec.name, " may already hold this backup and newer records. ",
                                "Retry first. If it stays unavailable, --replace-id=", id,
                                " deletes it."));
    }
    if (!earlier.ok()) return earlier.error();
    if (earlier.value().has_value() && command.after_epoch > Epoch(0) &&
        earlier.value()->lowest_epoch <= command.after_epoch) {
      return ClientError(google::rpc::FAILED_PRECONDITION,
                         absl::StrCat(spec.name, " was restored before, with epochs that are not ",
                                      "above --after-epoch; to restore it again and discard its ",
                                      "newer records, use --replace-id=", id));
    }
    if (earlier.value().has_value()) return *earlier.value();
    if (command.replace) spec.replace_topic_id = id;
  }
  spec.after_epoch = spec.replace_topic_id.has_value()
                         ? EpochAbove(existing.value(), command, session)
                         : command.after_epoch;
  spec.after_epoch = std::max(spec.after_epoch, EpochAbove(backup));
  spec.backup_digest = checked.digest();
  spec.allow_absent_nodes = true;
  Destination destination;
  for (uint32_t index = 0; index < backup.partitions.size(); ++index) {
    v1::PartitionOrigin& origin = spec.origins.emplace_back();
    origin.set_partition(index);
    origin.set_offset(backup.partitions[index].end.value());
    origin.set_epoch(backup.partitions[index].epoch.value());
    destination.waiting.push_back(index);
  }
  *creates = true;
  const Result<Topic> created = session.admin.CreateTopic(spec, session.Call());
  if (!created.ok()) return created.error();
  destination.topic_id = created.value().topic_id();
  return destination;
}

// Uploads several partitions at a time. The bytes in flight stay below kBytesMax.
class Uploads {
 public:
  Uploads(std::vector<UploadSpec> specs, const Session& session)
      : session_(session), waiting_(std::move(specs)) {
    // The smallest are taken first, so that most partitions become available early.
    std::sort(waiting_.begin(), waiting_.end(), [](const UploadSpec& a, const UploadSpec& b) {
      return a.source.size > b.source.size;
    });
    uint64_t in_flight = 0;
    for (const UploadSpec& spec : waiting_) {
      total_ += spec.source.size;
      in_flight += std::min(spec.source.size, kPieceBytes);
      if (in_flight <= kBytesMax && workers_ < kWorkersMax) ++workers_;
    }
  }

  std::optional<Error> Run() {
    std::optional<Error> error = RunWith(workers_);
    // A node that is short of memory throttles concurrent uploads, or makes them begin again.
    const bool crowded = error.has_value() && (error->code == google::rpc::ABORTED ||
                                               error->reason == v1::ERROR_REASON_THROTTLED);
    if (crowded && workers_ > 1) error = RunWith(workers_ = 1);
    // The nodes free the space of a replaced topic in the background.
    Waiting waiting(session_, session_.wait_limit.value_or(kWaitForSpace));
    while (error.has_value() && error->reason == v1::ERROR_REASON_STORAGE_FULL &&
           waiting.Pause("waiting for free disk space")) {
      error = RunWith(workers_);
    }
    return error;
  }

 private:
  // An upload holds one piece at a time (upload.h).
  static constexpr uint64_t kPieceBytes = uint64_t{1} << 20;
  static constexpr uint64_t kBytesMax = 6 * kPieceBytes;
  static constexpr size_t kWorkersMax = 32;
  static constexpr size_t kStackBytes = size_t{512} << 10;
  static constexpr Duration kWaitForSpace = std::chrono::minutes(2);

  // Unlike std::thread, this survives a limit on threads or memory: the caller is a worker too.
  std::optional<Error> RunWith(size_t workers) {
    const auto work = [](void* self) -> void* {
      while (static_cast<Uploads*>(self)->UploadNext()) {
      }
      return nullptr;
    };
    pthread_attr_t attributes;
    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, kStackBytes);
    std::vector<pthread_t> threads;
    for (size_t count = 1; count < workers; ++count) {
      if (pthread_create(&threads.emplace_back(), &attributes, work, this) != 0) threads.pop_back();
    }
    pthread_attr_destroy(&attributes);
    work(this);
    for (const pthread_t thread : threads) pthread_join(thread, nullptr);
    MutexLock lock(&mutex_);
    return std::exchange(error_, std::nullopt);
  }

  bool UploadNext() {
    UploadSpec spec;
    {
      MutexLock lock(&mutex_);
      if (waiting_.empty() || error_.has_value()) return false;
      spec = std::move(waiting_.back());
      waiting_.pop_back();
    }
    spec.on_progress = [this, label = "restore " + spec.partition.ToString(),
                        sent = uint64_t{0}](uint64_t position) mutable {
      MutexLock lock(&mutex_);
      done_ += position - std::exchange(sent, position);
      session_.ShowProgress(label, done_, total_);
    };
    // Session::Call would print retries without the lock.
    const CallOptions call{session_.timeout, nullptr};
    const Result<Digest> uploaded = UploadSnapshot(session_.client, spec, call);
    spec.on_progress(uploaded.ok() ? spec.source.size : 0);
    if (uploaded.ok()) return true;
    MutexLock lock(&mutex_);
    if (!error_.has_value()) error_ = uploaded.error();
    waiting_.push_back(std::move(spec));
    return false;
  }

  const Session& session_;
  uint64_t total_ = 0;
  size_t workers_ = 0;
  // Also guards the streams of the session.
  Mutex mutex_;
  std::vector<UploadSpec> waiting_ ABSL_GUARDED_BY(mutex_);
  uint64_t done_ ABSL_GUARDED_BY(mutex_) = 0;
  std::optional<Error> error_ ABSL_GUARDED_BY(mutex_);
};

std::optional<Error> Fill(const Restore& command, const CheckedTopic& checked,
                          const Destination& destination, const Session& session) {
  const BackupTopic& backup = checked.backup;
  std::vector<UploadSpec> specs;
  for (const uint32_t index : destination.waiting) {
    UploadSpec spec{{command.name.value_or(backup.name), index},
                    backup.partitions[index].end,
                    JoinFiles(FilesOf(command.source.folder, backup, index))};
    spec.source.digest = checked.digests[index];
    spec.producer.topic_id = destination.topic_id;
    spec.restore = true;
    specs.push_back(std::move(spec));
  }
  return Uploads(std::move(specs), session).Run();
}

ExitCode RestoreTopic(const Restore& command, const CheckedTopic& checked, const Session& session) {
  BackupTopic restored = checked.backup;
  restored.name = command.name.value_or(restored.name);
  const std::string what = absl::StrCat("restore ", restored.name);
  bool creates = false;
  const Result<Destination> destination = Prepare(command, checked, session, &creates);
  if (!destination.ok()) {
    const Error& error = destination.error();
    if (error.reason != v1::ERROR_REASON_TOPIC_ALREADY_EXISTS) {
      // The outcome of a read is never unknown.
      const bool is_read = !creates && ExitCodeOf(CallKind::kChange, error) == ExitCode::kUnknown;
      return session.Fail(is_read ? CallKind::kRead : CallKind::kChange, what, error,
                          "quorumctl status");
    }
    return session.Abort(
        ExitCode::kRefused, what, WhyLine(error),
        "choose another name with --as, or delete the existing topic with --replace");
  }
  if (const auto error = Fill(command, checked, destination.value(), session)) {
    session.Explain(absl::StrCat(what, ": the topic exists, but may lack records"), *error,
                    "remove the cause; the same command then resumes the restore");
    return ExitCode::kUnknown;
  }
  restored.id = destination.value().topic_id;
  const bool kept = destination.value().waiting.empty();
  TellTopic(kept ? "kept" : "restored", restored, command.source.manifest, session);
  if (kept) {
    session.Note(absl::StrCat(restored.name,
                              " was restored before, so nothing was changed. To discard its newer "
                              "records, use --replace-id=",
                              restored.id, "."));
  }
  return ExitCode::kDone;
}

bool WouldReplace(const Restore& command, const CheckedTopic& checked, const Topic& existing) {
  return existing.topic_id() == command.replace_id ||
         (command.replace && !MayStemFrom(existing, checked));
}

// The cluster refuses these topics too, but only after the earlier ones have been restored.
std::optional<ExitCode> RefuseProtected(const Restore& command, const CheckedTopic& checked,
                                        const Session& session) {
  const std::string name = command.name.value_or(checked.backup.name);
  if (!command.replace || command.source.manifest.topics.size() == 1) return std::nullopt;
  const Result<Topic> existing = session.admin.DescribeTopic(name, session.Call());
  if (!existing.ok() || SettingIn(existing.value().config(), "deletion.protection") != "true" ||
      !WouldReplace(command, checked, existing.value())) {
    return std::nullopt;
  }
  Error error = ClientError(google::rpc::FAILED_PRECONDITION,
                            "the topic has deletion.protection=true, so it cannot be replaced");
  error.reason = v1::ERROR_REASON_DELETION_PROTECTED;
  error.reason_name = "DELETION_PROTECTED";
  error.metadata["topic"] = name;
  error.metadata["topic_id"] = absl::StrCat(existing.value().topic_id());
  return session.Report("restore " + name, error, ExitCode::kRefused, "quorumctl status");
}

// Counts all topics together, so that the first one is not replaced in vain.
std::optional<ExitCode> RefuseBackupThatCannotFit(const Restore& command,
                                                  const std::vector<CheckedTopic>& topics,
                                                  const Session& session) {
  std::vector<NewReplicas> copies;
  Deletions freed;
  for (const CheckedTopic& checked : topics) {
    const BackupTopic& backup = checked.backup;
    std::vector<NewReplicas> own;
    double total = 0;
    for (size_t index = 0; index < backup.partitions.size(); ++index) {
      const auto bytes = static_cast<double>(JoinFiles(FilesOf("", backup, index)).size);
      own.push_back(
          {bytes, IsCompacted(backup.config), {}, command.replicas.value_or(backup.replicas)});
      total += bytes;
    }
    if (total < kCheckedTopicBytesMin) continue;
    const std::string name = command.name.value_or(backup.name);
    const Result<Topic> existing = session.admin.DescribeTopic(name, session.Call());
    if (!existing.ok() && existing.error().code != google::rpc::NOT_FOUND) {
      return session.Fail(CallKind::kRead, "restore " + name, existing.error(), "quorumctl status");
    }
    if (existing.ok()) {
      if (!WouldReplace(command, checked, existing.value())) continue;
      const std::vector<PartitionQuorum> old = SizedPartitions(name, session);
      freed.has_unknown_sizes |= old.size() < existing.value().partition_count();
      freed.partitions.insert(freed.partitions.end(), old.begin(), old.end());
    }
    copies.insert(copies.end(), own.begin(), own.end());
  }
  return RefuseLackOfSpace("restore", copies, session, freed);
}

ExitCode Restore::Run(Session& session) {
  if (const auto code = source.Open("restore", names, session); code != ExitCode::kDone)
    return code;
  // All files are checked first, so that a damaged backup never replaces a topic.
  std::vector<CheckedTopic> checked;
  for (const BackupTopic& topic : source.manifest.topics) {
    std::optional<std::vector<Digest>> digests = CheckTopic(source.folder, topic, session);
    if (!digests.has_value()) return ExitCode::kFailed;
    checked.push_back({topic, *std::move(digests)});
  }
  for (const CheckedTopic& topic : checked) {
    if (const auto code = RefuseProtected(*this, topic, session)) return *code;
  }
  if (const auto code = force ? std::nullopt : RefuseBackupThatCannotFit(*this, checked, session))
    return *code;
  if (const auto code = grants ? RestoreAccess(source, /*dry_run=*/true, session) : ExitCode::kDone;
      code != ExitCode::kDone) {
    return code;
  }
  for (const CheckedTopic& topic : checked) {
    const ExitCode code = RestoreTopic(*this, topic, session);
    if (code != ExitCode::kDone) return code;
  }
  // The entries come last, so that no application writes to a topic that is about to be replaced.
  if (grants && RestoreAccess(source, /*dry_run=*/false, session) != ExitCode::kDone) {
    session.Note("the topics are restored; the same command adds the remaining ACL entries");
    return ExitCode::kUnknown;
  }
  if (!grants && names.empty()) NameMissingAccess(source, session);
  return source.Conclude("restore", names, session);
}

const Verb<Restore> kRestore("restore", kRestoreHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
