// `quorumctl consume`: Consume (client/consume.h) with a command as its handler.

#include <poll.h>
#include <sys/resource.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/mutex.h"
#include "base/text/byte_source.h"
#include "client/consume.h"
#include "client/cpp/consume/consumer_group.h"
#include "client/quorumctl/cli/arguments.h"
#include "client/quorumctl/cli/stop_signals.h"
#include "client/quorumctl/cli/suggestion.h"
#include "client/quorumctl/consume/backlog_watch.h"
#include "client/quorumctl/consume/batch_command.h"
#include "client/quorumctl/consume/command_turns.h"
#include "client/quorumctl/consume/group_calls.h"
#include "client/quorumctl/consume/group_topics.h"
#include "client/quorumctl/consume/line_writer.h"
#include "client/quorumctl/consume/stray_members.h"
#include "client/quorumctl/lead/group_options.h"
#include "client/quorumctl/lead/job.h"
#include "client/quorumctl/lead/owned_command.h"
#include "client/quorumctl/lead/queued_warnings.h"
#include "client/quorumctl/lead/supervised_command.h"
#include "client/quorumctl/records/log_printer.h"
#include "client/quorumctl/records/reading.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kConsumeHelp[] =
    R"(Run a command for each batch of records, and resume where it stopped.

Examples:
  quorumctl consume orders --group=billing --create -o json-text -- ./charge
  quorumctl consume orders --group=shipping -o raw -- sh -c 'read -r id; ./ship "$id"'
  quorumctl consume orders --group=export --batch=1000 --until-end -o json -- ./upload

Batches:
  - The command gets one batch of one partition on standard input, in the formats of tail. It also
    gets the variables of quorumctl lead, where QUORUM_LEAD_TOPIC is the group.
  - Exit code 0 stores the position in the group, which is a compacted topic. Delivery is at least
    once, and in order within a partition.
  - Instances with the same group share the partitions. The commands of different partitions run at
    the same time, and batches beyond --parallel wait in their order.
  - A batch has one record, unless --batch allows more. That is far faster, but the command must
    then handle all its input. Without the option, a backlog above 1,000 records gets a warning.
  - Larger batches begin with one record, and double while they take less than a third of
    --kill-after and of the group's lead.timeout.ms.
  - --store-interval is faster, because no batch waits for its position's commit. A crash then
    repeats the batches of one interval, and one more. A stop or a move still repeats nothing.

Input:
  - --from and --since apply only to a partition without a stored position. After adding partitions,
    avoid --from=latest until each has a position, because the member would skip their records.
  - --since takes a time or an age, such as 2026-01-31T12:00Z or 2h. It uses the log append time,
    not a timestamp set by the producer.
  - A topic of keys needs history.ms. A deletion has no value in JSON, and is (tombstone) in text.
    With -o raw and --key-separator, a deletion is the key without a separator.

Output:
  - quorumctl copies each command's standard output in whole lines of up to 16 MiB, and stores the
    position after the copy. The unfinished line of a failed command is dropped.
  - Use --parallel=1 for binary output. The command then writes directly, as it does to a terminal.
  - All commands share standard error. With 2>&1 into a pipe, a message can land inside an output
    line of more than 4 KiB.

Events:
  - The command fails, or its output cannot be written: its partition pauses for 0.1 s to 10 s, and
    begins again with one record. So a bad record ends up failing alone, and the warning has the
    command that skips it.
  - The command exits before its descendants: the batch waits for them. Those that still run after
    --kill-after get SIGKILL, and the batch then counts as failed.
  - The partition moves, or quorumctl is asked to stop: the command gets no signal, so that it can
    finish. After --kill-after it gets SIGKILL, and its batch is repeated. For a slower command,
    raise both --kill-after and the group's lead.timeout.ms, which is 10s by default.
  - The partition is lost: the command gets SIGKILL at once, and its batch is repeated.
  - The member is blocked, as by a partition without a leader: it keeps waiting, and warns about
    every 10 s.
  - A supervisor signals all processes, as systemd does without KillMode=mixed: the batch is
    repeated, even if the command exits with 0.
  - A member crashes or loses its connection: its partitions move after the group's lead.grace.ms.
    Keep that equal to lead.timeout.ms, as in a new group. With a shorter grace, an old command may
    still run beside the new one, so the effects of a partition can lose their order.
  - Members have joined the group's topic under another name than the input's: they are not kept
    apart from this member, which warns of them at its start.

