#include "client/quorumctl/backup/backup_copy.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <set>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "base/backup/manifest.h"
#include "base/crc32c.h"
#include "base/digest.h"
#include "base/log/record_image.h"
#include "base/system_clock.h"
#include "client/quorumctl/backup/backup_access.h"
#include "client/quorumctl/backup/backup_base.h"
#include "client/quorumctl/backup/backup_folder.h"
#include "client/quorumctl/backup/backup_stream.h"
#include "client/quorumctl/backup/paced_reader.h"
#include "client/quorumctl/cli/file.h"
#include "client/quorumctl/cli/messages.h"
#include "client/quorumctl/cli/node_views.h"
#include "client/read.h"

namespace quorum::client::quorumctl {

namespace {

// A killed backup loses the work of about this time.
constexpr Duration kSaveInterval = std::chrono::seconds(1);
// How often the file of one partition may begin again.
constexpr int kBeginningsMax = 100;
constexpr char kElsewhereAdvice[] = "name a new directory with --to";

Error Refusal(const std::string& folder, const char* why) {
  return ClientError(google::rpc::ALREADY_EXISTS, absl::StrCat(folder, " ", why));
}

Error InPartition(const std::string& topic, size_t index, Error error) {
  error.message = absl::StrCat(topic, ":", index, ": ", error.message);
  return error;
}

// Names a partition without a leader, and does not wait for an election.
std::optional<Error> FindLeaderless(const std::string& name, const Session& session) {
  const auto quorums = session.admin.DescribeTopicQuorums(name, {}, View::kLeader, session.Call());
  if (!quorums.ok()) return std::nullopt;
  for (const PartitionQuorum& entry : quorums.value().partitions()) {
    if (auto error = EntryErrorOf(entry)) return InPartition(name, entry.partition(), *error);
  }
  return std::nullopt;
}

Result<BackupTopic> PlanTopic(const std::string& name, const BackupManifest& manifest,
                              const Session& session) {
  // An earlier topic has used up the timeout, so the leaders have had their time.
  if (manifest.lacks_topics && !manifest.stale) {
    if (auto error = FindLeaderless(name, session)) return *error;
  }
  const Result<TopicOffsets> offsets = manifest.stale
                                           ? session.admin.ListStaleOffsets(name, session.Call())
                                           : session.admin.ListOffsets(name, {}, session.Call());
  if (!offsets.ok()) {
    // The last attempt may be too short for the response that names the partition.
    const Error& error = offsets.error();
    const bool cut_short = error.code == google::rpc::DEADLINE_EXCEEDED && error.attempts > 1;
    return cut_short && manifest.all && !manifest.stale
               ? FindLeaderless(name, session).value_or(error)
               : error;
  }
  const Result<Topic> described = session.admin.DescribeTopic(name, session.Call());
  if (!described.ok()) return described.error();
  const Topic& topic = described.value();
  BackupTopic plan{name, topic.topic_id(), topic.partitions().empty() ? topic.replica_count() : 0,
                   TopicConfig(topic.config().begin(), topic.config().end())};
  // A reassignment may have changed the replication factor of single partitions.
  for (const Topic::Partition& partition : topic.partitions()) {
    plan.replicas = std::max(plan.replicas, static_cast<uint32_t>(partition.replicas_size()));
  }
  for (const PartitionOffsets& entry : offsets.value().partitions()) {
    if (auto error = EntryErrorOf(entry)) return InPartition(name, entry.partition(), *error);
    if (manifest.stale && entry.latest_offset() < 1) {
      return InPartition(
          name, entry.partition(),
          ClientError(google::rpc::ABORTED, "the replica knows of no committed record"));
    }
    if (entry.partition() != plan.partitions.size() || entry.latest_offset() < 1 ||
        entry.leader_epoch() < 1) {
      break;
    }
    plan.partitions.push_back({Offset(entry.latest_offset()), Epoch(entry.leader_epoch())});
  }
  if (offsets.value().topic_id() != plan.id || plan.partitions.size() != topic.partition_count()) {
    return ClientError(
        google::rpc::ABORTED,
        absl::StrCat("the offsets of ", name,
                     " do not fit its description; it was just replaced or expanded"));
  }
  return plan;
}

// A node that is cut off from the metadata log may report an old partition count. But only a node
// with current metadata denies that the next partition exists.
bool AreCountsConfirmed(const BackupManifest& manifest, const Session& session) {
  for (const BackupTopic& topic : manifest.topics) {
    const auto count = static_cast<uint32_t>(topic.partitions.size());
    // With a single partition, the client would first look for its leader.
    const Result<TopicOffsets> next =
        session.admin.ListOffsets(topic.name, {0, count}, session.Call());
    const std::optional<Error> error =
        next.ok() ? EntryErrorOf(next.value().partitions(1)) : next.error();
    if (!error.has_value() || error->reason != v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION) {
      return false;
    }
  }
  return true;
}

Result<BackupManifest> Resume(const Backup& command, const std::string& cluster_id) {
  Result<BackupManifest> manifest = ReadManifest(command.folder);
  if (!manifest.ok()) return manifest;
  // A success would let a daily job believe that it has made a new backup.
  if (manifest.value().complete() && !manifest.value().lacks_topics)
    return Refusal(command.folder, "holds a complete backup");
  std::set<std::string> names;
  for (const BackupTopic& topic : manifest.value().topics) names.insert(topic.name);
  const bool same = command.topics.empty() ? manifest.value().all : names == command.topics;
  if (!same || manifest.value().cluster_id != cluster_id) {
    return Refusal(command.folder,
                   "holds an interrupted backup of other topics or of another cluster");
  }
  return manifest;
}

// Returns the manifest of the interrupted backup in the folder, or one without topics.
Result<BackupManifest> OpenManifest(const Backup& command, const Session& session) {
  const Result<ClusterDescription> cluster = session.admin.DescribeCluster(session.Call());
  if (!cluster.ok()) return cluster.error();
  const std::string& cluster_id = cluster.value().cluster_id();
  const Result<std::set<std::string>> files = ListFolder(command.folder);
  if (!files.ok()) return Refusal(command.folder, "cannot be listed");
  if (files.value().count(kManifestName) > 0) return Resume(command, cluster_id);
  if (files.value().size() > files.value().count(kPartialManifestName)) {
    return Refusal(command.folder, "holds other files");
  }
  return BackupManifest{cluster_id, {}, command.topics.empty()};
}

// Writes the newest file of one partition, and keeps its entry of the manifest up to date.
class RecordsWriter {
 public:
  RecordsWriter(File& file, BackupPartition& partition)
      : file_(file), partition_(partition), copied_(partition.copied) {}

