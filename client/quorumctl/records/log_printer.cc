#include "client/quorumctl/records/log_printer.h"

#include <ostream>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "base/text/shown.h"
#include "client/quorumctl/cli/json.h"
#include "client/quorumctl/cli/suggestion.h"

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

// `quorumctl append --input=json` reads this form.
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

std::string TextLine(const RecordReadCommand& command, const PartitionName& partition,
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

}  // namespace

void PrintTitle(const RecordReadCommand& command, const Session& session) {
  // Printed to standard error, because a pipe should get records only.
  if (session.json || session.raw || !session.streams.err_is_terminal) return;
  session.streams.err << (command.target.partition.has_value() ? "" : "PARTITION  ")
                      << "    OFFSET  " << (command.print_epoch ? "EPOCH  " : "")
                      << "KEY           " << (command.print_headers ? "HEADERS       " : "")
                      << "VALUE\n";
}

std::string RecordLine(const RecordReadCommand& command, const PartitionName& partition,
                       const TailRecord& record, const Session& session) {
  if (session.json) return JsonLine(partition, record, session.json_bytes);
  if (!session.raw) return TextLine(command, partition, record);
  const std::string& separator = command.key_separator;
  return absl::StrCat(separator.empty() ? "" : record.record.key(), separator,
                      record.record.value(), "\n");
}

LogPrinter::LogPrinter(const RecordReadCommand& command, PartitionName partition,
                       const Session& session)
    : command_(command),
      partition_(std::move(partition)),
      session_(session),
      has_position_(!std::holds_alternative<TailFromEarliest>(command.from)) {}

void LogPrinter::Print(const std::vector<TailRecord>& records) {
  session_.ClearProgress();
  for (const TailRecord& record : records) {
    session_.streams.out << RecordLine(command_, partition_, record, session_);
  }
  session_.streams.out << std::flush;
  has_position_ = true;
}

void LogPrinter::Print(const TailReset& reset, std::optional<uint64_t> topic_id) {
  Note(absl::StrCat(reset.snapshot ? "a snapshot follows, which replaces all records below offset "
                                   : "records were removed: the log continues at offset ",
                    reset.offset.value()));
  if (reset.kind == v1::SNAPSHOT_KIND_RESTORED) NoteRestored(topic_id);
  told_piece_ = false;
  has_gap_ |= has_position_ && !reset.snapshot;
  if (!session_.json || !has_position_) return;
  session_.streams.out << Line({{"topic", partition_.topic},
                                {"partition", partition_.index},
                                {"reset", reset.snapshot ? "snapshot" : "start"},
                                {"offset", absl::StrCat(reset.offset.value())}})
                       << std::flush;
}

void LogPrinter::NoteRestored(std::optional<uint64_t> topic_id) const {
  if (std::holds_alternative<TailFromTime>(command_.from)) {
    Note("restored records have no append times, so --since shows all of them");
  }
  const Offset* from = std::get_if<Offset>(&command_.from);
  if (from == nullptr || *from == Offset(0)) return;
  if (command_.topic_id.has_value() || !topic_id.has_value()) return;
  Note(absl::StrCat("the topic was restored; unless it is compacted, --id=", *topic_id,
                    " starts at offset ", from->value(), " instead"));
}

void LogPrinter::NoteBeyondEnd(Offset high_watermark) const {
  const Offset* from = std::get_if<Offset>(&command_.from);
  if (from == nullptr || *from <= high_watermark) return;
  Note(absl::StrCat("offset ", from->value(), " is beyond the end of the log, which is ",
                    high_watermark.value()));
}

void LogPrinter::NoteUploadedSnapshot() {
  if (std::exchange(told_piece_, true)) return;
  Note("the uploaded bytes are not shown: " +
       Suggest("snapshot download", {partition_.ToString()}, {"--to=FILE"}));
}

void LogPrinter::Note(const std::string& text) const {
  session_.ClearProgress();
  if (!command_.target.partition.has_value()) session_.streams.err << partition_.ToString() << ": ";
  session_.streams.err << session_.Message(text) << "\n";
}

}  // namespace quorum::client::quorumctl
