#include "base/backup/manifest.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "base/digest.h"
#include "base/ids.h"

namespace quorum {

namespace {

constexpr absl::string_view kManifestMagic = "quorum-backup version=";
constexpr absl::string_view kManifestByteOrderMark = "\xEF\xBB\xBF";
constexpr size_t kManifestFieldsMax = 32;

using ManifestFields = std::map<std::string, std::string>;

bool IsDecimal(absl::string_view text) {
  return !text.empty() && text.size() <= 20 &&
         text.find_first_not_of("0123456789") == absl::string_view::npos;
}

std::string SealOf(const Digest& digest) { return absl::StrCat("sha256=", digest.ToHex()); }

// Removes the first line from `text`, and returns it without its end.
absl::string_view TakeManifestLine(absl::string_view* text) {
  absl::string_view line = text->substr(0, text->find('\n'));
  text->remove_prefix(std::min(text->size(), line.size() + 1));
  // A file that was converted twice has two of them.
  while (absl::EndsWith(line, "\r")) line.remove_suffix(1);
  return line;
}

absl::Status CheckSeal(absl::string_view body, absl::string_view seal) {
  Sha256 hash;
  for (size_t number = 1; !body.empty(); ++number) {
    const absl::string_view line = TakeManifestLine(&body);
    if (line.empty()) {
      return absl::DataLossError(absl::StrCat("is damaged: line ", number, " is empty"));
    }
    if (line.size() > kManifestLineBytesMax) {
      return absl::DataLossError(absl::StrCat("is damaged: line ", number, " has more than ",
                                              kManifestLineBytesMax, " bytes"));
    }
    hash.Add(line);
    hash.Add("\n");
  }
  if (seal == SealOf(hash.Finish())) return absl::OkStatus();
  return absl::DataLossError("is damaged: its last line is not the SHA-256 of the others");
}

std::optional<Digest> ParseHexDigest(const std::string& text) {
  std::string bytes;
  return absl::HexStringToBytes(text, &bytes) ? Digest::FromBytes(bytes) : std::nullopt;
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

bool ParsePartitionLine(ManifestFields& fields, BackupPartition* partition) {
  CopyState& copied = partition->copied;
  if (!ParsePosition(fields["end"], 1, &partition->end) ||
      !ParsePosition(fields["epoch"], 1, &partition->epoch) ||
      !absl::SimpleAtoi(fields["bytes"], &copied.bytes) ||
      !absl::SimpleAtoi(fields["records"], &copied.records)) {
    return false;
  }
  if (fields.count("sha256") > 0) {
    partition->digest = ParseHexDigest(fields["sha256"]);
    return partition->digest.has_value();
  }
  if (fields.count("last_epoch") > 0 &&
      !ParsePosition(fields["last_epoch"], 0, &copied.last_epoch)) {
    return false;
  }
  return absl::SimpleAtoi(fields["crc"], &copied.crc) &&
         ParsePosition(fields["next"], 0, &copied.next) &&
         absl::HexStringToBytes(fields["token"], &copied.token);
}

bool ParseEarlierLine(ManifestFields& fields, BackupPartition* partition) {
  const std::optional<Digest> digest = ParseHexDigest(fields["sha256"]);
  if (!digest.has_value()) return false;
  BackupPart& part = partition->earlier.emplace_back(BackupPart{0, 0, *digest});
  return absl::SimpleAtoi(fields["bytes"], &part.bytes) &&
         absl::SimpleAtoi(fields["records"], &part.records);
}

// Takes the lines above the seal, one after the other.
class ManifestParser {
 public:
  // Returns the reason for a refusal, or nothing.
  std::string Add(absl::string_view line) {
    // Names and settings are shown in messages, so they must not hold control characters.
    if (!std::all_of(line.begin(), line.end(), absl::ascii_isprint)) {
      return "it is not printable ASCII";
    }
    const std::pair<absl::string_view, absl::string_view> parts =
        absl::StrSplit(line, absl::MaxSplits(' ', 1));
    ManifestFields fields;
    for (const absl::string_view word : absl::StrSplit(parts.second, ' ', absl::SkipEmpty())) {
      std::pair<std::string, std::string> field = absl::StrSplit(word, absl::MaxSplits('=', 1));
      if (!fields.insert(std::move(field)).second) return "it has a field twice";
      if (fields.size() > kManifestFieldsMax) {
        return absl::StrCat("it has more than ", kManifestFieldsMax, " fields");
      }
    }
    return AddFields(parts.first, fields);
  }

  absl::StatusOr<BackupManifest> Finish() {
    if (manifest_.topics.empty()) return absl::DataLossError("names no topic");
    if (LacksPartitions()) return absl::DataLossError("names a topic without partitions");
    return std::move(manifest_);
  }

 private:
  static std::string Unless(bool parsed) { return parsed ? "" : "a field is missing or wrong"; }

  bool LacksPartitions() const {
    return !manifest_.topics.empty() && manifest_.topics.back().partitions.empty();
  }

  std::string AddFields(absl::string_view kind, ManifestFields& fields) {
    if (!std::exchange(begun_, true)) {
      manifest_.lacks_topics = fields["topics"] == "readable";
      manifest_.all = fields["topics"] == "all" || manifest_.lacks_topics;
      manifest_.stale = fields["ends"] == "stale";
      if (fields.count("access") > 0) {
        manifest_.access = ParseHexDigest(fields["access"]);
        if (!manifest_.access.has_value()) return Unless(false);
      }
      return Unless(absl::HexStringToBytes(fields["cluster"], &manifest_.cluster_id));
    }
    if (kind == "topic") return AddTopic(fields);
    if (manifest_.topics.empty()) return "it belongs to no topic";
    BackupTopic& topic = manifest_.topics.back();
    if (kind == "config") {
      topic.config = std::move(fields);
      return "";
    }
    if (kind == "partition") {
      return Unless(ParsePartitionLine(fields, &topic.partitions.emplace_back()));
    }
    if (kind != "earlier") return "its first word is not known";
    if (topic.partitions.empty()) return "it belongs to no partition";
    if (topic.partitions.back().earlier.size() == kEarlierPartsMax) {
      return absl::StrCat("a partition has more than ", kEarlierPartsMax, " earlier parts");
    }
    return Unless(ParseEarlierLine(fields, &topic.partitions.back()));
  }

  std::string AddTopic(ManifestFields& fields) {
    if (LacksPartitions()) return "it follows a topic without partitions";
    BackupTopic& topic = manifest_.topics.emplace_back(BackupTopic{fields["name"]});
    const bool parsed = !topic.name.empty() && absl::SimpleAtoi(fields["id"], &topic.id) &&
                        absl::SimpleAtoi(fields["replicas"], &topic.replicas);
    if (parsed && !(names_.insert(topic.name).second && ids_.insert(topic.id).second)) {
      return "an earlier topic has the same name or id";
    }
    return Unless(parsed);
  }

  BackupManifest manifest_;
  bool begun_ = false;
  std::set<std::string> names_;
  std::set<uint64_t> ids_;
};

std::string LinesOfPartition(const BackupPartition& partition) {
  const CopyState& copied = partition.copied;
  std::string lines =
      absl::StrCat("partition end=", partition.end.value(), " epoch=", partition.epoch.value(),
                   " bytes=", copied.bytes, " records=", copied.records);
  if (partition.digest.has_value()) {
    absl::StrAppend(&lines, " sha256=", partition.digest->ToHex(), "\n");
  } else {
    absl::StrAppend(&lines, " crc=", copied.crc, " next=", copied.next.value(),
                    " last_epoch=", copied.last_epoch.value(),
                    " token=", absl::BytesToHexString(copied.token), "\n");
  }
  for (const BackupPart& part : partition.earlier) {
    absl::StrAppend(&lines, "earlier bytes=", part.bytes, " records=", part.records,
                    " sha256=", part.digest.ToHex(), "\n");
  }
  return lines;
}

}  // namespace

bool IsBackupFileName(const std::string& name) {
  if (name == kManifestName || name == kPartialManifestName || name == kAccessFileName) return true;
  using Halves = std::pair<absl::string_view, absl::string_view>;
  Halves file = absl::StrSplit(name, absl::MaxSplits('.', 1));
  const Halves partition = absl::StrSplit(file.first, absl::MaxSplits('-', 1));
  return IsDecimal(partition.first) && IsDecimal(partition.second) &&
         (file.second == "records" ||
          (absl::ConsumePrefix(&file.second, "part") && IsDecimal(file.second)));
}

std::string RecordsFileName(const BackupTopic& topic, size_t index) {
  return absl::StrCat(topic.id, "-", index, ".records");
}

bool BackupManifest::complete() const {
  for (const BackupTopic& topic : topics) {
    for (const BackupPartition& partition : topic.partitions) {
      if (!partition.digest.has_value()) return false;
    }
  }
  return true;
}

absl::Status CheckManifestPrefix(absl::string_view text) {
  if (absl::StartsWith(text, "\xFF\xFE") || absl::StartsWith(text, "\xFE\xFF")) {
    return absl::DataLossError("is encoded as UTF-16; convert it back to UTF-8");
  }
  text = absl::StripPrefix(text, kManifestByteOrderMark);
  if (!absl::ConsumePrefix(&text, kManifestMagic)) {
    return absl::DataLossError("is not the manifest of a backup");
  }
  if (absl::StartsWith(text, "1 ") || absl::StartsWith(text, "2 ")) return absl::OkStatus();
  return absl::UnimplementedError("has an unknown version; a newer quorumctl may have written it");
}

absl::StatusOr<BackupManifest> ParseManifest(absl::string_view text) {
  if (absl::Status status = CheckManifestPrefix(text); !status.ok()) return status;
  if (text.size() > kManifestBytesMax) return absl::DataLossError("is larger than 64 MiB");
  text = absl::StripTrailingAsciiWhitespace(absl::StripPrefix(text, kManifestByteOrderMark));
  absl::string_view body = text.substr(0, text.rfind('\n') + 1);
  if (absl::Status status = CheckSeal(body, text.substr(body.size())); !status.ok()) return status;
  ManifestParser parser;
  for (size_t number = 1; !body.empty(); ++number) {
    const std::string why = parser.Add(TakeManifestLine(&body));
    if (why.empty()) continue;
    return absl::DataLossError(absl::StrCat("is malformed in line ", number, ": ", why));
  }
  return parser.Finish();
}

std::string FormatManifest(const BackupManifest& manifest) {
  std::string topics;
  for (const BackupTopic& topic : manifest.topics) {
    absl::StrAppend(&topics, "topic name=", topic.name, " id=", topic.id,
                    " replicas=", topic.replicas, "\nconfig");
    for (const auto& [name, value] : topic.config) absl::StrAppend(&topics, " ", name, "=", value);
    topics += "\n";
    for (const BackupPartition& partition : topic.partitions) topics += LinesOfPartition(partition);
  }
  const char* scope = manifest.lacks_topics ? " topics=readable" : " topics=all";
  const std::string access =
      manifest.access.has_value() ? " access=" + manifest.access->ToHex() : "";
  std::string text = absl::StrCat(
      kManifestMagic, "2 cluster=", absl::BytesToHexString(manifest.cluster_id),
      manifest.all ? scope : "", access, manifest.stale ? " ends=stale\n" : "\n", topics);
  absl::StrAppend(&text, SealOf(DigestOf(text)), "\n");
  return text;
}

}  // namespace quorum