Exit codes:
  - With --until-end, a failed partition is not retried. The other partitions finish, and the exit
    code is then that of the first failed command.
  - With --until-end, 1 if a position is unreadable or its records are gone.
  - 127 if the command is not found, and 126 if it cannot start for another reason.
  - 141 if the reader of the output has gone. The batch that it has missed is not stored.)";

// A supervisor signals one process after the other, so the keeper's signal may still be to come.
constexpr Duration kKeeperSignalWait = std::chrono::milliseconds(250);
constexpr Duration kStrayLookupTime = std::chrono::seconds(2);

struct ConsumeCommand : RecordReadCommand {
  GroupTopics topics;
  Job job;
  ConsumeOptions consume;
  bool creates = false;
  std::string first;
  std::optional<int64_t> since_ms;
  std::optional<size_t> batch;
  std::optional<size_t> parallel;

  void Declare(Options& options) override {
    options.Topic(&topics.input_name, "The input").Required();
    options
        .NonEmpty("--group", &topics.group_name,
                  "The consumer group: a compacted topic of positions")
        .Utf8()
        .Required();
    options.Text("COMMAND", &job.words, "The program and its arguments, after --").Required();
    options.Flag("--create", &creates, "Create the group if it does not exist");
    options.Number("--batch", &batch, 1, 1'000'000, "The most records of a batch; default 1");
    options.Number("--parallel", &parallel, 1, 1'000'000,
                   "The most commands at a time; default: as many as ulimit -n allows");
    options.Choice("--from", &first, {"earliest", "latest"},
                   "Where a partition without a position starts; default earliest");
    DeclareInstant(options, "--since", &since_ms, "Start such a partition at this time or age")
        .Excludes("--from");
    options.Flag("--until-end", &consume.until_end,
                 "Stop when this member's partitions have reached their current ends");
    options
        .Time("--kill-after", &job.kill_after,
              "The time from a move, a stop or the command's exit to SIGKILL")
        .Default("5s");
    Option& interval = options.Value("--store-interval", &consume.store_interval,
                                     ParseTimeoutOrZero, "0 or a time of 1ms to 24h, such as 1s",
                                     "Store positions this often; default: after each batch");
    interval.type = "DURATION";
    DeclareMember(options, &consume.member);
    DeclareFormat(options);
  }

  std::string Check(const Globals& globals) override {
    consume.batch_records_max = batch.value_or(1);
    if (first == "latest") consume.start = TailFromLatest{};
    if (since_ms.has_value()) consume.start = TailFromTime{*since_ms};
    const std::string fault = job.Check();
    return fault.empty() ? RecordReadCommand::Check(globals) : fault;
  }
  Need Needs() const override { return {v1::ACCESS_ROLE_FENCE, topics.group_name}; }
  ExitCode Run(Session& session) override;
};

// The key of Error::metadata that carries a command's exit code through Consume. Its value is empty
// if the failure needs no further message.
constexpr char kExitCodeDetail[] = "exit_code";

Error CommandError(const std::string& message, const std::string& exit_code) {
  Error error = ClientError(google::rpc::ABORTED, message);
  error.metadata[kExitCodeDetail] = exit_code;
  return error;
}

// For a batch that was not handled, but whose records are not to blame.
Error InterruptedError() { return WithoutSkipAdvice(CommandError("it was interrupted", "")); }

bool IsInterruption(const Error& error) {
  return error.metadata.count(kExitCodeDetail) > 0 && error.Detail(kExitCodeDetail).empty();
}

