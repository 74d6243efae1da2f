#include <istream>
#include <string>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "client/producer.h"
#include "client/quorumctl/append_lines.h"
#include "client/quorumctl/append_report.h"
#include "client/quorumctl/verbs.h"

namespace quorum::client::quorumctl {
namespace {

void AppendWords(const Append& command, Producer* producer, AppendReport* report) {
  AppendSpec spec{command.partition, {}, command.expected_offset};
  for (const std::string& value : command.values) {
    spec.records.push_back(RecordFor(command));
    spec.records.back().set_value(value);
  }
  if (command.tombstone) spec.records.push_back(RecordFor(command));
  const auto records = static_cast<int64_t>(spec.records.size());
  producer->Append(std::move(spec), report->Expect(records));
}

// Returns the fault of the line that ended the input; empty if every line was a record.
std::string AppendLines(const Append& command, Session& session, Producer* producer,
                        AppendReport* report) {
  if (session.streams.in_is_terminal) {
    session.streams.err << "type one record per line; Ctrl-D ends the input\n";
  }
  AppendSpec spec{command.partition, {}};
  std::string line;
  std::string wrong;
  int64_t number = 0;
  for (bool more = true; more && !report->failed();) {
    more = static_cast<bool>(std::getline(session.streams.in, line));
    if (more) {
      ++number;
      auto read = ReadLine(command, line);
      if (const std::string* why = std::get_if<std::string>(&read)) {
        wrong = absl::StrCat("line ", number, ": ", *why);
        more = false;
      } else {
        spec.records.push_back(std::move(*std::get_if<v1::Record>(&read)));
      }
    }
    const size_t records = spec.records.size();
    if (records == 0 || (more && records < command.batch)) continue;
    producer->Append(std::move(spec), report->Expect(static_cast<int64_t>(records)));
    spec = AppendSpec{command.partition, {}};
  }
  return wrong;
}

}  // namespace

ExitCode RunVerb(const Append& command, Session& session) {
  const CallOptions call = session.Call();
  const bool reads_lines = command.values.empty() && !command.tombstone;
  // A program may wait for the outcome of each batch, so JSON is summed up only on request.
  const bool sums_up = reads_lines && !command.verbose && (!session.json || command.summary);
  AppendReport report(command, session, /*each=*/!sums_up);
  ProducerOptions options;
  options.name = command.producer;
  options.timeout = call.timeout;
  if (call.on_retry) {
    options.on_retry = [&](const RetryNotice& notice) { report.NoteRetry(notice, call); };
  }
  Producer producer(session.client, options);
  std::string wrong;
  if (reads_lines) {
    wrong = AppendLines(command, session, &producer, &report);
  } else {
    AppendWords(command, &producer, &report);
  }
  // The loop ends, because each append has its outcome at its deadline at the latest.
  while (!producer.Flush(call.timeout)) {
  }
  report.Finish();
  session.ClearProgress();
  if (!wrong.empty()) {
    session.Explain(
        absl::StrCat("append to ", command.partition.ToString(), ": the input is wrong"), wrong,
        "correct that line, then append it and the lines after it; the lines before it "
        "are counted below");
  }
  session.streams.err << report.Summary() << "\n";
  if (report.code() != ExitCode::kDone || wrong.empty()) return report.code();
  return ExitCode::kRefused;
}

}  // namespace quorum::client::quorumctl
