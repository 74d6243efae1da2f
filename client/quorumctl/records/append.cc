#include <chrono>
#include <limits>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "base/text/byte_source.h"
#include "base/text/shown.h"
#include "client/partitioner.h"
#include "client/producer.h"
#include "client/quorumctl/cli/stop_signals.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/records/append_import.h"
#include "client/quorumctl/records/append_lines.h"
#include "client/quorumctl/records/append_report.h"
#include "client/quorumctl/records/reading.h"

namespace quorum::client::quorumctl {
namespace {

// No node takes a larger record.
constexpr size_t kValueFileBytesMax = size_t{8} << 20;

// How long the appends in flight may take after a signal.
constexpr Duration kTimeAfterSignal = std::chrono::seconds(3);

constexpr char kNothingCounted[] = "0 committed, 0 refused, 0 unknown\n";

constexpr char kAppendHelp[] = R"(Append records to a partition, and wait for the commit.

Examples:
  quorumctl append orders:0 v1 v2 v3
  quorumctl append orders --key=k1 v1
  quorumctl append orders --key=k1 --tombstone
  quorumctl append orders --key=k1 --value-file=order.pdf
  seq 1000 | quorumctl append orders:0 --batch=100
  quorumctl append orders:0 --expected-offset=17 v1
  quorumctl append orders --key=k1 --expected-offset=17 --same-keys v1
  quorumctl append orders:0 --producer=controller v1
  quorumctl append orders:0 --header=source=import v1
  echo k1:v1 | quorumctl append orders --key-separator=:
  echo k1:NULL | quorumctl append orders --key-separator=: --null-marker=NULL
  echo '{"keyText":"k1","valueText":"v1"}' | quorumctl append orders --input=json
  quorumctl tail orders:0 --until-end -o json | quorumctl append copy:0 --input=json
  quorumctl tail orders --until-end -o json | quorumctl append copy --input=json --keep-partitions

Batches:
  - Values on the command line form one atomic batch.
  - Without such values, each line of standard input is a record, and a batch ends after --batch
    lines, when the input pauses, or at the size limit.
  - A batch is retried until --timeout, and deduplicated, so it is appended exactly once or not
    at all.

Failures:
  - The command stops at Ctrl-C, and at the first line that is invalid or not committed. The
    error names that line. All earlier lines are in the log.
  - No later line is in the log if the named line was invalid or unreadable, or was refused in an
    import into one partition.
  - After an unknown outcome, the log may hold a prefix of the lines from there on, so resume
    with the first line that the log lacks.

Partitions:
  - Given a topic, each record needs a key, which picks the partition as in Kafka (murmur2).
  - With key.partitioner=prefix, only the key's first component counts.
  - If one partition fails, the others may already hold later lines. An import that resumes at
    the named line duplicates those, but each key ends up with the correct last value.
  - Without --keep-partitions, each record goes to the partition of its key's hash, and the
    command warns if that moves a record. With the flag, it warns if a key hashes to another
    partition, because lookups and tombstones would miss that key.

Input:
  - Unless --keep-bytes is given, Windows line endings and byte order marks are stripped, and
    UTF-16 is refused.
  - From plain lines, these endings and marks are stripped only if the first line has them too.
  - With --key-separator or --input=json, blank lines are skipped.
  - A line may have 16 MiB, or 50 MiB of JSON.
  - With --input=json, each line is an object as tail or list prints it: key and value in
    base64, or keyText and valueText as text; headers, each with a name and a value or
    valueText; and timestampMs.
  - A record without a value is a tombstone.
  - --producer fences earlier producers of the same name on the partitions that get records.

Output:
  - The command prints the offsets of the records: for standard input one line per partition, or
    with --verbose one line per batch.
  - With -o json, the command prints one object per batch, or with --summary one per partition
    and outcome.
  - The last line on standard error counts the records: N committed, N refused, N unknown.)";

struct AppendCommand : Command, Append {
  Target target;
  std::vector<std::string> values;
  std::optional<std::string> value_file;
  bool tombstone = false;
  std::string producer;
  std::optional<Offset> expected_offset;
  std::optional<Epoch> leader_epoch;
  std::optional<uint64_t> topic_id;
  std::string input_format;
  bool empty_as_tombstone = false;
  bool create = false;
  bool verbose = false;
  bool summary = false;

  bool reads_lines() const { return values.empty() && !tombstone && !value_file.has_value(); }

