#include "client/quorumctl/backup_folder.h"

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "client/quorumctl/file.h"
#include "client/quorumctl/json.h"
#include "service/base/record_image.h"

namespace quorum::client::quorumctl {

namespace {

// Enough for about 400,000 partitions.
constexpr uint64_t kManifestBytesMax = uint64_t{64} << 20;
constexpr char kBeginning[] = "quorum-backup version=1 ";

using Fields = std::map<std::string, std::string>;

Error Unusable(const std::string& path, absl::string_view why) {
  return ClientError(google::rpc::DATA_LOSS, absl::StrCat(path, " ", why));
}

std::string SealOf(absl::string_view text) {
  return absl::StrCat("sha256=", DigestOf(text).ToHex(), "\n");
}

bool ParseHex(const std::string& text, std::string* bytes) {
  *bytes = absl::HexStringToBytes(text);
  return absl::BytesToHexString(*bytes) == text;
}

// For offsets and epochs, which have the same limit.
template <typename Position>
bool ParsePosition(const std::string& text, int64_t min, Position* position) {
  int64_t number = 0;
  if (!absl::SimpleAtoi(text, &number) || number < min || number >= kOffsetLimit.value()) {
    return false;
  }
  *position = Position(number);
  return true;
}

bool ParsePartition(Fields fields, BackupPartition* partition) {
  CopyState& copied = partition->copied;
  if (!ParsePosition(fields["end"], 1, &partition->end) ||
      !ParsePosition(fields["epoch"], 1, &partition->epoch) ||
      !absl::SimpleAtoi(fields["bytes"], &copied.bytes) ||
      !absl::SimpleAtoi(fields["records"], &copied.records)) {
    return false;
  }
  if (fields.count("sha256") == 0) {
    if (fields.count("last_epoch") > 0 &&
        !ParsePosition(fields["last_epoch"], 0, &copied.last_epoch)) {
      return false;
    }
    return absl::SimpleAtoi(fields["crc"], &copied.crc) &&
           ParsePosition(fields["next"], 0, &copied.next) &&
           ParseHex(fields["token"], &copied.token);
  }
  std::string digest;
  if (ParseHex(fields["sha256"], &digest)) partition->digest = Digest::FromBytes(digest);
  return partition->digest.has_value();
}

bool ParseLine(absl::string_view line, Manifest* manifest) {
  const std::pair<std::string, std::string> parts = absl::StrSplit(line, absl::MaxSplits(' ', 1));
  const std::string& kind = parts.first;
  Fields fields;
  for (const absl::string_view word : absl::StrSplit(parts.second, ' ', absl::SkipEmpty())) {
    const std::pair<std::string, std::string> field = absl::StrSplit(word, absl::MaxSplits('=', 1));
    fields.insert(field);
  }
  if (kind == "quorum-backup") return ParseHex(fields["cluster"], &manifest->cluster_id);
  if (kind == "topic") {
    BackupTopic& topic = manifest->topics.emplace_back(BackupTopic{fields["name"]});
    return !topic.name.empty() && absl::SimpleAtoi(fields["id"], &topic.id) &&
           absl::SimpleAtoi(fields["replicas"], &topic.replicas);
  }
  if (manifest->topics.empty()) return false;
  BackupTopic& topic = manifest->topics.back();
  if (kind == "partition") return ParsePartition(fields, &topic.partitions.emplace_back());
  topic.config = fields;
  return kind == "config";
}

std::string LineOf(const BackupPartition& partition) {
  const CopyState& copied = partition.copied;
  const std::string line =
      absl::StrCat("partition end=", partition.end.value(), " epoch=", partition.epoch.value(),
                   " bytes=", copied.bytes, " records=", copied.records);
  if (partition.digest.has_value()) {
    return absl::StrCat(line, " sha256=", partition.digest->ToHex(), "\n");
  }
  return absl::StrCat(line, " crc=", copied.crc, " next=", copied.next.value(),
                      " last_epoch=", copied.last_epoch.value(),
                      " token=", absl::BytesToHexString(copied.token), "\n");
}

}  // namespace

bool Manifest::complete() const {
  for (const BackupTopic& topic : topics) {
    for (const BackupPartition& partition : topic.partitions) {
      if (!partition.digest.has_value()) return false;
    }
  }
  return true;
}

Result<Manifest> ReadManifest(const std::string& folder) {
  const std::string path = absl::StrCat(folder, "/", kManifestName);
  const Result<File> file = File::Open(path, File::Mode::kRead);
  if (!file.ok()) return file.error();
  if (file.value().size() > kManifestBytesMax) return Unusable(path, "is larger than 64 MiB");
  const Result<std::string> read = file.value().Read(0, file.value().size());
  if (!read.ok()) return read.error();
  const absl::string_view text = read.value();
  if (!absl::StartsWith(text, kBeginning)) {
    return Unusable(path, "is not the manifest of a backup, or a newer quorumctl has written it");
  }
  const absl::string_view body = text.substr(0, text.rfind("sha256="));
  if (text.substr(body.size()) != SealOf(body)) {
    return Unusable(path, "is damaged: its last line is not the SHA-256 of the others");
  }
  Manifest manifest;
  size_t number = 0;
  for (const absl::string_view line : absl::StrSplit(body, '\n')) {
    ++number;
    if (!line.empty() && !ParseLine(line, &manifest)) {
      return Unusable(path, absl::StrCat("is malformed in line ", number));
    }
  }
  std::set<std::string> names;
  for (const BackupTopic& topic : manifest.topics) {
    if (topic.partitions.empty() || !names.insert(topic.name).second) {
      return Unusable(path, "names a topic twice, or without partitions");
    }
  }
  if (names.empty()) return Unusable(path, "names no topic");
  return manifest;
}

std::optional<Error> WriteManifest(const std::string& folder, const Manifest& manifest) {
  std::string text =
      absl::StrCat(kBeginning, "cluster=", absl::BytesToHexString(manifest.cluster_id), "\n");
  for (const BackupTopic& topic : manifest.topics) {
    absl::StrAppend(&text, "topic name=", topic.name, " id=", topic.id,
                    " replicas=", topic.replicas, "\nconfig");
    for (const auto& [name, value] : topic.config) absl::StrAppend(&text, " ", name, "=", value);
    text += "\n";
    for (const BackupPartition& partition : topic.partitions) text += LineOf(partition);
  }
  text += SealOf(text);
  if (text.size() > kManifestBytesMax) {
    return ClientError(google::rpc::RESOURCE_EXHAUSTED,
                       "the topics have too many partitions for one backup; make several");
  }
  Result<File> file =
      File::Open(absl::StrCat(folder, "/", kPartialManifestName), File::Mode::kWrite);
  if (!file.ok()) return file.error();
  if (auto error = file.value().Truncate(0)) return error;
  if (auto error = file.value().Append(text)) return error;
  return file.value().Publish(absl::StrCat(folder, "/", kManifestName));
}

std::string RecordsPath(const std::string& folder, const BackupTopic& topic, size_t index) {
  return absl::StrCat(folder, "/", topic.id, "-", index, ".records");
}

std::optional<Error> CheckRecords(const std::string& folder, const BackupTopic& topic, size_t index,
                                  const Session& session) {
  const BackupPartition& partition = topic.partitions[index];
  const std::string path = RecordsPath(folder, topic, index);
  if (!partition.digest.has_value())
    return Unusable(path, "is incomplete: the backup has not finished");
  const Result<File> file = File::Open(path, File::Mode::kRead);
  if (!file.ok()) return file.error();
  const uint64_t size = file.value().size();
  if (size != partition.copied.bytes) {
    return Unusable(path, absl::StrCat("is damaged: it has ", size, " bytes instead of ",
                                       partition.copied.bytes));
  }
  Sha256 hash;
  RecordImageParser parser(partition.end);
  uint64_t records = 0;
  const auto error = file.value().Scan([&](absl::string_view piece) {
    hash.Add(piece);
    if (parser.status().ok()) parser.Feed(piece);
    while (const ImageEntry* entry = parser.Next()) records += entry->records.size();
    session.ShowProgress(absl::StrCat("verify ", topic.name, ":", index), parser.position(), size);
  });
  if (error.has_value()) return error;
  if (hash.Finish() != *partition.digest) {
    return Unusable(path, "is damaged: its SHA-256 is not the one in the manifest");
  }
  if (const absl::Status status = parser.Finish(); !status.ok()) {
    return Unusable(path, absl::StrCat("is malformed: ", status.message()));
  }
  if (records != partition.copied.records) {
    return Unusable(
        path, absl::StrCat("has ", records, " records instead of ", partition.copied.records));
  }
  return std::nullopt;
}

void TellTopic(const std::string& outcome, const BackupTopic& topic, const Session& session) {
  uint64_t records = 0;
  uint64_t bytes = 0;
  Json ends = Json::array();
  for (const BackupPartition& partition : topic.partitions) {
    records += partition.copied.records;
    bytes += partition.copied.bytes;
    ends.push_back(absl::StrCat(partition.end.value()));
  }
  session.Tell({{"topic", topic.name},
                {"topicId", absl::StrCat(topic.id)},
                {"outcome", outcome},
                {"recordCount", absl::StrCat(records)},
                {"sizeBytes", absl::StrCat(bytes)},
                {"endOffsets", ends}},
               absl::StrCat(outcome, " ", topic.name, " (topic id ", topic.id, "): partitions ",
                            topic.partitions.size(), ", records ", records, ", bytes ", bytes));
}

}  // namespace quorum::client::quorumctl