  // Keeps the bytes of an earlier run if their checksum matches.
  std::optional<Error> Open() {
    const bool empty = copied_.bytes == 0 && partition_.earlier.empty();
    if (empty || file_.size() < copied_.bytes) return Clear();
    if (auto error = file_.Truncate(copied_.bytes)) return error;
    uint32_t crc = 0;
    const auto error = file_.Scan([&](absl::string_view piece) {
      crc = Crc32cExtend(crc, piece);
      hash_.Add(piece);
    });
    return error.has_value() || crc != copied_.crc ? Clear() : std::nullopt;
  }

  std::optional<Error> Clear() {
    if (++beginnings_ > kBeginningsMax) {
      return ClientError(google::rpc::ABORTED,
                         "cleanup removes records faster than they are copied; raise the topic's "
                         "retention or segment.bytes");
    }
    copied_ = {};
    partition_.earlier.clear();
    hash_ = Sha256();
    builder_ = RecordImageBuilder();
    return file_.Truncate(0);
  }

  std::optional<Error> Add(const v1::ReadResponse& page) {
    if (page.has_snapshot_begin()) {
      if (auto error = Clear()) return error;
    }
    if (!page.snapshot_data().empty()) {
      if (copied_.records > 0) return Malformed("uploaded bytes follow records");
      builder_.AddApplication(page.snapshot_data());
    }
    uint64_t count = 0;
    std::vector<RecordView> records;
    for (const v1::RecordBatch& batch : page.batches()) {
      const std::string encoded = batch.SerializeAsString();
      absl::Status status = ViewRecords(encoded, &records);
      for (size_t i = 0; status.ok() && i < records.size(); ++i) status = builder_.Add(records[i]);
      if (!status.ok()) return Malformed(status.message());
      count += records.size();
      partition_.epoch = std::max(partition_.epoch, Epoch(batch.leader_epoch()));
    }
    const std::string bytes = builder_.Finish();
    if (auto error = file_.Append(bytes)) return error;
    hash_.Add(bytes);
    copied_ = {file_.size(),
               copied_.records + count,
               Crc32cExtend(copied_.crc, bytes),
               Offset(page.next_offset()),
               page.resume_token(),
               Epoch(page.last_epoch())};
    return std::nullopt;
  }