// These signals come from outside. One may reach the command before quorumctl gets its own.
bool IsFromOutside(int exit_code) {
  const int number = exit_code - 128;
  return number == SIGTERM || number == SIGINT || number == SIGHUP || number == SIGPIPE;
}

// Without requested events, poll reports only errors and hangups.
bool HasLostReader(int descriptor) {
  pollfd output = {descriptor, 0, 0};
  return poll(&output, 1, 0) > 0;
}

size_t CommandsThatFilesAllow() {
  rlimit limit = {};
  getrlimit(RLIMIT_NOFILE, &limit);
  const size_t files = std::min<rlim_t>(limit.rlim_cur, 1'000'000);
  // For the connections to the nodes, and for the start of one command.
  const size_t reserve = std::max<size_t>(64, files / 8);
  return std::max<size_t>((files - std::min(files, reserve)) / BatchCommand::kOpenFiles, 1);
}

class ConsumeVerbRun {
 public:
  ConsumeVerbRun(const ConsumeCommand& command, Session& session, const StopSignals& signals)
      : command_(command),
        session_(session),
        signals_(signals),
        turns_(command.parallel.value_or(CommandsThatFilesAllow())),
        backlog_(session.admin, command.topics.input_name) {}

  ExitCode Run();

 private:
  struct Outcome {
    SupervisedCommand::End end;
    BatchCommand::Faults faults;
  };

  // These run on the threads of the partitions.
  std::optional<Error> Handle(const Batch& batch);
  std::string InputOf(const Batch& batch);
  Outcome RunCommand(const Batch& batch);
  std::optional<Error> Judge(const Batch& batch, const Outcome& outcome);
  bool IsStopping() const { return signals_.came() || final_code_ != 0; }
  bool IsInterrupted(const Batch& batch) const {
    return IsStopping() || batch.state() != Shard::State::kOwned;
  }

  void TellWarnings();
  ExitCode Fail(const Error& error);

  const ConsumeCommand& command_;
  Session& session_;
  const StopSignals& signals_;
  CommandTurns turns_;
  BacklogWatch backlog_;
  // Empty if the commands inherit the output.
  std::optional<LineWriter> writer_;
  QueuedWarnings warnings_;
  // Guards the streams of the session. A thread must not wait for it while its command runs.
  Mutex streams_mutex_;
  // The exit code of the first failure that no retry can mend, or 0.
  std::atomic<int> final_code_{0};
  std::atomic<bool> told_restored_{false};
  std::atomic<bool> told_deletion_{false};
};

std::string ConsumeVerbRun::InputOf(const Batch& batch) {
  const Topic& input = command_.topics.input;
  const PartitionName partition{command_.topics.input_name, batch.partition()};
  const int index = static_cast<int>(batch.partition());
  if (command_.since_ms.has_value() && index < input.origins_size() &&
      batch.records().front().offset < Offset(input.origins(index).offset()) &&
      !told_restored_.exchange(true)) {
    warnings_.Add("restored records have no append times, so --since includes all of them");
  }
  const bool has_raw_deletions = session_.raw && IsCompacted(input);
  std::string lines;
  for (const TailRecord& record : batch.records()) {
    if (!has_raw_deletions || record.record.has_value()) {
      lines += RecordLine(command_, partition, record, session_);
    } else if (!command_.key_separator.empty()) {
      absl::StrAppend(&lines, record.record.key(), "\n");
    } else {
      lines += '\n';
      if (told_deletion_.exchange(true)) continue;
      warnings_.Add("-o raw shows a deletion as an empty line; use -o json or --key-separator");
    }
  }
  return lines;
}

