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
#include "client/quorumctl/backup/backup_base.h"
#include "client/quorumctl/backup/backup_folder.h"
#include "client/quorumctl/backup/manifest.h"
#include "client/quorumctl/cli/file.h"
#include "client/quorumctl/cli/node_views.h"
#include "client/read.h"
#include "service/base/crc32c.h"
#include "service/base/digest.h"
#include "service/base/log/record_image.h"
#include "service/base/system_clock.h"

namespace quorum::client::quorumctl {

namespace {

// A killed backup loses the work of about this time.
constexpr Duration kSaveInterval = std::chrono::seconds(1);
// How often the file of one partition may begin again.
constexpr int kBeginningsMax = 100;

Error Refusal(const std::string& folder, const char* why) {
  return ClientError(google::rpc::ALREADY_EXISTS, absl::StrCat(folder, " ", why));
}

Result<BackupTopic> PlanTopic(const std::string& name, const Session& session) {
  const Result<TopicOffsets> offsets = session.admin.ListOffsets(name, {}, session.Call());
  if (!offsets.ok()) return offsets.error();
  const Result<Topic> described = session.admin.DescribeTopic(name, session.Call());
  if (!described.ok()) return described.error();
  const Topic& topic = described.value();
  BackupTopic plan{name, topic.topic_id(), topic.replica_count(),
                   TopicConfig(topic.config().begin(), topic.config().end())};
  for (const PartitionOffsets& entry : offsets.value().partitions()) {
    if (auto error = EntryErrorOf(entry)) return *error;
    if (entry.partition() != plan.partitions.size() || entry.latest_offset() < 1 ||
        entry.leader_epoch() < 1) {
      break;
    }
    plan.partitions.push_back({Offset(entry.latest_offset()), Epoch(entry.leader_epoch())});
  }
  if (offsets.value().topic_id() != plan.id || plan.partitions.size() != topic.partition_count()) {
    return ClientError(
        google::rpc::ABORTED,
        absl::StrCat(
            "the offsets of ", name,
            " do not fit its description; it was just replaced, or a node runs an older version"));
  }
  return plan;
}

// A backup of all topics goes on without a topic that was deleted meanwhile.
bool SkipDeleted(const Manifest& manifest, const std::string& topic, const Error& error,
                 const Session& session) {
  if (!manifest.all || error.reason != v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION) return false;
  session.ClearProgress();
  session.streams.err << topic << " is left out: it was deleted during the backup\n";
  return true;
}

Result<Manifest> PlanTopics(const Backup& command, const std::string& cluster_id,
                            const Session& session) {
  Manifest manifest{cluster_id, {}, command.topics.empty()};
  std::set<std::string> names = command.topics;
  if (manifest.all) {
    const Result<std::vector<Topic>> topics = session.admin.ListTopics(false, session.Call());
    if (!topics.ok()) return topics.error();
    WarnOfHiddenTopics(session);
    for (const Topic& topic : topics.value()) names.insert(topic.name());
  }
  for (const std::string& name : names) {
    Result<BackupTopic> topic = PlanTopic(name, session);
    if (topic.ok()) {
      manifest.topics.push_back(std::move(topic.value()));
    } else if (!SkipDeleted(manifest, name, topic.error(), session)) {
      return topic.error();
    }
  }
  return manifest;
}

Result<Manifest> Resume(const Backup& command, const std::string& cluster_id) {
  Result<Manifest> manifest = ReadManifest(command.folder);
  if (!manifest.ok()) return manifest;
  // A success would let a daily job believe that it has made a new backup.
  if (manifest.value().complete()) return Refusal(command.folder, "holds a complete backup");
  std::set<std::string> names;
  for (const BackupTopic& topic : manifest.value().topics) names.insert(topic.name);
  const bool same = command.topics.empty() ? manifest.value().all : names == command.topics;
  if (!same || manifest.value().cluster_id != cluster_id) {
    return Refusal(command.folder,
                   "holds an interrupted backup of other topics or of another cluster");
  }
  return manifest;
}

// Returns the manifest of the interrupted backup in the folder, or a new one.
Result<Manifest> Plan(const Backup& command, const Session& session) {
  const Result<ClusterDescription> cluster = session.admin.DescribeCluster(session.Call());
  if (!cluster.ok()) return cluster.error();
  const std::string& cluster_id = cluster.value().cluster_id();
  bool empty = true;
  std::error_code failure;
  for (std::filesystem::directory_iterator entry(command.folder, failure), end; entry != end;
       entry.increment(failure)) {
    const std::string name = entry->path().filename().string();
    if (name == kManifestName) return Resume(command, cluster_id);
    empty &= name == kPartialManifestName || name == "lost+found";
  }
  if (failure) return Refusal(command.folder, "cannot be listed");
  if (!empty) return Refusal(command.folder, "holds other files");
  return PlanTopics(command, cluster_id, session);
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

// One run of `quorumctl backup`: completes the files that a manifest plans.
class BackupRun {
 public:
  BackupRun(const std::string& path, const File& folder, const std::optional<BackupBase>& base,
            Manifest& manifest, const Session& session)
      : path_(path), folder_(folder), base_(base), manifest_(manifest), session_(session) {}

  std::optional<Error> Run() {
    if (auto error = Save()) return error;
    std::vector<BackupTopic>& topics = manifest_.topics;
    for (auto topic = topics.begin(); topic != topics.end();) {
      std::optional<Error> error;
      for (uint32_t index = 0; !error.has_value() && index < topic->partitions.size(); ++index) {
        error = Complete(*topic, index);
      }
      if (!error.has_value()) {
        ++topic;
      } else if (topics.size() > 1 && SkipDeleted(manifest_, topic->name, *error, session_)) {
        if (auto failure = RemoveFiles(*topic)) return failure;
        topic = topics.erase(topic);
      } else {
        return error;
      }
    }
    return Save();
  }

 private:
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
      const Result<v1::ReadResponse> page = ReadLog(session_.client, spec, session_.Call());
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
    // The names of new files must be durable before a manifest that relies on them.
    if (auto error = folder_.Sync()) return error;
    if (auto error = WriteManifest(path_, manifest_)) return error;
    saved_ = clock_.Now();
    return std::nullopt;
  }

  const std::string& path_;
  const File& folder_;
  const std::optional<BackupBase>& base_;
  Manifest& manifest_;
  const Session& session_;
  const SystemClock clock_;
  MonoTime saved_;
};

}  // namespace

ExitCode CopyTopics(const Backup& command, const Session& session) {
  const std::string what = absl::StrCat("backup to ", command.folder);
  const std::string elsewhere = command.advice.value_or("name a new directory with --to");
  std::optional<BackupBase> base;
  if (command.base.has_value()) {
    Result<BackupBase> opened = BackupBase::Open(*command.base);
    if (!opened.ok()) {
      return session.GiveUp(what, opened.error(),
                            "name a complete backup with --base, or leave the option out");
    }
    base = std::move(opened.value());
  }
  const Result<File> folder = LockFolder(command.folder);
  if (!folder.ok()) return session.GiveUp(what, folder.error(), elsewhere);
  Result<Manifest> manifest = Plan(command, session);
  if (!manifest.ok()) {
    const Error& error = manifest.error();
    if (error.code == google::rpc::ALREADY_EXISTS || error.code == google::rpc::DATA_LOSS) {
      return session.GiveUp(what, error, elsewhere);
    }
    return session.Fail(CallKind::kRead, what, error, "quorumctl status");
  }
  if (manifest.value().topics.empty()) {
    session.Explain(absl::StrCat(what, ": not found, nothing was saved"),
                    "the cluster has no topic", "check that --bootstrap names the right cluster");
    return ExitCode::kNotFound;
  }
  if (const auto error =
          BackupRun(command.folder, folder.value(), base, manifest.value(), session).Run()) {
    const bool gone = error->reason == v1::ERROR_REASON_TOPIC_REPLACED ||
                      error->reason == v1::ERROR_REASON_RECORDS_LOST ||
                      error->reason == v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION;
    // A recovered log may never reach the end that was planned before the recovery.
    if (error->reason == v1::ERROR_REASON_REPLICA_BEHIND) {
      return session.GiveUp(
          what, *error,
          "run the same command again; after a recovery from a lost majority, " + elsewhere);
    }
    return session.GiveUp(what, *error,
                          gone || command.advice.has_value()
                              ? elsewhere
                              : "remove the cause; the same command then resumes the backup");
  }
  for (const BackupTopic& topic : manifest.value().topics) TellTopic("saved", topic, session);
  return ExitCode::kDone;
}

}  // namespace quorum::client::quorumctl