  std::optional<Error> Finish() {
    if (auto error = file_.Sync()) return error;
    partition_.end = copied_.next;
    partition_.digest = hash_.Finish();
    return std::nullopt;
  }

 private:
  static Error Malformed(absl::string_view why) {
    return ClientError(google::rpc::INTERNAL,
                       absl::StrCat("the server's answer is malformed: ", why));
  }

  File& file_;
  BackupPartition& partition_;
  CopyState& copied_;
  RecordImageBuilder builder_;
  Sha256 hash_;
  int beginnings_ = 0;
};

// One run of `quorumctl backup`: plans the topics of a manifest, and completes their files.
class BackupRun {
 public:
  BackupRun(const std::string& path, const std::optional<BackupBase>& base,
            BackupManifest& manifest, const Session& session)
      : path_(path), base_(base), manifest_(manifest), session_(session) {}

  // Adds the topics of a new backup, or those that an earlier run has left out.
  std::optional<Error> Plan(const Backup& command) {
    if (!manifest_.topics.empty() && !manifest_.lacks_topics) return std::nullopt;
    manifest_.lacks_topics = false;
    manifest_.stale |= command.stale_ok;
    std::set<std::string> names = command.topics;
    if (manifest_.all) {
      const Result<std::vector<Topic>> topics = ListEveryTopic(session_);
      if (!topics.ok()) return topics.error();
      for (const Topic& topic : topics.value()) names.insert(topic.name());
    }
    for (const BackupTopic& topic : manifest_.topics) names.erase(topic.name);
    for (const std::string& name : names) {
      Result<BackupTopic> topic = PlanTopic(name, manifest_, session_);
      if (topic.ok()) {
        manifest_.topics.push_back(std::move(topic.value()));
      } else if (!LeaveOut(name, topic.error())) {
        return topic.error();
      }
    }
    // A backup that lacks topics fails anyway, and its rerun confirms the counts of all topics.
    if (!manifest_.stale && !manifest_.lacks_topics) {
      manifest_.stale = !AreCountsConfirmed(manifest_, session_);
    }
    return manifest_.topics.empty() ? omission_ : std::nullopt;
  }

  std::optional<Error> Run() {
    if (auto error = Save()) return error;
    if (auto error = CopyAccess()) return error;
    std::vector<BackupTopic>& topics = manifest_.topics;
    for (auto topic = topics.begin(); topic != topics.end();) {
      std::optional<Error> error;
      for (uint32_t index = 0; !error.has_value() && index < topic->partitions.size(); ++index) {
        if (auto failure = Complete(*topic, index))
          error = InPartition(topic->name, index, *failure);
      }
      if (!error.has_value()) {
        ++topic;
      } else if (topics.size() > 1 && LeaveOut(topic->name, *error)) {
        if (auto failure = RemoveFiles(*topic)) return failure;
        topic = topics.erase(topic);
      } else {
        return error;
      }
    }
    return Save();
  }

  // The error of the last topic that could not be read, or that of the ACL entries.
  const std::optional<Error>& omission() const { return omission_; }

 private:
  // The records are saved even if the cluster does not list its ACL entries.
  std::optional<Error> CopyAccess() {
    if (!manifest_.all || manifest_.access.has_value()) return std::nullopt;
    const Result<std::optional<AccessLists>> lists = FetchAccess(session_);
    if (!lists.ok()) {
      session_.Note("the ACL entries are left out: " + WhyLine(lists.error()));
      if (!omission_.has_value()) omission_ = lists.error();
    }
    if (!lists.ok() || !lists.value().has_value()) return std::nullopt;
    return WriteAccess(path_, *lists.value(), &manifest_);
  }

  // A backup of all topics goes on without one that was deleted or cannot be read. A failure of the
  // local disk or of the connection stops it instead, so that it can resume.
  bool LeaveOut(const std::string& topic, const Error& error) {
    if (!manifest_.all) return false;
    std::string why = "it was deleted during the backup";
    if (error.reason != v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION) {
      const bool local =
          error.origin != Error::Origin::kServer && error.code == google::rpc::FAILED_PRECONDITION;
      if (local || !session_.admin.DescribeCluster(session_.Call()).ok()) return false;
      manifest_.lacks_topics = true;
      omission_ = error;
      why = WhyLine(error);
    }
    session_.Note(absl::StrCat(topic, " is left out: ", why));
    return true;
  }

