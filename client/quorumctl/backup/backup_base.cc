#include "client/quorumctl/backup/backup_base.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/digest.h"
#include "base/log/record_image.h"
#include "client/quorumctl/backup/backup_folder.h"
#include "client/quorumctl/backup/backup_series.h"
#include "client/quorumctl/cli/file.h"
#include "client/read.h"

namespace quorum::client::quorumctl {

namespace {

constexpr char kOtherSnapshot[] = "the log begins with another snapshot than the base";
constexpr char kLostRecord[] = "the log lacks the last record of the base, as after a recovery";

// A record in a form that does not depend on its batch.
struct ComparableRecord {
  Offset offset;
  std::string bytes;
};

std::optional<ComparableRecord> ComparableOf(const RecordView& record) {
  RecordImageBuilder builder;
  if (!builder.Add(record).ok()) return std::nullopt;
  return ComparableRecord{record.offset, builder.Finish()};
}

std::optional<ComparableRecord> FirstRecordOf(const v1::ReadResponse& page) {
  if (page.batches().empty()) return std::nullopt;
  const std::string batch = page.batches(0).SerializeAsString();
  std::vector<RecordView> records;
  if (!ViewRecords(batch, &records).ok() || records.empty()) return std::nullopt;
  return ComparableOf(records.front());
}

bool BeginsWith(const v1::ReadResponse& page, const ComparableRecord& record) {
  const std::optional<ComparableRecord> first = FirstRecordOf(page);
  return !page.has_snapshot_begin() && first.has_value() && first->bytes == record.bytes;
}

// How a full backup of the partition would begin now.
struct LogBeginning {
  std::optional<v1::TailResponse::Reset> snapshot;
  // The end of the snapshot, or else the offset of the first record.
  Offset offset;
  // The epoch that belongs to the end of the snapshot.
  Epoch epoch = {};
};

// Collects what the files of the base hold, to compare it with the beginning of the log.
class BaseSurvey {
 public:
  // The offsets of the first and the last record of a file; -1 if it has none.
  struct Range {
    Offset first = Offset(-1);
    Offset last = Offset(-1);
  };

  BaseSurvey(LogBeginning beginning, size_t files)
      : beginning_(std::move(beginning)), ranges_(files) {}

  void Add(size_t file, const ImageEntry& entry) {
    if (entry.application) {
      has_application_ = true;
      below_.Add(entry.bytes);
      return;
    }
    Range& range = ranges_[file];
    if (range.first < Offset(0)) range.first = entry.records.front().offset;
    range.last = entry.records.back().offset;
    last_ = ComparableOf(entry.records.back());
    has_record_below_ = has_record_below_ || range.first < beginning_.offset;
    if (kind() != v1::SNAPSHOT_KIND_COMPACTED) return;
    // The bytes of a compacted snapshot depend only on its records, so they can be built again.
    for (const RecordView& record : entry.records) {
      // A record that is left out changes the digest, which is all that matters here.
      if (record.offset < beginning_.offset) compacted_.Add(record).IgnoreError();
    }
    below_.Add(compacted_.Take());
  }

  // Whether the base begins with the snapshot of the log, or like the log with none. Call it once,
  // after the last Add.
  bool HasTheSnapshot() {
    if (!beginning_.snapshot.has_value()) return !has_application_;
    // A topic gets a restored snapshot only when it is created.
    if (kind() == v1::SNAPSHOT_KIND_RESTORED) return true;
    if (kind() != v1::SNAPSHOT_KIND_COMPACTED && has_record_below_) return false;
    below_.Add(compacted_.Finish());
    return below_.Finish().bytes() == beginning_.snapshot->sha256();
  }

  const std::optional<ComparableRecord>& last() const { return last_; }
  const std::vector<Range>& ranges() const { return ranges_; }

 private:
  v1::SnapshotKind kind() const {
    return beginning_.snapshot.has_value() ? beginning_.snapshot->kind()
                                           : v1::SNAPSHOT_KIND_UNSPECIFIED;
  }

