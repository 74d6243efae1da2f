// `quorumctl lead`. The member's thread for each partition runs the command. The main thread
// decides when the member leaves.

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/mutex.h"
#include "base/system_clock.h"
#include "base/text/byte_source.h"
#include "client/lead.h"
#include "client/quorumctl/cli/stop_signals.h"
#include "client/quorumctl/cli/suggestion.h"
#include "client/quorumctl/lead/group_options.h"
#include "client/quorumctl/lead/job.h"
#include "client/quorumctl/lead/owned_command.h"
#include "client/quorumctl/lead/queued_warnings.h"
#include "client/quorumctl/lead/supervised_command.h"
#include "client/quorumctl/lead/unread_input.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kLeadHelp[] = R"(Run a command for each partition that this member owns.

Examples:
  quorumctl lead scheduler -- ./scheduler
  quorumctl lead orders --member=pod-1 -- sh -c 'exec ./worker "$QUORUM_LEAD_PARTITION"'
  quorumctl lead backups --give-up-after=10s --hold=1m -- ./nightly.sh

Groups:
  - Instances on several machines form a group, and share the topic's partitions. Each needs the
    role fence.
  - With one partition this is leader election: one machine runs the command, and the others wait.
  - The last example suits cron, because the others give up. If the partition has no owner when
    --give-up-after ends, quorumctl waits up to --timeout longer, so that not all instances give up.
  - A blocked member keeps waiting, and warns about every 10 s.

The command:
  - Put -- before the command, or quorumctl takes the command's options for its own.
  - The command has no terminal, and inherits the output. It gets input only with --stdin, which
    needs a topic of one partition.
  - Without --stdin, input from a file or a pipeline is refused before the command starts. If that
    input is for another program, add </dev/null.
  - QUORUM_LEAD_TOPIC, QUORUM_LEAD_PARTITION and QUORUM_LEAD_MEMBER name the grant.
  - QUORUM_LEAD_EPOCH and QUORUM_LEAD_TOKEN are the fencing token. The pair (epoch, token) increases
    with each new owner.
  - QUORUM_LEAD_PRODUCER_ID and QUORUM_LEAD_PRODUCER_EPOCH are the producer stamp for the Append
    call and for snapshot upload. The stamp is fenced once the partition is lost.
  - Do not use append --producer with the group's name, because that fences this owner.

Events:
  - The partition is revoked: the command gets SIGTERM, and SIGKILL after --kill-after. The
    rebalance waits for the command, up to lead.timeout.ms.
  - The partition is lost: the command gets SIGKILL at once. A partition counts as lost if no node
    responds, or quorumctl is paused, for 0.9 of lead.timeout.ms.
  - quorumctl gets SIGTERM, SIGINT or SIGHUP: the commands end as after a revoke. quorumctl then
    releases its partitions, and dies of that signal.
  - quorumctl is killed: a lead-keeper process sends SIGKILL to the command's process group. If the
    keeper is killed too, only the command's first process dies.
  - A member crashes or loses its connection: its partitions move after the topic's lead.grace.ms.
    If that equals lead.timeout.ms, as in a new topic, its commands have ended by then. With a
    shorter grace two commands may run at once, so all their effects must be fenced.
  - A command fails: the other commands get SIGTERM, and quorumctl exits.
  - A command exits before its descendants: the partition stays owned until they have ended. Those
    that still run after --kill-after get SIGKILL, and the command then counts as failed.

Exit codes:
  - 0 if all commands succeed.
  - The code of the first command that fails: 128 plus a signal, 127 if the command is not found,
    and 126 if it cannot start for another reason.
  - 1 if the descendants of a command were killed, or if input has arrived that no command got.
  - 2 if such input was there before the first command, which then has not started.
  - 5 after --give-up-after, or 6 if a command had to be stopped earlier.
  - 6 if a command with --stdin was stopped, because such a command does not start again.
  - 1 if the member is replaced, 3 if the topic is deleted, and 7 if access is revoked. The commands
    get SIGKILL.)";

constexpr char kUnreadInputAdvice[] =
    "add --stdin to pass the input on, or </dev/null if it is for another program";

struct LeadCommand : GroupCommand {
  Job job;
  std::string member;
  std::string address;
  Duration hold = Duration(0);

  void Declare(Options& options) override {
    GroupCommand::Declare(options);
    job.Declare(options, "Pass standard input on to the command");
    DeclareMember(options, &member);
    ShortText(options, "--address", &address, 1024, "The address that quorumctl owners shows");
    options.Time("--hold", &hold, "After a success, keep the partitions this long from the start");
  }
  std::string Check(const Globals&) override { return job.Check(); }
  Need Needs() const override { return {v1::ACCESS_ROLE_FENCE, topic}; }
  ExitCode Run(Session& session) override;