  std::optional<Error> Complete(BackupTopic& topic, uint32_t index) {
    BackupPartition& partition = topic.partitions[index];
    if (!ScanFiles(FilesOf(path_, topic, index), partition.end, session_).ok()) {
      partition = {partition.end, partition.epoch};
    }
    if (partition.digest.has_value()) return std::nullopt;
    if (base_.has_value() && partition.earlier.empty() && partition.copied.bytes == 0) {
      if (auto error = base_->Reuse(path_, manifest_.cluster_id, topic, index, session_)) {
        return error;
      }
    }
    Result<File> file = File::Open(RecordsPath(path_, topic, index), File::Mode::kWritePrivate);
    if (!file.ok()) return file.error();
    if (auto error = Copy(topic, index, file.value())) {
      error->metadata.try_emplace("topic", topic.name);
      // Only the first error is told. If saving fails too, the next run repeats more work.
      if (!file.value().Sync().has_value()) Save();
      return error;
    }
    return RemoveParts(topic, index, partition.earlier.size());
  }

  // Removes the earlier parts from `first` on, which are left over if a copy has begun again. The
  // last one goes first, so that an interruption leaves no gap.
  std::optional<Error> RemoveParts(const BackupTopic& topic, size_t index, size_t first) const {
    size_t end = first;
    std::error_code failure;
    while (std::filesystem::exists(EarlierPath(path_, topic, index, end), failure)) ++end;
    while (end > first) {
      if (auto error = RemoveFile(EarlierPath(path_, topic, index, --end))) return error;
    }
    return std::nullopt;
  }

  std::optional<Error> RemoveFiles(const BackupTopic& topic) const {
    for (size_t index = 0; index < topic.partitions.size(); ++index) {
      if (auto error = RemoveParts(topic, index, 0)) return error;
      if (auto error = RemoveFile(RecordsPath(path_, topic, index))) return error;
    }
    return std::nullopt;
  }

  std::optional<Error> Copy(BackupTopic& topic, uint32_t index, File& file) {
    BackupPartition& partition = topic.partitions[index];
    const CopyState& copied = partition.copied;
    RecordsWriter writer(file, partition);
    if (auto error = writer.Open()) return error;
    ReadSpec spec{{topic.name, index}};
    spec.topic_id = topic.id;
    spec.end = partition.end;
    spec.min_offset = partition.end;
    while (!copied.token.empty() || copied.next < partition.end) {
      spec.resume_token = copied.token;
      spec.last_epoch = copied.last_epoch;
      spec.start = copied.next > Offset(0) ? std::optional<Offset>(copied.next) : std::nullopt;
      const Result<v1::ReadResponse> page = reader_.Read(spec);
      if (!page.ok() && page.error().reason != v1::ERROR_REASON_OFFSET_OUT_OF_RANGE) {
        return page.error();
      }
      if (auto error = page.ok() ? writer.Add(page.value()) : writer.Clear()) return error;
      if (page.ok()) ShowProgress(spec, page.value(), copied.bytes);
      if (clock_.Now() < saved_ + kSaveInterval) continue;
      if (auto error = file.Sync()) return error;
      if (auto error = Save()) return error;
    }
    return writer.Finish();
  }

  void ShowProgress(const ReadSpec& spec, const v1::ReadResponse& page, uint64_t bytes) const {
    const int64_t offset =
        page.batches().empty() ? page.next_offset() : page.batches().rbegin()->base_offset();
    session_.ShowProgress(
        absl::StrCat("back up ", spec.partition.ToString(), ", ", bytes >> 20, " MiB"),
        static_cast<uint64_t>(offset), static_cast<uint64_t>(spec.end->value()));
  }

  std::optional<Error> Save() {
    if (auto error = WriteManifest(path_, manifest_)) return error;
    saved_ = clock_.Now();
    return std::nullopt;
  }