  const LogBeginning beginning_;
  std::vector<Range> ranges_;
  std::optional<ComparableRecord> last_;
  bool has_application_ = false;
  bool has_record_below_ = false;
  RecordImageBuilder compacted_;
  // Of the bytes that a snapshot with the content of the base would have.
  Sha256 below_;
};

// Returns how many of the files stay as they are. The others are merged into one. A file stays if
// it is larger than all newer ones together. So their number grows with the logarithm of the
// partition's size, and so does the number of times that a record is copied.
size_t CountUnmerged(const std::vector<PartFile>& files) {
  constexpr uint64_t kUnmergedBytesMin = 64 << 10;
  uint64_t newer = JoinFiles(files).size;
  for (size_t count = 0; count < files.size(); ++count) {
    newer -= files[count].part.bytes;
    if (files[count].part.bytes < std::max(newer, kUnmergedBytesMin)) return count;
  }
  return files.size();
}

// Takes one partition from the base.
class PartitionReuse {
 public:
  PartitionReuse(const std::string& folder, BackupTopic& topic, uint32_t index,
                 const Session& session)
      : folder_(folder),
        topic_(topic),
        index_(index),
        partition_(topic.partitions[index]),
        session_(session) {}

  // `files` stand for the records below `end`.
  std::optional<Error> Run(const std::vector<PartFile>& files, Offset end) {
    const Result<v1::ReadResponse> page = ReadOne(std::nullopt);
    if (!page.ok()) return page.error();
    LogBeginning beginning;
    if (page.value().has_snapshot_begin()) {
      const v1::TailResponse::Reset& snapshot = page.value().snapshot_begin();
      beginning = {snapshot, Offset(snapshot.snapshot().end_offset()),
                   Epoch(page.value().last_epoch())};
      if (beginning.offset > std::min(end, partition_.end)) return Decline(kOtherSnapshot);
    } else if (const auto first = FirstRecordOf(page.value())) {
      beginning.offset = first->offset;
    } else {
      return Decline("the log no longer has any record of the base");
    }
    BaseSurvey survey(beginning, files.size());
    const Result<Digest> scanned =
        ScanFiles(files, end, session_,
                  [&](size_t file, const ImageEntry& entry) { survey.Add(file, entry); });
    if (!scanned.ok()) return Decline(scanned.error().message);
    if (!survey.HasTheSnapshot()) return Decline(kOtherSnapshot);
    const std::optional<ComparableRecord>& last = survey.last();
    CopyState position;
    if (last.has_value() && last->offset >= beginning.offset) {
      if (last->offset >= partition_.end) return Decline(kLostRecord);
      const Result<v1::ReadResponse> found = ReadOne(last->offset);
      if (!found.ok() && found.error().reason != v1::ERROR_REASON_OFFSET_OUT_OF_RANGE) {
        return found.error();
      }
      if (!found.ok() || !BeginsWith(found.value(), *last)) return Decline(kLostRecord);
      position.next = last->offset + 1;
      position.last_epoch = Epoch(found.value().last_epoch());
    } else if (beginning.snapshot.has_value()) {
      position.next = beginning.offset;
      position.last_epoch = beginning.epoch;
    } else {
      return Decline("the log no longer has any record of the base");
    }
    const Offset from = beginning.snapshot.has_value() ? Offset(0) : beginning.offset;
    return TakeFiles(files, survey.ranges(), from, position);
  }

 private:
  std::optional<Error> Decline(const std::string& why) const {
    session_.Note(absl::StrCat(topic_.name, ":", index_, " is copied in full: ", why));
    return std::nullopt;
  }

  Result<v1::ReadResponse> ReadOne(std::optional<Offset> start) const {
    ReadSpec spec{{topic_.name, index_}, start, partition_.end};
    spec.max_records = 1;
    spec.min_offset = partition_.end;
    spec.topic_id = topic_.id;
    return ReadLog(session_.client, spec, session_.Call());
  }