ConsumeVerbRun::Outcome ConsumeVerbRun::RunCommand(const Batch& batch) {
  const Job& job = command_.job;
  const std::string input = InputOf(batch);
  for (;;) {
    BatchCommand kept(job, batch, input, writer_.has_value() ? &*writer_ : nullptr);
    SupervisedCommand::End end = AwaitWhileOwned(
        kept, batch, {[this] { return IsStopping(); }, /*sends_sigterm=*/false, job.kill_after});
    if (end.code == 0 && !end.got_stop_signal && signals_.came()) {
      end.got_stop_signal = kept.AwaitStopSignal(kKeeperSignalWait);
    }
    // The keeper may have reached its deadline just before it heard that the lease was renewed.
    if (!end.stopped || IsInterrupted(batch)) return {end, kept.faults()};
  }
}

std::optional<Error> ConsumeVerbRun::Handle(const Batch& batch) {
  if (!command_.batch.has_value() && backlog_.Exceeds(batch)) {
    warnings_.Add(
        absl::StrCat("more than ", BacklogWatch::kRecordsMax,
                     " records wait, and the command runs once for each; if it handles "
                     "all lines of its input, add --batch=1000, and otherwise --batch=1"));
  }
  Outcome outcome;
  const auto gives_up = [&] {
    // The wait for a turn says nothing about the command's speed.
    batch.RestartClock();
    return IsInterrupted(batch);
  };
  const auto attempt = [&] {
    outcome = RunCommand(batch);
    return LimitAdvice(outcome.end.start_error) == nullptr;
  };
  if (!turns_.Run(gives_up, attempt)) return InterruptedError();
  const SupervisedCommand::End& end = outcome.end;
  if (end.start_error != 0 || end.killed_descendants) {
    MutexLock lock(&streams_mutex_);
    if (final_code_ == 0) {
      if (end.start_error != 0) final_code_ = end.code;
      command_.job.Report(session_, command_.topics.What(session_), end);
    }
  }
  // A command that writes directly fails in its own way if the reader has gone.
  if (outcome.faults.output == EPIPE ||
      (end.code != 0 && !writer_.has_value() && HasLostReader(session_.streams.out_descriptor))) {
    if (int none = 0; final_code_.compare_exchange_strong(none, 128 + SIGPIPE)) {
      warnings_.Add("the reader of the output has gone, so this member leaves its group");
    }
    return InterruptedError();
  }
  return Judge(batch, outcome);
}

std::optional<Error> ConsumeVerbRun::Judge(const Batch& batch, const Outcome& outcome) {
  const SupervisedCommand::End& end = outcome.end;
  if (end.start_error != 0) return InterruptedError();
  if (end.stopped) {
    const bool is_lost = batch.state() == Shard::State::kLost;
    warnings_.Add(absl::StrCat(
        "the command for ", command_.topics.input_name, ":", batch.partition(), " was killed ",
        is_lost ? "because the partition is lost" : "after --kill-after",
        outcome.faults.output == ETIMEDOUT ? " while its output waited for the reader" : "",
        ", so its batch will be repeated"));
    return InterruptedError();
  }
  if (const int fault = outcome.faults.input; fault != 0) {
    return WithoutSkipAdvice(
        CommandError(absl::StrCat("no memory file for the batch: ", std::strerror(fault)), "1"));
  }
  if (const int fault = outcome.faults.output; fault != 0) {
    return WithoutSkipAdvice(
        CommandError(absl::StrCat("cannot write the output: ", std::strerror(fault)), "1"));
  }
  // Many programs give up their work at such a signal, and still exit with 0.
  if (end.code == 0 && end.got_stop_signal) {
    warnings_.Add(absl::StrCat("a stop signal has reached the command for ",
                               command_.topics.input_name, ":", batch.partition(),
                               ", so its batch will be repeated; signal only quorumctl, as with "
                               "systemd's KillMode=mixed"));
    return InterruptedError();
  }
  if (end.code == 0 && end.killed_descendants) {
    return WithoutSkipAdvice(CommandError("its processes were killed before they had ended", "1"));
  }
  if (end.code == 0) return std::nullopt;
  const Error error = CommandError(absl::StrCat("exit code ", end.code), absl::StrCat(end.code));
  if (signals_.came() || end.lost_keeper || IsFromOutside(end.code)) {
    return WithoutSkipAdvice(error);
  }
  return error;
}

