// `quorumctl consume`: Consume (client/consume.h) with a command as its handler.

#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>

#include "absl/base/thread_annotations.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "client/consume.h"
#include "client/internal/consumer_group.h"
#include "client/quorumctl/cli/stop_signals.h"
#include "client/quorumctl/consume/group_topics.h"
#include "client/quorumctl/lead/group_options.h"
#include "client/quorumctl/lead/job.h"
#include "client/quorumctl/lead/owned_command.h"
#include "client/quorumctl/lead/supervised_command.h"
#include "client/quorumctl/records/log_printer.h"
#include "client/quorumctl/records/reading.h"
#include "service/base/mutex.h"
#include "service/base/text/byte_source.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kConsumeHelp[] =
    R"(Run a command for each batch of records, and resume where it stopped.

Examples:
  quorumctl consume orders --group=billing --create -o json-text -- ./charge
  quorumctl consume orders --group=billing --batch=1 -o raw -- sh -c 'read -r id; ./ship "$id"'
  quorumctl consume orders --group=export --until-end -o json -- ./upload

The command gets one batch of one partition on standard input, in the formats of tail. Its exit code
0 stores the position in the group, which is a compacted topic. Delivery is at least once, and in
order within a partition. Instances with the same group share the partitions, and the commands of
different partitions run at the same time.

Any other exit code pauses the partition, and its records are tried again after a back-off that
grows from 0.1 s to 10 s. The batches then begin with one record, and double with each success. So a
bad record ends up failing alone, and the warning has the command that skips it.

--from and --since apply only to a partition without a stored position. --since starts it at a time
or an age, such as 2026-01-31T12:00Z or 2h. It uses the log append time, not a timestamp set by the
producer.

The command gets the variables of quorumctl lead, where QUORUM_LEAD_TOPIC is the group. If its
partition moves or quorumctl is asked to stop, it gets no signal, so that it can finish. It gets
SIGKILL after --kill-after, or at once if the partition is lost, and its batch is repeated. So
choose a --batch that ends within that time. A longer batch needs three limits above its duration:
--kill-after, the group's lead.timeout.ms (10s by default), and for a stop also --timeout.

With --until-end, or if the command cannot start, the first failure ends consume. The exit code is
then the command's, 127 if the command is not found, 126 if it cannot start for another reason, or 1
if a position is unreadable or its records are gone.)";

struct ConsumeCommand : RecordReadCommand {
  GroupTopics topics;
  Job job;
  ConsumeOptions consume;
  bool creates = false;
  std::string first;
  std::optional<int64_t> since_ms;

  void Declare(Options& options) override {
    topics.Declare(options);
    options.Text("COMMAND", &job.words, "The program and its arguments, after --").Required();
    options.Flag("--create", &creates, "Create the group if it does not exist");
    options
        .Number("--batch", &consume.batch_records_max, 1, 1'000'000, "The most records of a batch")
        .Default("1000");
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
    DeclareMember(options, &consume.member);
    DeclareFormat(options);
  }

  std::string Check(const Globals& globals) override {
    if (first == "latest") consume.start = TailFromLatest{};
    if (since_ms.has_value()) consume.start = TailFromTime{*since_ms};
    const std::string fault = job.Check();
    return fault.empty() ? RecordReadCommand::Check(globals) : fault;
  }
  Need Needs() const override { return {v1::ACCESS_ROLE_FENCE, topics.group_name}; }
  ExitCode Run(Session& session) override;
};

// A file in memory. Unlike a pipe, it blocks nobody if the command ignores its input, and unlike a
// temporary file, it needs no writable directory.
class BatchFile {
 public:
  explicit BatchFile(absl::string_view bytes) {
    while (error_ == 0 && !bytes.empty()) {
      const ssize_t written = write(descriptor_, bytes.data(), bytes.size());
      if (written >= 0) bytes.remove_prefix(static_cast<size_t>(written));
      if (written < 0 && errno != EINTR) error_ = errno;
    }
  }
  ~BatchFile() {
    if (descriptor_ >= 0) close(descriptor_);
  }
  BatchFile(const BatchFile&) = delete;
  BatchFile& operator=(const BatchFile&) = delete;

  // The errno with which the file could not be made, or 0.
  int error() const { return error_; }
  // Returns the descriptor, positioned at the first byte.
  int Rewound() const {
    lseek(descriptor_, 0, SEEK_SET);
    return descriptor_;
  }

 private:
  const int descriptor_ = memfd_create("batch", MFD_CLOEXEC);
  int error_ = descriptor_ < 0 ? errno : 0;
};

// The key of Error::metadata that carries a command's exit code through Consume.
constexpr char kExitCodeDetail[] = "exit_code";

class ConsumeVerbRun {
 public:
  ConsumeVerbRun(const ConsumeCommand& command, Session& session, const StopSignals& signals)
      : command_(command), session_(session), signals_(signals) {}

  ExitCode Run();

 private:
  // These run on the threads of the partitions.
  std::optional<Error> Handle(const Batch& batch);
  SupervisedCommand::End RunCommand(const Batch& batch, const BatchFile& input);
  bool IsStopping();