  void Declare(Options& options) override;
  std::string Check(const Globals& globals) override;
  Need Needs() const override {
    const auto role = producer.empty() ? v1::ACCESS_ROLE_WRITE : v1::ACCESS_ROLE_FENCE;
    return {create ? v1::ACCESS_ROLE_MANAGE : role, partition.topic};
  }
  ExitCode Run(Session& session) override;
};

void AppendCommand::Declare(Options& options) {
  options.TopicOrPartition(&target, "A partition, or a topic to partition the records by key")
      .Required();
  options.Text("VALUE,--value", &values, "The records of one batch; default: read standard input");
  options.Text("--key", &key, "The key of each record");
  options.Flag("--tombstone", &tombstone, "One record with --key and without a value")
      .Needs("--key")
      .Excludes("--value");
  options
      .Text("--value-file", &value_file,
            "One record whose value is this file, of at most 8 MiB; - is standard input")
      .PathOrDash()
      .Excludes("--value")
      .Excludes("--tombstone");
  const auto add_header = [this](const std::string& header) -> std::string {
    const size_t equals = header.find('=');
    if (equals == 0 || equals == std::string::npos) return "a header is NAME=VALUE";
    return Utf8Fault(
        headers.emplace_back(header.substr(0, equals), header.substr(equals + 1)).first);
  };
  options.Add("-H,--header", "A header NAME=VALUE for each record; may be repeated", add_header)
      .Repeated();
  const auto set_producer = [this](const std::string& name) {
    producer = name;
    return name.empty() || name.size() > 255 ? "a name has 1 to 255 bytes" : "";
  };
  options.Add("--producer", "Append under this name, and fence its earlier producers", set_producer)
      .Utf8();
  options.Number("--expected-offset", &expected_offset, 0, kOffsetMax + 1,
                 "Append only if no record is at or above this offset; not with standard input");
  options
      .Flag("--same-keys", &same_keys,
            "Only a record with the same key must break --expected-offset")
      .Needs("--expected-offset")
      .Needs("--key");
  options
      .Number("--leader-epoch", &leader_epoch, 1, kOffsetMax,
              "The epoch that came with --expected-offset; refuse in any other")
      .Needs("--expected-offset");
  options
      .TopicId("--topic-id", &topic_id,
               "The topic id that came with --expected-offset; refuse with any other")
      .Needs("--expected-offset");
  options
      .Choice("--input", &input_format, {"lines", "json"},
              "Each line of standard input is a value, or a record as tail -o json prints it")
      .Default("lines");
  DeclareSeparator(options, &lines.key_separator, "Split each line into key and value here");
  options.Text("--null-marker", &lines.null_marker, "A line with this value is a tombstone");
  options.Flag("-Z,--empty-as-tombstone", &empty_as_tombstone, "An empty value is a tombstone")
      .Excludes("--null-marker");
  options.Flag("--keep-bytes", &lines.keep_bytes,
               "Keep carriage returns and byte order marks, and accept any encoding");
  options.Flag("--keep-partitions", &keep_partitions,
               "With --input=json: append each line to its \"partition\", even with a key");
  options.Flag("--create", &create, "Create the topic with default settings if it does not exist");
  options.Number("--batch", &batch, 1, 10000, "The maximum number of lines per batch").Default("1");
  options.Flag("-v,--verbose", &verbose, "Print the offsets of each batch, not only a summary");
  options.Flag("--summary", &summary, "With -o json, print only a summary too")
      .Env("QUORUM_APPEND_SUMMARY");
}

std::string AppendCommand::Check(const Globals&) {
  partition = {target.topic, target.partition.value_or(0)};
  to_topic = !target.partition.has_value();
  lines.json = input_format == "json";
  if (empty_as_tombstone) lines.null_marker = "";
  const bool splits = !lines.key_separator.empty();
  const bool marks = lines.null_marker.has_value();
  if (keep_partitions && !(lines.json && to_topic)) {
    return "--keep-partitions needs --input=json, and a TOPIC without a partition";
  }
  if (lines.json && marks) return "with --input=json, a record without a value is a tombstone";
  if (reads_lines() && expected_offset.has_value()) {
    return "--expected-offset needs records on the command line";
  }
  if (!reads_lines() && (lines.json || splits || marks)) {
    return "--input, --key-separator, --null-marker and -Z say how to read lines from standard "
           "input; leave out the records";
  }
  if (lines.json && (key.has_value() || !headers.empty() || splits)) {
    return "with --input=json, keys and headers come from the input; leave out their options";
  }
  if (key.has_value() && splits) {
    return "--key gives all records the same key, --key-separator one per line: use only one of "
           "them";
  }
  if (key.has_value() || splits || lines.json) return "";
  if (marks) return "a tombstone needs a key; add --key-separator or --key";
  if (!to_topic) return "";
  return "records without a key need TOPIC:PARTITION, such as orders:0; with --key, "
         "--key-separator or --input=json, the keys choose the partitions of a TOPIC";
}

std::string AttemptOf(const AppendCommand& command) {
  return absl::StrCat("append to ", text::Shown(command.target.ToString()));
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

ExitCode FailValueFile(const AppendCommand& command, Session& session, const absl::Status& status) {
  const bool unread = absl::IsUnavailable(status);
  session.Explain(
      absl::StrCat(AttemptOf(command),
                   unread ? ": the file cannot be read" : ": the file is too large"),
      std::string(status.message()),
      unread ? "check --value-file; nothing was sent" : "split the file; nothing was sent");
  session.streams.err << kNothingCounted;
  return unread ? ExitCode::kFailed : ExitCode::kRefused;
}

void AppendWords(const AppendCommand& command, Producer& producer, AppendReport& report) {
  AppendSpec spec{command.partition, {}, command.expected_offset, command.leader_epoch};
  spec.same_keys = command.same_keys;
  spec.topic_id = command.topic_id;
  for (const std::string& value : command.values) {
    spec.records.push_back(RecordFor(command));
    spec.records.back().set_value(value);
  }
  if (command.tombstone) spec.records.push_back(RecordFor(command));
  spec.partition.index = PartitionFor(command, spec.records.front());
  const AppendFacts facts{spec.partition.index, static_cast<int64_t>(spec.records.size())};
  producer.Append(std::move(spec), report.Expect(facts));
}

// Explains why the input has ended before `line`, although all appends were committed.
ExitCode FailInput(const AppendCommand& command, Session& session, const absl::Status& status,
                   int64_t line) {
  const bool unread = absl::IsUnavailable(status);
  std::string advice =
      "correct that line, then append it and the lines after it; the lines before it are counted "
      "below";
  if (unread) advice = absl::StrCat("fix the input, then append it from line ", line, " on");
  if (absl::IsFailedPrecondition(status)) {
    advice = "convert the input, or add --keep-bytes if it is not text; nothing was sent";
  }
  session.Explain(absl::StrCat(AttemptOf(command),
                               unread ? ": standard input cannot be read" : ": invalid input"),
                  std::string(status.message()), advice);
  return unread ? ExitCode::kFailed : ExitCode::kRefused;
}

// `topic` is needed only if the records choose their partitions.
ExitCode AppendAll(const AppendCommand& command, const Topic& topic, Session& session,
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
  if (command.to_topic) options.topic_ids[command.partition.topic] = topic.topic_id();
  if (call.on_retry) {
    options.on_retry = [&](const RetryNotice& notice) { report.NoteRetry(notice, call); };
  }
  absl::Status status;
  int64_t next_line = 0;
  {
    Producer producer(session.client, options);
    if (command.reads_lines()) {
      Import import(command, producer, report, signals);
      status = import.Run(input);
      next_line = import.next_line();
    } else {
      AppendWords(command, producer, report);
    }
    // The loop ends, because each append has its outcome at its deadline at the latest.
    while (!producer.Flush(kSignalCheckPeriod) && !signals.came()) {
    }
    producer.Close(kTimeAfterSignal);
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

ExitCode AppendCommand::Run(Session& session) {
  text::StreamSource stream(session.streams.in);
  text::ByteSource& input = session.streams.in_source ? *session.streams.in_source : stream;
  if (value_file.has_value()) {
    absl::StatusOr<std::string> value = session.ReadInput(*value_file, ReadValue);
    if (!value.ok()) return FailValueFile(*this, session, value.status());
    values = {*std::move(value)};
  }
  Result<Topic> topic = Topic();
  if (create) {
    topic = FindOrCreate(partition, session);
  } else if (to_topic) {
    topic = session.admin.DescribeTopic(partition.topic, session.Call());
  }
  if (topic.ok() && to_topic && topic.value().partition_count() == 0) {
    topic = ClientError(google::rpc::INTERNAL, "the node's answer has no number of partitions");
  }
  if (!topic.ok()) {
    const ExitCode code =
        session.Fail(CallKind::kRead, AttemptOf(*this), topic.error(), "quorumctl topic list");
    session.streams.err << kNothingCounted;
    return code;
  }
  partition_count = topic.value().partition_count();
  partitioner = PartitionerOf(topic.value());
  if (reads_lines() && session.streams.in_is_terminal) {
    session.streams.err << "type one record per line; Ctrl-D ends the input\n";
  }
  return AppendAll(*this, topic.value(), session, input);
}

const Verb<AppendCommand> kAppend("append", kAppendHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
