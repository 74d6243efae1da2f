#include "client/quorumctl/records/append_lines.h"

#include <algorithm>
#include <cstdint>

#include "absl/status/status.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/text/shown.h"
#include "client/partitioner.h"

namespace quorum::client::quorumctl {
namespace {

// No node takes a record above 8 MiB. In JSON, each of its bytes may need six, as in \u0001.
constexpr size_t kTextLineBytesMax = size_t{16} << 20;
constexpr size_t kJsonLineBytesMax = size_t{50} << 20;

constexpr size_t kMarkBytes = 3;

bool IsBlankLine(const text::Line& line) { return absl::StripAsciiWhitespace(line.text).empty(); }

}  // namespace

v1::Record RecordFor(const Append& command) {
  v1::Record record;
  if (command.key.has_value()) record.set_key(*command.key);
  for (const auto& [name, value] : command.headers) {
    v1::Header* header = record.add_headers();
    header->set_name(name);
    header->set_value(value);
  }
  return record;
}

uint32_t PartitionFor(const Append& command, const v1::Record& record) {
  if (!command.to_topic) return command.partition.index;
  return PartitionUnder(command.partitioner, record.key(), command.partition_count);
}

text::LineReader::Options ReaderOptionsFor(const LineFormat& format) {
  return {format.json ? kJsonLineBytesMax : kTextLineBytesMax, format.keep_bytes};
}

absl::StatusOr<std::optional<v1::Record>> LineParser::Parse(const text::Line& line) {
  auto parsed = command_.lines.json ? ParseJson(line) : ParseText(line);
  if (parsed.ok()) return parsed;
  return absl::InvalidArgumentError(
      absl::StrCat("line ", line.number, ": ", parsed.status().message()));
}

absl::string_view LineParser::ContentOf(const text::Line& line) {
  absl::string_view content = line.raw;
  if (command_.lines.keep_bytes) return content;
  if (line.number == 1 && command_.lines.key_separator.empty()) {
    drops_returns_ = line.crlf;
    drops_marks_ = line.marked;
  }
  constexpr char kDropped[] = "it is removed from all lines, unless you add --keep-bytes";
  constexpr char kKept[] = "it stays in the value, because the first line has none";
  if (line.marked) {
    if (drops_marks_) content.remove_prefix(kMarkBytes);
    Warn(Warning::kMark, line,
         absl::StrCat("begins with a byte order mark; ", drops_marks_ ? kDropped : kKept));
  }
  if (line.crlf) {
    if (drops_returns_) content.remove_suffix(1);
    Warn(Warning::kReturn, line,
         absl::StrCat("ends with a carriage return; ", drops_returns_ ? kDropped : kKept));
  }
  if (!line.terminated && absl::StrContains(line.text, '\r')) {
    Warn(Warning::kInnerReturn, line,
         "has carriage returns but no line feed, so it is one record; tr '\\r' '\\n' splits it");
  }
  return content;
}

absl::StatusOr<std::optional<v1::Record>> LineParser::ParseText(const text::Line& line) {
  absl::string_view value = ContentOf(line);
  // An empty file of Windows may have a mark.
  if (value.empty() && !line.terminated && line.number == 1) return std::nullopt;
  v1::Record record = RecordFor(command_);
  const std::string& separator = command_.lines.key_separator;
  if (!separator.empty()) {
    const size_t found = value.find(separator);
    if (found == absl::string_view::npos) {
      // A blank line with the separator is a record, because the separator may be a tab.
      if (IsBlankLine(line)) return std::nullopt;
      return absl::InvalidArgumentError(absl::StrCat("it has no key, because the separator \"",
                                                     text::Shown(separator), "\" is missing"));
    }
    record.set_key(value.data(), found);
    value.remove_prefix(found + separator.size());
  }
  if (command_.key.has_value() && line.number == 2) {
    Warn(Warning::kSameKey, line,
         "is another record of the same key, so the last line will be its value; --value-file=- "
         "stores the whole input as one value");
  }
  const std::optional<std::string>& marker = command_.lines.null_marker;
  if (!marker.has_value() || value != *marker) record.set_value(value.data(), value.size());
  partition_ = PartitionFor(command_, record);
  return record;
}

absl::StatusOr<std::optional<v1::Record>> LineParser::ParseJson(const text::Line& line) {
  if (IsBlankLine(line)) return std::nullopt;
  absl::StatusOr<JsonRecord> read = ParseJsonRecord(line.text);
  if (!read.ok()) return read.status();
  if (read->ttl.has_value()) {
    return absl::InvalidArgumentError(
        "it has a \"ttl\", and append would make the key permanent; use quorumctl import");
  }
  const size_t source = std::min<uint64_t>(read->partition.value_or(kSourcesMax), kSourcesMax);
  if (read->reset) {
    if (read->record.ByteSizeLong() > 0) {
      return absl::InvalidArgumentError("a record has no member \"reset\"");
    }
    const bool follows_records =
        source == kSourcesMax ? sources_.any() : sources_[source] || sources_[kSourcesMax];
    if (!follows_records) return std::nullopt;
    return absl::InvalidArgumentError(
        "it is a reset: the log was trimmed or replaced while tail read it, so the lines before it "
        "are incomplete or outdated; export again, or append the lines from here to an empty "
        "topic");
  }
  if (absl::Status status = ChoosePartition(*read, line); !status.ok()) return status;
  sources_.set(source);
  if (!read->warning.empty())
    Warn(Warning::kBase64, line, absl::StrCat("is probably a mistake: ", read->warning));
  return std::move(read->record);
}

absl::Status LineParser::ChoosePartition(const JsonRecord& read, const text::Line& line) {
  if (command_.keep_partitions) {
    if (!read.partition.has_value() || *read.partition >= command_.partition_count) {
      return absl::InvalidArgumentError(
          absl::StrCat("--keep-partitions needs a \"partition\" that the topic has: 0 to ",
                       command_.partition_count - 1));
    }
    partition_ = static_cast<uint32_t>(*read.partition);
    if (read.record.has_key() && PartitionFor(command_, read.record) != partition_) {
      Warn(Warning::kHash, line,
           absl::StrCat("stays in partition ", partition_, ", but its key hashes to partition ",
                        PartitionFor(command_, read.record),
                        ", where lookups and deletions by key go; if a hash chose the partitions, "
                        "leave out --keep-partitions"));
    }
    return absl::OkStatus();
  }
  if (command_.to_topic && !read.record.has_key()) {
    return absl::InvalidArgumentError(
        "it has no key that could choose a partition; such records need TOPIC:PARTITION or "
        "--keep-partitions");
  }
  partition_ = PartitionFor(command_, read.record);
  if (!read.partition.has_value()) return absl::OkStatus();
  // A copy of one partition into a named one is intended, but a merge of several may not be.
  if (!first_source_.has_value()) first_source_ = read.partition;
  if (*read.partition != (command_.to_topic ? partition_ : *first_source_)) {
    Warn(Warning::kPartition, line,
         absl::StrCat(
             "comes from partition ", *read.partition, " and ",
             command_.to_topic ? "its key moves it to" : "is merged with others in", " partition ",
             partition_,
             "; unless a hash chose the partitions, append TOPIC --keep-partitions prevents that"));
  }
  return absl::OkStatus();
}

void LineParser::Warn(Warning kind, const text::Line& line, absl::string_view message) {
  if (warned_[static_cast<size_t>(kind)]) return;
  warned_.set(static_cast<size_t>(kind));
  warnings_.push_back(absl::StrCat("line ", line.number, " ", message));
}

}  // namespace quorum::client::quorumctl