  ExitCode Fail(const Error& error);

  const ConsumeCommand& command_;
  Session& session_;
  const StopSignals& signals_;
  // Also guards the streams of the session.
  Mutex mutex_;
  // The exit code of the first command that could not start.
  std::optional<int> start_failure_ ABSL_GUARDED_BY(mutex_);
};

bool ConsumeVerbRun::IsStopping() {
  MutexLock lock(&mutex_);
  return signals_.came() || start_failure_.has_value();
}

SupervisedCommand::End ConsumeVerbRun::RunCommand(const Batch& batch, const BatchFile& input) {
  const Job& job = command_.job;
  for (;;) {
    SupervisedCommand kept(job.words, VariablesOf(batch.grant()), batch.lease_end(), job.kill_after,
                           /*passes_input=*/true, input.Rewound());
    const SupervisedCommand::End end = AwaitWhileOwned(
        kept, batch, {[this] { return IsStopping(); }, /*sends_sigterm=*/false, job.kill_after});
    // The keeper may have reached its deadline just before it heard that the lease was renewed.
    if (!end.stopped || IsStopping() || batch.state() != Shard::State::kOwned) return end;
  }
}

std::optional<Error> ConsumeVerbRun::Handle(const Batch& batch) {
  const PartitionName partition{command_.topics.input_name, batch.partition()};
  std::string lines;
  for (const TailRecord& record : batch.records()) {
    lines += RecordLine(command_, partition, record, session_);
  }
  const BatchFile input(lines);
  if (input.error() != 0) {
    return ClientError(
        google::rpc::RESOURCE_EXHAUSTED,
        absl::StrCat("no memory file for the batch: ", std::strerror(input.error())));
  }
  const SupervisedCommand::End end = RunCommand(batch, input);
  MutexLock lock(&mutex_);
  if (!start_failure_.has_value())
    command_.job.Report(session_, command_.topics.What(session_), end);
  if (end.start_error != 0) start_failure_ = start_failure_.value_or(end.code);
  if (end.code == 0 && !end.stopped) return std::nullopt;
  if (end.stopped) {
    session_.Warn(absl::StrCat("the command for ", partition.ToString(), " was killed ",
                               batch.state() == Shard::State::kLost
                                   ? "because the partition is lost"
                                   : "after --kill-after",
                               ", so its batch will be repeated"));
  }
  Error error = ClientError(google::rpc::ABORTED, absl::StrCat("exit code ", end.code));
  // The records are not to blame for the two failures that have been explained above.
  const bool is_explained = end.stopped || end.start_error != 0;
  error.metadata[kExitCodeDetail] = is_explained ? "" : absl::StrCat(end.code);
  return error;
}

ExitCode ConsumeVerbRun::Run() {
  ConsumeOptions options = command_.consume;
  options.timeout = session_.timeout;
  options.cancelled = [this] { return IsStopping(); };
  options.on_error = [this](uint32_t, const Error& error) {
    if (error.metadata.count(kExitCodeDetail) > 0 && error.Detail(kExitCodeDetail).empty()) return;
    MutexLock lock(&mutex_);
    session_.Warn(error.message);
  };
  const std::optional<Error> error =
      Consume(session_.client, command_.topics.input_name, command_.topics.group_name, options,
              [this](const Batch& batch) { return Handle(batch); });
  MutexLock lock(&mutex_);
  if (start_failure_.has_value()) return static_cast<ExitCode>(*start_failure_);
  return error.has_value() ? Fail(*error) : ExitCode::kDone;
}

ExitCode ConsumeVerbRun::Fail(const Error& error) {
  const GroupTopics& topics = command_.topics;
  const std::string what = topics.What(session_);
  const std::string look =
      absl::StrCat("quorumctl lag ", topics.input_name, " --group=", topics.group_name);
  if (int code = 0; absl::SimpleAtoi(error.Detail(kExitCodeDetail), &code)) {
    session_.Explain(what + ": the command failed", error.message,
                     "remove the cause, and run consume again; it resumes at this batch");
    return static_cast<ExitCode>(code);
  }
  if (WhyGone(error).has_value()) {
    session_.Explain(what + ": failed", error.message, "see all partitions: " + look);
    return ExitCode::kFailed;
  }
  return session_.Fail(CallKind::kRead, what, error, look);
}

ExitCode ConsumeCommand::Run(Session& session) {
  if (const auto failed = topics.Describe(session, creates)) return *failed;
  if (const auto fault = FindCoverageFault(topics.input, topics.group)) {
    return session.Abort(ExitCode::kRefused, topics.What(session), fault->why, fault->advice);
  }
  session.ClearProgress();
  // Nothing waits for this input, so a signal has nobody to wake.
  text::StreamSource unread(session.streams.in);
  const StopSignals signals(unread);
  return ConsumeVerbRun(*this, session, signals).Run();
}

const Verb<ConsumeCommand> kConsumeVerb("consume", kConsumeHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