  // Whether a command would not get the data on standard input, if there is any.
  bool DropsInput(const Session& session) const {
    return !job.passes_input && !session.streams.in_is_terminal;
  }
  ExitCode RefuseInput(const Session& session) const {
    return session.Abort(ExitCode::kUsage, "lead " + topic,
                         "the command would not get the standard input, so it has not started",
                         kUnreadInputAdvice);
  }
};

class LeadRun {
 public:
  LeadRun(const LeadCommand& command, Session& session)
      : command_(command),
        session_(session),
        member_(session.client, command.topic, MemberOptions(),
                [this](Shard& shard) { Own(shard); }) {}

  ExitCode Run(const StopSignals& signals);

 private:
  LeadOptions MemberOptions();
  void Own(Shard& shard);
  SupervisedCommand::End RunCommand(Shard& shard);
  // Returns the exit code if the time to leave has come.
  std::optional<ExitCode> Verdict();
  // Whether a partition has no owner yet, or belongs to this member and has had no command yet.
  bool ExpectsMore(const std::set<uint32_t>& succeeded);
  // Tells a person once whom this member waits for.
  void NoteOwners();
  // The exit code if all commands have succeeded.
  ExitCode Succeed() const;

  const LeadCommand& command_;
  Session& session_;
  const SystemClock clock_;
  std::atomic<bool> stopping_{false};
  QueuedWarnings warnings_;

  // Also guards the streams of the session.
  Mutex mutex_;
  size_t running_ ABSL_GUARDED_BY(mutex_) = 0;
  // The owned partitions whose commands have succeeded.
  std::set<uint32_t> succeeded_ ABSL_GUARDED_BY(mutex_);
  std::optional<MonoTime> first_start_ ABSL_GUARDED_BY(mutex_);
  bool has_succeeded_ ABSL_GUARDED_BY(mutex_) = false;
  bool has_stopped_ ABSL_GUARDED_BY(mutex_) = false;
  std::optional<int> failure_ ABSL_GUARDED_BY(mutex_);
  // The main thread's: since when the member has joined and runs no command.
  std::optional<MonoTime> idle_since_;
  MonoTime note_owners_at_ = clock_.Now();

  // Declared last, because its threads use the members above.
  client::Member member_;
};

LeadOptions LeadRun::MemberOptions() {
  LeadOptions options;
  if (!command_.name.empty()) options.name = command_.name;
  options.member = command_.member;
  options.address = command_.address;
  options.tables = false;
  options.timeout = session_.timeout;
  options.on_warning = [this](const std::string& warning) { warnings_.Add(warning); };
  return options;
}

void LeadRun::Own(Shard& shard) {
  if (stopping_) return;
  const PartitionName& partition = shard.grant().partition;
  {
    MutexLock lock(&mutex_);
    if (!first_start_.has_value()) {
      if (!failure_.has_value() && command_.DropsInput(session_) && HasUnreadInput()) {
        failure_ = static_cast<int>(command_.RefuseInput(session_));
      }
      if (failure_.has_value()) return;
      first_start_ = clock_.Now();
    } else if (command_.job.passes_input) {
      // A second command would get the rest of the input, or nothing, and might report success.
      return;
    }
    ++running_;
  }
  SupervisedCommand::End end = RunCommand(shard);
  // The keeper may have reached its deadline just before it heard that the lease was renewed.
  while (end.stopped && !stopping_ && !command_.job.passes_input &&
         shard.state() == Shard::State::kOwned) {
    end = RunCommand(shard);
  }
  {
    MutexLock lock(&mutex_);
    --running_;
    if (end.start_error != 0 && failure_.has_value()) return;
    command_.job.Report(session_, "lead " + command_.topic, end);
    if (end.stopped) {
      has_stopped_ = true;
      if (stopping_) return;
      if (command_.job.passes_input) failure_ = static_cast<int>(ExitCode::kUnknown);
      return session_.Warn(absl::StrCat(
          partition.ToString(), shard.state() == Shard::State::kRevoked ? " moves" : " is lost",
          ", so its command was stopped"));
    }
    if (const int code = Job::CodeOf(end); code != 0) {
      failure_ = failure_.value_or(code);
      return;
    }
    has_succeeded_ = true;
    succeeded_.insert(partition.index);
  }
  shard.AwaitEnd();
  MutexLock lock(&mutex_);
  succeeded_.erase(partition.index);
}

SupervisedCommand::End LeadRun::RunCommand(Shard& shard) {
  SupervisedCommand kept(command_.job.words, VariablesOf(shard.grant()), shard.lease_end(),
                         command_.job.kill_after, command_.job.passes_input);
  return AwaitWhileOwned(
      kept, shard,
      {[this] { return stopping_.load(); }, /*sends_sigterm=*/true, command_.job.kill_after});
}

