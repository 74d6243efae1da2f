#include <chrono>
#include <limits>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "client/producer.h"
#include "client/quorumctl/records/append_import.h"
#include "client/quorumctl/records/append_lines.h"
#include "client/quorumctl/records/append_report.h"
#include "client/quorumctl/cli/stop_signals.h"
#include "client/quorumctl/cli/verbs.h"
#include "service/base/text/byte_source.h"
#include "service/base/text/shown.h"

namespace quorum::client::quorumctl {
namespace {

// No node takes a larger record.
constexpr size_t kValueFileBytesMax = size_t{8} << 20;

// How long the appends that are on their way may take after a signal.
constexpr Duration kTimeAfterSignal = std::chrono::seconds(3);

constexpr char kNothingCounted[] = "0 committed, 0 refused, 0 unknown\n";

std::string AttemptOf(const Append& command) {
  return absl::StrCat("append to ", text::Shown(command.by_key ? command.partition.topic
                                                               : command.partition.ToString()));
}

absl::StatusOr<std::string> ReadValue(text::ByteSource& source) {
  std::string value;
  while (value.size() <= kValueFileBytesMax) {
    const auto got = source.Read(absl::InfiniteDuration(), &value);
    if (!got.ok()) return got.status();
    if (*got == text::ByteSource::Got::kEnd) return value;
  }
  return absl::OutOfRangeError("it has more than 8 MiB, and no node takes such a record");
}

absl::StatusOr<std::string> ReadValueFile(const std::string& path, text::ByteSource& input) {
  if (path == "-") return ReadValue(input);
  const auto file = text::DescriptorSource::Open(path);
  if (!file.ok()) return file.status();
  return ReadValue(**file);
}

ExitCode FailValueFile(const Append& command, Session& session, const absl::Status& status) {
  const bool unread = absl::IsUnavailable(status);
  session.Explain(
      absl::StrCat(AttemptOf(command),
                   unread ? ": the file cannot be read" : ": the file is too large"),
      absl::StrCat(text::Shown(*command.value_file), ": ", status.message()),
      unread ? "check --value-file; nothing was sent" : "split the file; nothing was sent");
  session.streams.err << kNothingCounted;
  return unread ? ExitCode::kFailed : ExitCode::kRefused;
}

void AppendWords(const Append& command, uint32_t partition_count, Producer& producer,
                 AppendReport& report) {
  AppendSpec spec{command.partition, {}, command.expected_offset};
  for (const std::string& value : command.values) {
    spec.records.push_back(RecordFor(command));
    spec.records.back().set_value(value);
  }
  if (command.tombstone) spec.records.push_back(RecordFor(command));
  spec.partition.index = PartitionFor(command, spec.records.front(), partition_count);
  const AppendFacts facts{spec.partition.index, static_cast<int64_t>(spec.records.size())};
  producer.Append(std::move(spec), report.Expect(facts));
}

// Explains why the input has ended before `line`, although all appends were committed.
ExitCode FailInput(const Append& command, Session& session, const absl::Status& status,
                   int64_t line) {
  const bool unread = absl::IsUnavailable(status);
  std::string advice =
      "correct that line, then append it and the lines after it; the lines before it are counted "
      "below";
  if (unread) advice = absl::StrCat("mend the input, then append it from line ", line, " on");
  if (absl::IsFailedPrecondition(status)) {
    advice = "convert the input, or add --keep-bytes if it is not text; nothing was sent";
  }
  session.Explain(absl::StrCat(AttemptOf(command),
                               unread ? ": standard input cannot be read" : ": the input is wrong"),
                  std::string(status.message()), advice);
  return unread ? ExitCode::kFailed : ExitCode::kRefused;
}

// `topic` is needed only if the keys choose the partitions.
ExitCode AppendAll(const Append& command, const Topic& topic, Session& session,
                   text::ByteSource& input) {
  const StopSignals signals(input);
  const CallOptions call = session.Call();
  // A program may wait for the outcome of each batch, so JSON is summed up only on request.
  const bool sums_up =
      command.reads_lines() && !command.verbose && (!session.json || command.summary);
  AppendReport report(command, session, /*each=*/!sums_up, input);
  ProducerOptions options;
  options.name = command.producer;
  options.timeout = call.timeout;
  options.stop_at_failure = true;
  // The report limits the memory instead, because a signal cannot end a wait of the producer.
  options.buffer_bytes_max = std::numeric_limits<size_t>::max() / 2;
  // Another topic of the same name may have another number of partitions.
  if (command.by_key) options.topic_ids[command.partition.topic] = topic.topic_id();
  if (call.on_retry) {
    options.on_retry = [&](const RetryNotice& notice) { report.NoteRetry(notice, call); };
  }
  absl::Status status;
  int64_t next_line = 0;
  {
    Producer producer(session.client, options);
    if (command.reads_lines()) {
      Import import(command, topic.partition_count(), producer, report, signals);
      status = import.Run(input);
      next_line = import.next_line();
    } else {
      AppendWords(command, topic.partition_count(), producer, report);
    }
    // The loop ends, because each append has its outcome at its deadline at the latest.
    while (!producer.Flush(kSignalCheckPeriod) && !signals.came()) {
    }
    // The end of the producer decides the appends that are left.
    producer.Flush(kTimeAfterSignal);
  }
  report.Finish();
  ExitCode code = report.code();
  // A failed append has an earlier line, and only the first line that fails is named.
  if (code == ExitCode::kDone && !status.ok()) {
    code = FailInput(command, session, status, next_line);
  } else if (code == ExitCode::kDone && signals.came() && command.reads_lines()) {
    session.streams.err << "quorumctl: a signal has ended the input before line " << next_line
                        << "\n";
  }
  session.streams.out.flush();
  session.streams.err << report.Summary() << std::endl;
  return code;
}

// An existing topic needs no controller, so it is looked for first.
Result<Topic> FindOrCreate(const PartitionName& partition, const Session& session) {
  Result<Topic> topic = session.admin.DescribeTopic(partition.topic, session.Call());
  if (topic.ok() || topic.error().reason != v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION) {
    return topic;
  }
  topic = session.admin.CreateTopic({partition.topic, partition.index + 1}, session.Call());
  if (topic.ok() || topic.error().reason != v1::ERROR_REASON_TOPIC_ALREADY_EXISTS) return topic;
  return session.admin.DescribeTopic(partition.topic, session.Call());
}

}  // namespace

ExitCode RunVerb(const Append& command, Session& session) {
  text::StreamSource stream(session.streams.in);
  text::ByteSource& input = session.streams.in_source ? *session.streams.in_source : stream;
  if (command.value_file.has_value()) {
    absl::StatusOr<std::string> value = ReadValueFile(*command.value_file, input);
    if (!value.ok()) return FailValueFile(command, session, value.status());
    Append with_value = command;
    with_value.value_file.reset();
    with_value.values = {*std::move(value)};
    return RunVerb(with_value, session);
  }
  Result<Topic> topic = Topic();
  if (command.create) {
    topic = FindOrCreate(command.partition, session);
  } else if (command.by_key) {
    topic = session.admin.DescribeTopic(command.partition.topic, session.Call());
  }
  if (topic.ok() && command.by_key && topic.value().partition_count() == 0) {
    topic = ClientError(google::rpc::INTERNAL, "the node's answer has no number of partitions");
  }
  if (!topic.ok()) {
    const ExitCode code =
        session.Fail(CallKind::kRead, AttemptOf(command), topic.error(), "quorumctl topic list");
    session.streams.err << kNothingCounted;
    return code;
  }
  if (command.reads_lines() && session.streams.in_is_terminal) {
    session.streams.err << "type one record per line; Ctrl-D ends the input\n";
  }
  return AppendAll(command, topic.value(), session, input);
}

}  // namespace quorum::client::quorumctl