  const std::string& path_;
  const std::optional<BackupBase>& base_;
  BackupManifest& manifest_;
  const Session& session_;
  PacedReader reader_{session_};
  const SystemClock clock_;
  MonoTime saved_;
  std::optional<Error> omission_;
};

bool IsLostSnapshot(const Error& error) { return error.Detail("snapshot_lost") == "true"; }

std::string AdviceAfterLostSnapshot(const Error& error) {
  return absl::StrCat("if quorumctl doctor finds the snapshot on no replica, ",
                      LostSnapshotAdvice(error.Detail("topic")));
}

std::string AdviceAfterCopy(const Error& error, const Backup& command) {
  if (IsLostSnapshot(error)) return AdviceAfterLostSnapshot(error);
  if (command.advice.has_value()) return *command.advice;
  switch (error.reason) {
    case v1::ERROR_REASON_TOPIC_REPLACED:
    case v1::ERROR_REASON_RECORDS_LOST:
    case v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION:
      return kElsewhereAdvice;
    // A recovered log may never reach the end that was planned before the recovery.
    case v1::ERROR_REASON_REPLICA_BEHIND:
      return absl::StrCat("run the same command again; after a recovery from a lost majority, ",
                          kElsewhereAdvice);
    default:
      return "remove the cause; the same command then resumes the backup";
  }
}

// For a backup that was saved. It fails if it may hold less than the command asks for.
ExitCode ConcludeCopy(const std::string& what, const Backup& command,
                      const BackupManifest& manifest, const std::optional<Error>& omission,
                      const Session& session) {
  if (omission.has_value()) {
    return session.GiveUp(
        what, *omission,
        IsLostSnapshot(*omission) ? AdviceAfterLostSnapshot(*omission) : kRerunAdvice);
  }
  if (!manifest.stale || command.stale_ok) return ExitCode::kDone;
  session.Explain(what + ": saved, but it may be incomplete",
                  "the nodes cannot confirm that it has all partitions and records",
                  "make a new backup when quorumctl status is healthy, and keep the older ones");
  return ExitCode::kFailed;
}

}  // namespace

ExitCode CopyTopics(const Backup& command, const Session& session) {
  const bool staged = command.stream != nullptr;
  const std::string what = "backup to " + (staged ? "standard output" : command.folder);
  const std::string elsewhere = command.advice.value_or(kElsewhereAdvice);
  std::optional<BackupBase> base;
  if (command.base.has_value()) {
    Result<BackupBase> opened = BackupBase::Open(*command.base);
    if (!opened.ok()) {
      return session.GiveUp(what, opened.error(),
                            "name a complete backup with --base, or leave the option out");
    }
    base = std::move(opened.value());
  }
  const Result<File> folder =
      staged ? File::Open(command.folder, File::Mode::kFolder) : LockFolder(command.folder);
  if (!folder.ok() && command.volume_full != nullptr)
    *command.volume_full = IsVolumeFull(folder.error());
  if (!folder.ok()) return session.GiveUp(what, folder.error(), elsewhere);
  Result<BackupManifest> manifest = OpenManifest(command, session);
  if (!manifest.ok()) {
    const Error& error = manifest.error();
    if (error.code == google::rpc::ALREADY_EXISTS || error.code == google::rpc::DATA_LOSS ||
        error.code == google::rpc::UNIMPLEMENTED) {
      return session.GiveUp(what, error, elsewhere);
    }
    return session.Fail(CallKind::kRead, what, error, "quorumctl status");
  }
  BackupRun run(command.folder, base, manifest.value(), session);
  if (const auto error = run.Plan(command)) {
    const bool leaderless = error->reason == v1::ERROR_REASON_LEADER_NOT_AVAILABLE ||
                            error->reason == v1::ERROR_REASON_NOT_LEADER;
    if (!leaderless || command.stale_ok)
      return session.Fail(CallKind::kRead, what, *error, "quorumctl status");
    return session.GiveUp(what, *error,
                          "start the missing nodes, or save a surviving replica with --stale-ok");
  }
  if (manifest.value().topics.empty()) {
    return session.Abort(ExitCode::kNotFound, what, "the cluster has no topic",
                         "check that --bootstrap names the right cluster");
  }
  std::optional<Error> error = run.Run();
  if (staged && !error.has_value())
    error = SendBackup(command.folder, manifest.value(), *command.stream, session);
  if (error.has_value() && command.volume_full != nullptr)
    *command.volume_full = IsVolumeFull(*error);
  if (error.has_value()) return session.GiveUp(what, *error, AdviceAfterCopy(*error, command));
  for (const BackupTopic& topic : manifest.value().topics)
    TellTopic("saved", topic, manifest.value(), session);
  TellAccess("saved", manifest.value(), session);
  WarnOfGaps(manifest.value(), session);
  return ConcludeCopy(what, command, manifest.value(), run.omission(), session);
}

}  // namespace quorum::client::quorumctl