std::optional<ExitCode> LeadRun::Verdict() {
  const MonoTime now = clock_.Now();
  ExitCode code = ExitCode::kDone;
  MonoTime due;
  std::set<uint32_t> succeeded;
  {
    MutexLock lock(&mutex_);
    if (failure_.has_value()) return static_cast<ExitCode>(*failure_);
    if (running_ > 0 || !member_.has_joined()) {
      idle_since_.reset();
      return std::nullopt;
    }
    idle_since_ = idle_since_.value_or(now);
    if (succeeded_.empty() && (has_stopped_ || !has_succeeded_)) {
      if (!command_.job.give_up_after.has_value()) return std::nullopt;
      code = has_stopped_ ? ExitCode::kUnknown : ExitCode::kRefused;
      due = *idle_since_ + *command_.job.give_up_after;
    } else {
      due = std::max(*idle_since_, *first_start_ + command_.hold);
    }
    succeeded = succeeded_;
  }
  if (now < due || (now < due + session_.timeout && ExpectsMore(succeeded))) return std::nullopt;
  // Cron would send any output as a mail.
  if (code != ExitCode::kDone && session_.streams.err_is_terminal) {
    MutexLock lock(&mutex_);
    session_.Warn("this member got no partition within --give-up-after");
  }
  return code;
}

// The grants of a topic come in several messages, and a short command may end between them. A
// new coordinator grants nothing for a while, and then all copies of a cron job would give up.
bool LeadRun::ExpectsMore(const std::set<uint32_t>& succeeded) {
  const auto owners =
      session_.admin.DescribeOwners(command_.topic, command_.name, {std::chrono::seconds(1), {}});
  if (!owners.ok() || !owners.value().unowned().empty()) return true;
  for (const v1::Owners::Member& member : owners.value().members()) {
    if (member.member() != member_.id()) continue;
    for (const v1::Holding& holding : member.partitions()) {
      if (succeeded.count(holding.partition()) == 0) return true;
    }
  }
  return false;
}

void LeadRun::NoteOwners() {
  if (!session_.streams.err_is_terminal || !member_.has_joined()) return;
  if (clock_.Now() < note_owners_at_) return;
  const auto owners =
      session_.admin.DescribeOwners(command_.topic, command_.name, {std::chrono::seconds(1), {}});
  note_owners_at_ = clock_.Now() + std::chrono::seconds(1);
  if (!owners.ok() || !owners.value().unowned().empty()) return;
  note_owners_at_ = kNever;
  std::vector<std::string> names;
  for (const v1::Owners::Member& member : owners.value().members()) {
    if (member.partitions().empty()) continue;
    if (member.member() == member_.id()) return;
    names.push_back(
        absl::StrCat(member.member(), member.address().empty() ? "" : " at ", member.address()));
  }
  MutexLock lock(&mutex_);
  session_.Note(absl::StrCat("quorumctl: waiting for ", command_.topic, ", which is held by ",
                             absl::StrJoin(names, ", ")));
}

// Input that arrives after the start only changes the exit code, because a kill would leave half a
// job.
ExitCode LeadRun::Succeed() const {
  if (!command_.DropsInput(session_) || !HasUnreadInput()) return ExitCode::kDone;
  return session_.Abort(ExitCode::kFailed, "lead " + command_.topic,
                        "the command has run without the data on standard input",
                        absl::StrCat("check what the command has done; ", kUnreadInputAdvice));
}

ExitCode LeadRun::Run(const StopSignals& signals) {
  std::optional<ExitCode> code;
  while (!code.has_value() && !signals.came() && !member_.AwaitEnd(kShardLook)) {
    NoteOwners();
    code = Verdict();
    MutexLock lock(&mutex_);
    warnings_.Tell(session_);
  }
  stopping_ = true;
  member_.Leave();
  const std::optional<Error> error = member_.Wait();
  warnings_.Tell(session_);
  if (code == ExitCode::kDone) return Succeed();
  if (code.has_value() || !error.has_value()) return code.value_or(ExitCode::kDone);
  if (IsOwnLimit(*error)) {
    return session_.Abort(ExitCode::kFailed, "lead " + command_.topic, error->message,
                          kOwnLimitAdvice);
  }
  return session_.Fail(CallKind::kRead, absl::StrCat("lead ", command_.topic), *error,
                       Suggest("owners", {command_.topic}));
}

ExitCode LeadCommand::Run(Session& session) {
  if (DropsInput(session) && (IsInputOfPipeline() || HasUnreadInput())) return RefuseInput(session);
  if (job.passes_input) {
    const auto owners = session.admin.DescribeOwners(topic, name, session.Call());
    if (!owners.ok()) {
      return session.Fail(CallKind::kRead, "lead " + topic, owners.error(), "quorumctl status");
    }
    if (owners.value().partition_count() > 1) {
      return session.Abort(ExitCode::kUsage, "lead " + topic,
                           "--stdin feeds one command, but the topic has several partitions",
                           "let each command open its input: sh -c './job <FILE'");
    }
  }
  // Nothing waits for this input, so a signal has nobody to wake.
  text::StreamSource unread(session.streams.in);
  const StopSignals signals(unread);
  return LeadRun(*this, session).Run(signals);
}

const Verb<LeadCommand> kLeadVerb("lead", kLeadHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