void ConsumeVerbRun::TellWarnings() {
  MutexLock lock(&streams_mutex_);
  warnings_.Tell(session_);
}

ExitCode ConsumeVerbRun::Run() {
  const Streams& streams = session_.streams;
  if (streams.out_descriptor >= 0 && !streams.out_is_terminal && command_.parallel != size_t{1}) {
    writer_.emplace(streams.out_descriptor);
    if (const int fault = writer_->start_error(); fault != 0) {
      return session_.Abort(ExitCode::kFailed, command_.topics.What(session_),
                            absl::StrCat("no thread for the output: ", std::strerror(fault)),
                            LimitAdvice(EAGAIN));
    }
  }
  ConsumeOptions options = command_.consume;
  options.timeout = session_.timeout;
  options.batch_time_max = command_.job.kill_after;
  options.cancelled = [this] {
    TellWarnings();
    return IsStopping();
  };
  options.on_warning = [this](const std::string& warning) { warnings_.Add(warning); };
  options.on_error = [this](uint32_t, const Error& failure) {
    if (!IsInterruption(failure)) warnings_.Add(failure.message);
  };
  const std::optional<Error> error =
      Consume(session_.client, command_.topics.input_name, command_.topics.group_name, options,
              [this](const Batch& batch) { return Handle(batch); });
  TellWarnings();
  if (final_code_ != 0) return static_cast<ExitCode>(final_code_.load());
  return error.has_value() ? Fail(*error) : ExitCode::kDone;
}

ExitCode ConsumeVerbRun::Fail(const Error& error) {
  if (IsInterruption(error)) return ExitCode::kFailed;
  const GroupTopics& topics = command_.topics;
  const std::string what = topics.What(session_);
  const std::string look = Suggest("lag", {topics.input_name}, {"--group=" + topics.group_name});
  if (int code = 0; absl::SimpleAtoi(error.Detail(kExitCodeDetail), &code)) {
    session_.Explain(what + ": the command failed", error.message,
                     "remove the cause, and run consume again; it resumes at this batch");
    return static_cast<ExitCode>(code);
  }
  if (WhyGone(error).has_value()) {
    session_.Explain(what + ": failed", error.message, "see all partitions: " + look);
    return ExitCode::kFailed;
  }
  if (IsOwnLimit(error)) {
    return session_.Abort(ExitCode::kFailed, what, error.message, kOwnLimitAdvice);
  }
  return session_.Fail(CallKind::kRead, what, error, look);
}

// They may also be no consumers at all, so this member starts anyway, and does not wait long.
void WarnOfStrays(const GroupTopics& topics, const Session& session) {
  const GroupCalls calls(session.client, std::min(session.timeout, kStrayLookupTime));
  const auto owners =
      session.admin.DescribeOwners(topics.group_name, topics.input_name, calls.Call());
  if (!owners.ok()) return;
  const auto strays = FindStrayNames(calls, topics.group, topics.input_name, owners.value());
  if (!strays.ok()) return;
  for (const std::string& name : strays.value()) {
    const StrayText text = DescribeStrays(name, topics.group, topics.input_name);
    session.Warn(absl::StrCat(text.why, "; ", text.advice));
  }
}

ExitCode ConsumeCommand::Run(Session& session) {
  if (const auto failed = topics.Describe(session, creates)) return *failed;
  if (const auto fault = FindCoverageFault(topics.input, topics.group)) {
    return session.Abort(ExitCode::kRefused, topics.What(session), fault->why, fault->advice);
  }
  WarnOfStrays(topics, session);
  session.ClearProgress();
  // Nothing waits for this input, so a signal has nobody to wake.
  text::StreamSource unread(session.streams.in);
  const StopSignals signals(unread);
  return ConsumeVerbRun(*this, session, signals).Run();
}

const Verb<ConsumeCommand> kConsumeVerb("consume", kConsumeHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