  // Takes the files without the records below `from`, which the log has deleted.
  std::optional<Error> TakeFiles(const std::vector<PartFile>& files,
                                 const std::vector<BaseSurvey::Range>& ranges, Offset from,
                                 const CopyState& position) {
    std::vector<PartFile> needed;
    bool first_is_cut = false;
    for (size_t file = 0; file < files.size(); ++file) {
      const bool deleted = from > Offset(0) && ranges[file].last < from;
      if (files[file].part.bytes == 0 || deleted) continue;
      if (needed.empty()) first_is_cut = from > Offset(0) && ranges[file].first < from;
      needed.push_back(files[file]);
    }
    const size_t unmerged = CountUnmerged(needed);
    std::vector<BackupPart> earlier;
    for (auto next = needed.begin(); next != needed.end();) {
      const std::vector<PartFile> sources(next,
                                          earlier.size() < unmerged ? next + 1 : needed.end());
      next += static_cast<std::ptrdiff_t>(sources.size());
      const std::string path = EarlierPath(folder_, topic_, index_, earlier.size());
      // An interrupted run may have left a link here, and a write to that would change the base.
      if (auto error = RemoveFile(path)) return error;
      const bool whole = sources.size() == 1 && !(earlier.empty() && first_is_cut);
      const Result<BackupPart> part = whole && LinkPrivateFile(sources[0].path, path)
                                          ? Result<BackupPart>(sources[0].part)
                                          : CopyParts(sources, from, path);
      if (!part.ok()) return part.error();
      earlier.push_back(part.value());
    }
    partition_.earlier = std::move(earlier);
    partition_.copied = position;
    return std::nullopt;
  }

  Result<BackupPart> CopyParts(const std::vector<PartFile>& sources, Offset from,
                               const std::string& path) const {
    PartWriter writer(path);
    const auto copy = [&](size_t /*file*/, const ImageEntry& entry) {
      if (entry.application) writer.AddApplication(entry.bytes);
      for (const RecordView& record : entry.records) {
        if (record.offset >= from) writer.Add(record);
      }
    };
    const Result<Digest> scanned = ScanFiles(sources, kOffsetLimit, session_, copy);
    if (!scanned.ok()) return scanned.error();
    return writer.Finish();
  }

  const std::string& folder_;
  const BackupTopic& topic_;
  const uint32_t index_;
  BackupPartition& partition_;
  const Session& session_;
};

}  // namespace

Result<BackupBase> BackupBase::Open(const std::string& folder) {
  BackupBase base;
  base.pin_ = PinBackup(folder);
  Result<BackupManifest> manifest = ReadManifest(folder);
  if (!manifest.ok()) return manifest.error();
  if (!manifest.value().complete()) {
    return ClientError(google::rpc::FAILED_PRECONDITION,
                       absl::StrCat(folder, " holds a backup that has not finished"));
  }
  base.folder_ = folder;
  base.cluster_id_ = manifest.value().cluster_id;
  for (const BackupTopic& topic : manifest.value().topics) base.topics_[topic.name] = topic;
  return base;
}

std::optional<Error> BackupBase::Reuse(const std::string& folder, const std::string& cluster_id,
                                       BackupTopic& topic, uint32_t index,
                                       const Session& session) const {
  const auto old = topics_.find(topic.name);
  std::string why;
  if (old == topics_.end()) {
    why = "the base does not have it";
  } else if (cluster_id_ != cluster_id) {
    why = "the base is a backup of another cluster, or was rewritten";
  } else if (old->second.id != topic.id ||
             old->second.partitions.size() > topic.partitions.size()) {
    why = "it was created again or restored after the base was made";
  }
  if (!why.empty()) {
    if (index == 0) session.Note(absl::StrCat(topic.name, " is copied in full: ", why));
    return std::nullopt;
  }
  // The topic has grown since the base.
  if (index >= old->second.partitions.size()) return std::nullopt;
  const BackupPartition& held = old->second.partitions[index];
  if (held.earlier.empty() && held.copied.bytes == 0) return std::nullopt;
  return PartitionReuse(folder, topic, index, session)
      .Run(FilesOf(folder_, old->second, index), held.end);
}

}  // namespace quorum::client::quorumctl
