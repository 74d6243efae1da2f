#include "client/quorumctl/backup/backup_folder.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "base/backup/manifest.h"
#include "base/log/record_image.h"
#include "client/quorumctl/cli/file.h"
#include "client/quorumctl/cli/json.h"

namespace quorum::client::quorumctl {

namespace {

Error Unusable(const std::string& path, absl::string_view why) {
  return ClientError(google::rpc::DATA_LOSS, absl::StrCat(path, " ", why));
}

// Checks one of the files of a partition. `parser` has read those before it.
std::optional<Error> ScanPart(const PartFile& expected, RecordImageParser& parser,
                              const std::function<void(absl::string_view)>& on_piece,
                              const std::function<void(const ImageEntry&)>& on_entry) {
  const auto& [path, part] = expected;
  const Result<File> file = File::Open(path, File::Mode::kRead);
  if (!file.ok()) return file.error();
  const uint64_t size = file.value().size();
  if (size != part.bytes) {
    return Unusable(path,
                    absl::StrCat("is damaged: it has ", size, " bytes instead of ", part.bytes));
  }
  Sha256 hash;
  uint64_t records = 0;
  auto error = file.value().Scan([&](absl::string_view piece) {
    hash.Add(piece);
    if (parser.status().ok()) parser.Feed(piece);
    while (const ImageEntry* entry = parser.Next()) {
      records += entry->records.size();
      on_entry(*entry);
    }
    on_piece(piece);
  });
  if (error.has_value()) return error;
  if (hash.Finish() != part.digest) {
    return Unusable(path, "is damaged: its SHA-256 is not the one in the manifest");
  }
  if (const absl::Status status = parser.Finish(); !status.ok()) {
    return Unusable(path, absl::StrCat("is malformed: ", status.message()));
  }
  if (records != part.records) {
    return Unusable(path, absl::StrCat("has ", records, " records instead of ", part.records));
  }
  return std::nullopt;
}

uint64_t BytesOfFiles(const std::vector<PartFile>& files) {
  uint64_t bytes = 0;
  for (const PartFile& file : files) bytes += file.part.bytes;
  return bytes;
}

// Opens one file at a time, because a partition may have more files than a process may open.
Result<std::string> ReadJoined(const std::vector<PartFile>& files, uint64_t position,
                               size_t count) {
  std::string bytes;
  for (const auto& [path, part] : files) {
    if (position >= part.bytes) {
      position -= part.bytes;
      continue;
    }
    const Result<File> file = File::Open(path, File::Mode::kRead);
    if (!file.ok()) return file.error();
    const Result<std::string> piece = file.value().Read(
        position, std::min<uint64_t>(count - bytes.size(), part.bytes - position));
    if (!piece.ok()) return piece.error();
    bytes += piece.value();
    if (bytes.size() == count) break;
    position = 0;
  }
  return bytes;
}

}  // namespace

Result<std::set<std::string>> ListFolder(const std::string& folder) {
  std::set<std::string> names;
  std::error_code failure;
  for (std::filesystem::directory_iterator entry(folder, failure), end; entry != end;
       entry.increment(failure)) {
    names.insert(entry->path().filename().string());
  }
  names.erase("lost+found");
  if (!failure) return names;
  return Cannot("list", folder, failure.message());
}

Result<std::set<std::string>> ListBackupFiles(const std::string& folder) {
  Result<std::set<std::string>> names = ListFolder(folder);
  if (!names.ok() || std::all_of(names.value().begin(), names.value().end(), IsBackupFileName)) {
    return names;
  }
  return ClientError(google::rpc::ALREADY_EXISTS,
                     folder + " is kept, because it holds files that are not part of a backup");
}

std::optional<Error> RemoveBackupFiles(const std::string& folder) {
  const Result<std::set<std::string>> names = ListBackupFiles(folder);
  if (!names.ok()) return names.error();
  for (const std::string& name : names.value()) {
    if (auto error = RemoveFile(absl::StrCat(folder, "/", name))) return error;
  }
  return std::nullopt;
}

Result<BackupManifest> ReadManifest(const std::string& folder) {
  const std::string path = absl::StrCat(folder, "/", kManifestName);
  const Result<File> file = File::Open(path, File::Mode::kRead);
  if (!file.ok()) return file.error();
  const uint64_t size = file.value().size();
  const Result<std::string> beginning =
      file.value().Read(0, std::min<uint64_t>(size, kManifestLineBytesMax));
  if (!beginning.ok()) return beginning.error();
  if (const absl::Status status = CheckManifestPrefix(beginning.value()); !status.ok()) {
    Error error = Unusable(path, status.message());
    if (absl::IsUnimplemented(status)) error.code = google::rpc::UNIMPLEMENTED;
    return error;
  }
  if (size > kManifestBytesMax) return Unusable(path, "is larger than 64 MiB");
  const Result<std::string> text = file.value().Read(0, size);
  if (!text.ok()) return text.error();
  absl::StatusOr<BackupManifest> manifest = ParseManifest(text.value());
  if (!manifest.ok()) return Unusable(path, manifest.status().message());
  return *std::move(manifest);
}

std::optional<Error> WriteManifest(const std::string& folder, const BackupManifest& manifest) {
  const std::string text = FormatManifest(manifest);
  if (text.size() > kManifestBytesMax) {
    return ClientError(google::rpc::RESOURCE_EXHAUSTED,
                       "the topics have too many partitions and parts for one backup; make "
                       "several, or one without --base");
  }
  if (auto error = SyncFolder(folder)) return error;
  return ReplaceFile(absl::StrCat(folder, "/", kManifestName), text, File::Mode::kWritePrivate);
}

std::string RecordsPath(const std::string& folder, const BackupTopic& topic, size_t index) {
  return absl::StrCat(folder, "/", RecordsFileName(topic, index));
}

std::string EarlierPath(const std::string& folder, const BackupTopic& topic, size_t index,
                        size_t part) {
  return absl::StrCat(folder, "/", topic.id, "-", index, ".part", part + 1);
}

std::vector<PartFile> FilesOf(const std::string& folder, const BackupTopic& topic, size_t index) {
  const BackupPartition& partition = topic.partitions[index];
  std::vector<PartFile> files;
  files.reserve(partition.earlier.size() + 1);
  for (const BackupPart& part : partition.earlier) {
    files.push_back({EarlierPath(folder, topic, index, files.size()), part});
  }
  if (partition.digest.has_value()) {
    files.push_back({RecordsPath(folder, topic, index),
                     {partition.copied.bytes, partition.copied.records, *partition.digest}});
  }
  return files;
}

Result<Digest> ScanFiles(const std::vector<PartFile>& files, Offset end, const Session& session,
                         const EntryVisitor& visit) {
  const uint64_t total = BytesOfFiles(files);
  // The digest of a single file is known, so its bytes are hashed only once.
  const bool single = files.size() == 1;
  Sha256 whole;
  RecordImageParser parser(end);
  for (size_t number = 0; number < files.size(); ++number) {
    const auto on_piece = [&](absl::string_view piece) {
      if (!single) whole.Add(piece);
      session.ShowProgress(absl::StrCat(visit ? "read " : "verify ", files[number].path),
                           parser.position(), total);
    };
    const auto on_entry = [&](const ImageEntry& entry) {
      if (visit) visit(number, entry);
    };
    if (auto error = ScanPart(files[number], parser, on_piece, on_entry)) return *error;
  }
  return single ? files[0].part.digest : whole.Finish();
}

Result<Digest> CheckRecords(const std::string& folder, const BackupTopic& topic, size_t index,
                            const Session& session, const EntryVisitor& visit) {
  const BackupPartition& partition = topic.partitions[index];
  if (!partition.digest.has_value()) {
    return Unusable(RecordsPath(folder, topic, index),
                    "is incomplete: the backup has not finished");
  }
  return ScanFiles(FilesOf(folder, topic, index), partition.end, session, visit);
}

std::optional<std::vector<Digest>> CheckTopic(const std::string& folder, const BackupTopic& topic,
                                              const Session& session) {
  std::vector<Digest> digests;
  for (size_t index = 0; index < topic.partitions.size(); ++index) {
    const Result<Digest> digest = CheckRecords(folder, topic, index, session);
    if (digest.ok()) {
      digests.push_back(digest.value());
      continue;
    }
    session.GiveUp(absl::StrCat("verify ", topic.name, ":", index), digest.error(),
                   kBadBackupAdvice);
    // All later partitions of an interrupted backup are incomplete too.
    if (!topic.partitions[index].digest.has_value()) break;
  }
  if (digests.size() < topic.partitions.size()) return std::nullopt;
  return digests;
}

PartWriter::PartWriter(const std::string& path)
    : file_(File::Open(path, File::Mode::kWritePrivate)) {
  if (!file_.ok()) error_ = file_.error();
}

void PartWriter::AddApplication(absl::string_view bytes) {
  builder_.AddApplication(bytes);
  Write(builder_.Take());
}

void PartWriter::Add(const RecordView& record) {
  if (error_.has_value()) return;
  const absl::Status status = builder_.Add(record);
  if (!status.ok()) error_ = Unusable("a record is malformed:", status.message());
  ++records_;
  // A builder keeps the memory of its largest record, and many writers may be open.
  const bool large = record.bytes.size() > kImageBatchBytes;
  Write(large ? std::exchange(builder_, RecordImageBuilder()).Finish() : builder_.Take());
}

Result<BackupPart> PartWriter::Finish() {
  Write(builder_.Finish());
  if (auto error = error_.has_value() ? error_ : file_.value().Sync()) return *error;
  return BackupPart{file_.value().size(), records_, hash_.Finish()};
}

void PartWriter::Write(const std::string& bytes) {
  if (bytes.empty() || error_.has_value()) return;
  hash_.Add(bytes);
  error_ = file_.value().Append(bytes);
}

UploadSource JoinFiles(std::vector<PartFile> files) {
  const uint64_t size = BytesOfFiles(files);
  return {size, [files = std::move(files)](uint64_t position, size_t count) {
            return ReadJoined(files, position, count);
          }};
}

void WarnOfGaps(const BackupManifest& manifest, const Session& session) {
  if (manifest.lacks_topics) session.Warn("this backup lacks topics that could not be read");
  if (manifest.stale) {
    session.Warn(
        "this backup was taken without a leader or controller, as by --stale-ok or quorumd dump: "
        "it may be old, and lack committed records");
  }
}

void WarnOfRemoteLook(const std::string& path, const char* instead, const Session& session) {
  const absl::string_view first = absl::string_view(path).substr(0, path.find('/'));
  const size_t colon = first.find(':');
  if (colon == absl::string_view::npos || colon == 0) return;
  const bool is_time = absl::ascii_isdigit(static_cast<unsigned char>(first[colon - 1])) &&
                       absl::ascii_isdigit(static_cast<unsigned char>(path[colon + 1]));
  if (is_time) return;
  session.Warn(absl::StrCat(path, " is a local path; ", instead,
                            ", or write ./ before it if you mean that"));
}

void TellTopic(const std::string& outcome, const BackupTopic& topic, const BackupManifest& manifest,
               const Session& session) {
  uint64_t records = 0;
  uint64_t bytes = 0;
  uint64_t from_base = 0;
  Json ends = Json::array();
  for (const BackupPartition& partition : topic.partitions) {
    records += partition.copied.records;
    bytes += partition.copied.bytes;
    for (const BackupPart& part : partition.earlier) {
      records += part.records;
      bytes += part.bytes;
      from_base += part.bytes;
    }
    ends.push_back(absl::StrCat(partition.end.value()));
  }
  Json object = {{"topic", topic.name},
                 {"topicId", absl::StrCat(topic.id)},
                 {"outcome", outcome},
                 {"recordCount", absl::StrCat(records)},
                 {"sizeBytes", absl::StrCat(bytes)},
                 {"endOffsets", ends}};
  std::string text =
      absl::StrCat(outcome, " ", topic.name, " (topic id ", topic.id, "): partitions ",
                   topic.partitions.size(), ", records ", records, ", bytes ", bytes);
  if (from_base > 0) {
    object["baseBytes"] = absl::StrCat(from_base);
    absl::StrAppend(&text, " (", from_base, " from the base)");
  }
  if (manifest.lacks_topics) object["lacksTopics"] = true;
  session.Tell(object, text);
}

}  // namespace quorum::client::quorumctl
