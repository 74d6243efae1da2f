#include "client/quorumctl/records/log_printer.h"

#include <ostream>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "client/quorumctl/cli/json.h"
#include "client/quorumctl/cli/messages.h"
#include "client/quorumctl/records/tail_lines.h"

namespace quorum::client::quorumctl {

void PrintTitle(const Tail& command, const Session& session) {
  // Printed to standard error, because a pipe should get records only.
  if (!session.json && !session.raw && session.streams.err_is_terminal) {
    session.streams.err << TextTitle(command);
  }
}

LogPrinter::LogPrinter(const Tail& command, PartitionName partition, const Session& session)
    : command_(command),
      partition_(std::move(partition)),
      session_(session),
      has_position_(!std::holds_alternative<TailFromEarliest>(command.from)) {}

void LogPrinter::Print(const std::vector<TailRecord>& records) {
  session_.ClearProgress();
  for (const TailRecord& record : records) session_.streams.out << LineOf(record);
  session_.streams.out << std::flush;
  has_position_ = true;
}

void LogPrinter::Print(const TailReset& reset) {
  Note(absl::StrCat(reset.snapshot ? "a snapshot follows, which replaces all records below offset "
                                   : "records were removed: the log goes on at offset ",
                    reset.offset.value()));
  told_piece_ = false;
  if (!session_.json || !has_position_) return;
  session_.streams.out << Line({{"topic", partition_.topic},
                                {"partition", partition_.index},
                                {"reset", reset.snapshot ? "snapshot" : "start"},
                                {"offset", absl::StrCat(reset.offset.value())}})
                       << std::flush;
}

void LogPrinter::NotePiece() {
  if (std::exchange(told_piece_, true)) return;
  Note(absl::StrCat("the uploaded bytes are not shown: quorumctl snapshot download ",
                    partition_.ToString(), " --to=FILE"));
}

void LogPrinter::Note(const std::string& text) const {
  session_.ClearProgress();
  if (!command_.target.partition.has_value()) session_.streams.err << partition_.ToString() << ": ";
  session_.streams.err << MessageLine(text) << "\n";
}

std::string LogPrinter::LineOf(const TailRecord& record) const {
  if (session_.json) return JsonLine(partition_, record, session_.json_bytes);
  return session_.raw ? RawLine(command_, record) : TextLine(command_, partition_, record);
}

}  // namespace quorum::client::quorumctl
