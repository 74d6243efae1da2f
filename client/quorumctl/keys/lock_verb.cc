// `quorumctl lock`. KV::Lock holds the key. SupervisedCommand kills the command at the end of the
// lease, even if this process is frozen.

#include <algorithm>
#include <chrono>
#include <future>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/ids.h"
#include "base/system_clock.h"
#include "client/get.h"
#include "client/kv.h"
#include "client/quorumctl/cli/stop_signals.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/keys/key_command.h"
#include "client/quorumctl/lead/job.h"
#include "client/quorumctl/lead/supervised_command.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kLockHelp[] = R"(Run a command while holding a lock.

Examples:
  quorumctl lock live deploy -- ./deploy.sh
  quorumctl lock live sync --ttl=30s --give-up-after=0 -- ./sync.sh
  ./dump | quorumctl lock live upload -- ./upload

The lock:
  - The lock is a key with a TTL, in a topic of topic create --leases.
  - quorumctl waits until the key is absent, renews it while the command runs, and deletes it
    afterwards.
  - Waiters get the lock in the order of their arrival.
  - The key's value ends with the holder's host and process id, which a waiter at a terminal
    sees.
  - A waiter that an outage or a full disk blocks warns about every 10 s.
  - A lock keeps runs apart, but a short job that cron starts on three machines still runs three
    times. To run the job once, use quorumctl lead with --hold.

The command inherits standard input, unless that is a terminal. Its variables are:
  QUORUM_LOCK_TOPIC, QUORUM_LOCK_KEY
  QUORUM_LOCK_VALUE
      the key's value; a Txn with this if_value fails once the lock is lost
  QUORUM_LOCK_EPOCH, QUORUM_LOCK_TOKEN
      the fencing token: the pair (epoch, token) increases with each new holder

Signals:
  - The command gets SIGTERM if quorumctl is asked to stop, and SIGKILL after --kill-after. It
    gets SIGKILL at once if the lock is lost or quorumctl is killed.
  - After the command's exit, the lock stays held until all descendants have ended. Those that
    still run after --kill-after get SIGKILL, and an exit code of 0 then becomes 1.

Exit codes:
  - The exit code is that of the command. It is 5 after --give-up-after, and 6 if the lock was
    lost.
  - After SIGTERM, SIGINT or SIGHUP, quorumctl releases the lock and then dies of that signal.

Limits:
  - quorumctl needs the roles read and write.
  - The lock counts as lost if it is not renewed for 0.9 of --ttl, or if the release finds it
    lost.
  - Put -- before the command, or quorumctl takes the command's options for its own.
  - A lead-keeper process signals the command's process group. If the keeper is killed, only the
    command's first process dies.)";

struct LockCommand : Command {
  Target target;
  std::string key;
  Job job;
  Duration ttl = Duration(0);

  void Declare(Options& options) override {
    options.Topic(&target.topic, "A topic with leases").Required();
    options.NonEmpty("KEY", &key, "The name of the lock").Required();
    job.Declare(options, "Pass standard input on to the command, even if it is a terminal");
    options
        .Time("--ttl", &ttl, "The lock outlives a dead holder by this time",
              "a time of 1s to 24h, such as 30s")
        .Default("15s");
  }
  std::string Check(const Globals&) override {
    if (ttl < std::chrono::seconds(1)) return "--ttl must be at least 1s";
    return job.Check();
  }
  Need Needs() const override { return {v1::ACCESS_ROLE_WRITE, target.topic}; }
  ExitCode Run(Session& session) override;
};

// How often a wait looks for a signal.
constexpr Duration kLockLook = std::chrono::milliseconds(50);

// KV::Lock outlasts any outage in silence once it has seen the lock taken. So a waiter reads the
// key now and then. A lock that others hold gets no warning, because cron would mail it.
class BlockedLockNotices {
 public:
  BlockedLockNotices(const LockCommand& command, const Session& session, std::string what)
      : command_(command), session_(session), what_(std::move(what)) {}

  // Call it often. It does not block.
  void Poll() {
    if (read_.valid()) {
      if (read_.wait_for(Duration(0)) != std::future_status::timeout) Judge(read_.get());
    } else if (const MonoTime now = SystemClock().Now(); now >= next_read_) {
      next_read_ = now + kReadInterval;
      // If the process may start no more threads, the next Poll makes the call itself.
      read_ = std::async(std::launch::async | std::launch::deferred, [this] {
        return GetKey(session_.client, {command_.target.topic, command_.key},
                      CallOptions{kReadTime, nullptr});
      });
    }
  }

 private:
  static constexpr Duration kReadInterval = std::chrono::seconds(5);
  static constexpr Duration kReadTime = std::chrono::seconds(2);

