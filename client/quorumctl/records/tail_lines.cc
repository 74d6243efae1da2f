#include "client/quorumctl/records/tail_lines.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "client/quorumctl/cli/json.h"
#include "service/base/text/shown.h"

namespace quorum::client::quorumctl {
namespace {

// "name=value,name", or "-" without headers.
std::string HeadersOf(const v1::Record& record) {
  std::string text;
  for (const v1::Header& header : record.headers()) {
    absl::StrAppend(&text, text.empty() ? "" : ",", text::Escaped(header.name()),
                    header.has_value() ? "=" : "", text::Escaped(header.value()));
  }
  return text.empty() ? "-" : text;
}

}  // namespace

std::string JsonLine(const PartitionName& partition, const TailRecord& record, JsonBytes form) {
  Json json = {{"topic", partition.topic},
               {"partition", partition.index},
               {"offset", absl::StrCat(record.offset.value())},
               {"leaderEpoch", absl::StrCat(record.leader_epoch.value())},
               {"timestampMs", absl::StrCat(record.timestamp_ms)}};
  if (record.record.has_key()) AddBytes("key", record.record.key(), form, &json);
  if (record.record.has_value()) AddBytes("value", record.record.value(), form, &json);
  Json& headers = json["headers"] = Json::array();
  for (const v1::Header& header : record.record.headers()) {
    headers.push_back(Json::object({{"name", header.name()}}));
    if (header.has_value()) AddBytes("value", header.value(), form, &headers.back());
  }
  return Line(json);
}

std::string TextLine(const Tail& command, const PartitionName& partition,
                     const TailRecord& record) {
  const std::string key = record.record.has_key() ? text::Escaped(record.record.key()) : "-";
  const std::string value =
      record.record.has_value() ? text::Escaped(record.record.value()) : "(tombstone)";
  const std::string epoch =
      command.print_epoch ? absl::StrFormat("  %5d", record.leader_epoch.value()) : "";
  const std::string headers =
      command.print_headers ? absl::StrFormat("%-12s  ", HeadersOf(record.record)) : "";
  std::string line =
      absl::StrFormat("%10d%s  %-12s  %s%s", record.offset.value(), epoch, key, headers, value);
  line.erase(line.find_last_not_of(' ') + 1);
  if (command.target.partition.has_value()) return line + "\n";
  return absl::StrFormat("%9d  %s\n", partition.index, line);
}

std::string TextTitle(const Tail& command) {
  return absl::StrCat(command.target.partition.has_value() ? "" : "PARTITION  ", "    OFFSET  ",
                      command.print_epoch ? "EPOCH  " : "", "KEY           ",
                      command.print_headers ? "HEADERS       " : "", "VALUE\n");
}

std::string RawLine(const Tail& command, const TailRecord& record) {
  const std::string key =
      command.key_separator.empty() ? "" : record.record.key() + command.key_separator;
  return absl::StrCat(key, record.record.value(), "\n");
}

}  // namespace quorum::client::quorumctl