  // A warning takes two reads, because one may meet an election or the gap between two holders.
  void Judge(const Result<KeyState>& state) {
    if (state.ok()) {
      const Offset end = state.value().next_offset;
      const bool has_grown = std::exchange(log_end_, end) != end;
      if (state.value().value.has_value() || has_grown) bad_reads_ = 0;
      if (state.value().value.has_value()) return;
    }
    if (++bad_reads_ % 2 != 0) return;
    const std::string cause =
        state.ok() ? "it is free, but nothing is written; find the cause: quorumctl doctor"
                   : WhyLine(state.error());
    session_.Warn(absl::StrCat(what_, " is blocked: ", cause));
  }

  const LockCommand& command_;
  const Session& session_;
  const std::string what_;
  MonoTime next_read_ = SystemClock().Now() + kReadInterval;
  Offset log_end_ = Offset(0);
  int bad_reads_ = 0;
  // Declared last, because its destructor waits for the call.
  std::future<Result<KeyState>> read_;
};

class LockRun {
 public:
  LockRun(const LockCommand& command, const Session& session, const StopSignals& signals)
      : command_(command),
        session_(session),
        signals_(signals),
        kv_(session.client, command.target.topic, KVOptions{CallOptions{session.timeout, {}}}) {}

  ExitCode Run() const {
    LockOptions options;
    options.ttl = command_.ttl;
    options.wait_max = command_.job.give_up_after;
    BlockedLockNotices notices(command_, session_, what());
    options.cancelled = [this, &notices] {
      notices.Poll();
      return signals_.came();
    };
    // Cron would send any output as a mail.
    if (session_.streams.err_is_terminal) {
      options.on_wait = [this](const std::string& holder) {
        session_.Note("quorumctl: waiting for the lock, which is held by " + holder);
      };
    }
    std::optional<SupervisedCommand::End> end;
    const std::optional<Error> error = kv_.Lock(command_.key, options, [&](const KeyLock& lock) {
      if (!signals_.came()) end = RunCommand(lock);
    });
    if (!end.has_value()) return signals_.came() ? ExitCode::kFailed : FailToAcquire(*error);
    if (end->stopped && !signals_.came()) {
      return session_.Abort(
          ExitCode::kUnknown, what() + ": the lock is lost, so the command was killed",
          error.has_value() ? WhyLine(*error) : "it was not renewed within its TTL",
          "check what the command has done; a longer --ttl outlasts longer outages");
    }
    // The command was not killed, so a lease that has run out did so after it.
    if (!error.has_value() || error->reason != v1::ERROR_REASON_CONDITION_FAILED) {
      return static_cast<ExitCode>(Job::CodeOf(*end));
    }
    return session_.Abort(ExitCode::kUnknown, what() + ": the lock was lost while the command ran",
                          WhyLine(*error), "check what the command has done");
  }

 private:
  ExitCode FailToAcquire(const Error& error) const {
    if (!IsConflict(error)) {
      const ExitCode code = FailWrite(session_, what(), error, command_.target);
      return code == ExitCode::kUnknown ? ExitCode::kUnreachable : code;
    }
    if (session_.streams.err_is_terminal) {
      const auto entry = kv_.Get(command_.key, {/*stale_ok=*/true});
      const bool known = entry.ok() && entry.value().has_value();
      session_.Warn("the lock is held by " + (known ? HolderOf(entry.value()->value) : "others"));
    }
    return ExitCode::kRefused;
  }

  SupervisedCommand::End RunCommand(const KeyLock& lock) const {
    const Job& job = command_.job;
    const bool passes_input = job.passes_input || !session_.streams.in_is_terminal;
    SupervisedCommand kept(job.words,
                           {"QUORUM_LOCK_TOPIC=" + command_.target.topic,
                            "QUORUM_LOCK_KEY=" + command_.key, "QUORUM_LOCK_VALUE=" + lock.value(),
                            absl::StrCat("QUORUM_LOCK_EPOCH=", lock.leader_epoch().value()),
                            absl::StrCat("QUORUM_LOCK_TOKEN=", lock.token().value())},
                           lock.lease_end(), job.kill_after, passes_input);
    MonoTime kill_at = kNever;
    std::optional<SupervisedCommand::End> end;
    while (!(end = kept.Await(kLockLook)).has_value()) {
      if (signals_.came()) {
        kill_at = std::min(kill_at, SystemClock().Now() + job.kill_after);
        kept.Terminate();
      }
      // The lease of a lost lock has ended.
      kept.KillAt(std::min(kill_at, lock.lease_end()));
    }
    job.Report(session_, what(), *end);
    return *end;
  }

  std::string what() const {
    return absl::StrCat("lock ", command_.key, " in ", command_.target.topic);
  }

  const LockCommand& command_;
  const Session& session_;
  const StopSignals& signals_;
  const KV kv_;
};

ExitCode LockCommand::Run(Session& session) {
  // Nothing waits for this input, so a signal has nobody to wake.
  text::StreamSource unread(session.streams.in);
  const StopSignals signals(unread);
  return LockRun(*this, session, signals).Run();
}

const Verb<LockCommand> kLockVerb("lock", kLockHelp);

}  // namespace
}  // namespace quorum::client::quorumctl
