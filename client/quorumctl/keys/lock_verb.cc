// `quorumctl lock`. It follows the holder's rules of docs/guarantees.md. SupervisedCommand kills
// the command at the end of the lease, even if this process is frozen.

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "client/quorumctl/cli/stop_signals.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/cli/waiting.h"
#include "client/quorumctl/keys/key_calls.h"
#include "client/quorumctl/keys/key_watch.h"
#include "client/quorumctl/lead/job.h"
#include "client/quorumctl/lead/supervised_command.h"
#include "service/base/system_clock.h"

namespace quorum::client::quorumctl {
namespace {

constexpr char kLockHelp[] = R"(Run a command while holding a lock.

Examples:
  quorumctl lock live deploy -- ./deploy.sh
  quorumctl lock live nightly --ttl=30s --give-up-after=1s -- ./nightly.sh

The lock is a key with a TTL, in a topic of topic create --leases. quorumctl waits until the key is
absent, renews it while the command runs, and deletes it afterwards. Waiters form no queue.

The command gets no input, and these variables:
  QUORUM_LOCK_TOPIC, QUORUM_LOCK_KEY
  QUORUM_LOCK_VALUE
      the key's value; a Txn with this if_value fails once the lock is lost
  QUORUM_LOCK_EPOCH, QUORUM_LOCK_TOKEN
      the fencing token: the pair (epoch, token) increases with each new holder

The command gets SIGTERM if quorumctl is asked to stop, and SIGKILL after --kill-after. It gets
SIGKILL at once if the lock is lost or quorumctl is killed. None of its child processes outlives it.

The exit code is that of the command. It is 5 after --give-up-after, and 6 if the lock was lost.
After SIGTERM, SIGINT or SIGHUP, quorumctl releases the lock and then dies of that signal.)";

struct LockCommand : Command {
  Target target;
  std::string key;
  Job job;
  Duration ttl = Duration(0);

  void Declare(Options& options) override {
    options.Topic(&target.topic, "A topic with leases").Required();
    options.NonEmpty("KEY", &key, "The name of the lock").Required();
    job.Declare(options);
    options.Time("--ttl", &ttl, "The lock outlives a dead holder by this time").Default("15s");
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
// A call delays the reaction to a signal or to the command's end, so it is short with any TTL.
constexpr Duration kLockAttemptMax = std::chrono::seconds(5);

class LockRun {
 public:
  LockRun(const LockCommand& command, const Session& session, const StopSignals& signals)
      : command_(command), session_(session), signals_(signals) {}

  ExitCode Run() {
    if (const std::optional<ExitCode> failure = Acquire()) return *failure;
    const ExitCode code = signals_.came() ? ExitCode::kFailed : RunCommand();
    v1::TxnRequest request = TxnIf(/*held=*/true);
    request.add_deletes()->set_binary_key(command_.key);
    // After any other failure, the key expires.
    const auto released = Send(std::move(request), CallKind::kIdempotent);
    const bool was_lost = !released.ok() && !released.error().earlier_unproven &&
                          released.error().reason == v1::ERROR_REASON_CONDITION_FAILED;
    // A lease that has ended since the command did is no loss.
    if (!was_lost || code == ExitCode::kUnknown || clock_.Now() >= lease_end()) return code;
    return session_.Abort(ExitCode::kUnknown, what() + ": the lock was lost while the command ran",
                          WhyLine(released.error()), "check what the command has done");
  }

 private:
  // Returns the exit code if it gives up.
  std::optional<ExitCode> Acquire() {
    const MonoTime give_up_at = command_.job.give_up_after.has_value()
                                    ? clock_.Now() + *command_.job.give_up_after
                                    : kNever;
    MonoTime answered_at = clock_.Now();
    // The last attempt to acquire may have committed.
    bool in_doubt = false;
    while (!signals_.came()) {
      if (!in_doubt) {
        granted_.Clear();
        std::random_device random;
        value_ = absl::StrFormat("%08x%08x%08x%08x", random(), random(), random(), random());
      }
      const std::optional<Error> error = Put(/*held=*/in_doubt);
      if (!error.has_value() && clock_.Now() < lease_end()) return std::nullopt;
      // This process was paused since the Put.
      if (!error.has_value()) {
        in_doubt = true;
        continue;
      }
      if (error->reason == v1::ERROR_REASON_CONDITION_FAILED) {
        if (!std::exchange(in_doubt, false) && !AwaitAbsence(give_up_at)) return ExitCode::kRefused;
        answered_at = clock_.Now();
        continue;
      }
      in_doubt = in_doubt || !ProvesRefusal(*error);
      // A waiter that has seen the lock taken outlasts any outage.
      const bool waits =
          has_waited_ ? clock_.Now() < give_up_at : clock_.Now() < answered_at + session_.timeout;
      if (!waits || !RetryPolicy::MayRepeat(CallKind::kIdempotent, *error)) {
        const ExitCode code = FailWrite(session_, what(), *error, command_.target);
        return code == ExitCode::kUnknown ? ExitCode::kUnreachable : code;
      }
      PauseFor(kLockLook);
    }
    return ExitCode::kFailed;
  }

  // Returns false at `give_up_at`. After an error it returns true, and the next Put tells more.
  bool AwaitAbsence(MonoTime give_up_at) {
    has_waited_ = true;
    auto request = RequestFor<v1::WatchRequest>(command_.target);
    request.set_binary_key(command_.key);
    KeyWatch watch(session_, request);
    bool present = false;
    for (bool synced = false; (present || !synced) && !signals_.came();) {
      if (clock_.Now() >= give_up_at) {
        // Cron would send any output as a mail.
        if (session_.streams.err_is_terminal) session_.Warn("others hold the lock");
        return false;
      }
      const auto next = watch.Next(kLockLook);
      if (!next.has_value()) continue;
      if (!next->ok()) {
        PauseFor(std::chrono::seconds(1));
        break;
      }
      if (next->value().reset()) present = synced = false;
      for (const v1::KeyEntry& entry : next->value().entries()) present = !entry.deleted();
      synced = synced || next->value().synced();
    }
    return true;
  }

  ExitCode RunCommand() {
    command_.job.WarnOfUnreadInput(session_);
    SupervisedCommand kept(
        command_.job.words,
        {"QUORUM_LOCK_TOPIC=" + command_.target.topic, "QUORUM_LOCK_KEY=" + command_.key,
         "QUORUM_LOCK_VALUE=" + value_, absl::StrCat("QUORUM_LOCK_EPOCH=", granted_.leader_epoch()),
         absl::StrCat("QUORUM_LOCK_TOKEN=", granted_.offset())},
        lease_end(), command_.job.kill_after, command_.job.passes_input);
    MonoTime kill_at = kNever;
    std::optional<Error> error;
    std::optional<SupervisedCommand::End> end;
    while (!(end = kept.Await(kLockLook)).has_value()) {
      if (signals_.came()) {
        kill_at = std::min(kill_at, clock_.Now() + command_.job.kill_after);
        kept.Terminate();
      }
      if (clock_.Now() >= sent_at_ + command_.ttl / 3) error = Put(/*held=*/true);
      if (error.has_value() && (error->reason == v1::ERROR_REASON_CONDITION_FAILED ||
                                error->code == google::rpc::NOT_FOUND ||
                                error->reason == v1::ERROR_REASON_TOPIC_REPLACED)) {
        kill_at = std::min(kill_at, clock_.Now());
      }
      kept.KillAt(std::min(kill_at, lease_end()));
    }
    command_.job.Report(session_, what(), *end);
    if (end->stopped && !signals_.came()) {
      return session_.Abort(
          ExitCode::kUnknown, what() + ": the lock is lost, so the command was killed",
          error.has_value() ? WhyLine(*error) : "it was not renewed within its TTL",
          "check what the command has done; a longer --ttl outlasts longer outages");
    }
    return static_cast<ExitCode>(end->code);
  }

  // Acquires the lock, or renews it.
  std::optional<Error> Put(bool held) {
    v1::TxnRequest request = TxnIf(held);
    v1::TxnRequest::Put& put = *request.add_puts();
    put.set_binary_key(command_.key);
    put.set_value(value_);
    SetTtl(command_.ttl, &put);
    const MonoTime sent_at = clock_.Now();
    const auto result = Send(std::move(request), held ? CallKind::kIdempotent : CallKind::kChange);
    if (!result.ok()) return result.error();
    if (result.value().entries().empty())
      return ClientError(google::rpc::DATA_LOSS, "malformed response: no entry");
    sent_at_ = sent_at;
    topic_id_ = result.value().topic_id();
    if (!granted_.has_offset()) granted_ = result.value().entries(0);
    return std::nullopt;
  }

  v1::TxnRequest TxnIf(bool held) const {
    auto request = RequestFor<v1::TxnRequest>(command_.target);
    if (topic_id_.has_value()) request.set_topic_id(*topic_id_);
    v1::TxnRequest::Condition& condition = *request.add_conditions();
    condition.set_binary_key(command_.key);
    held ? condition.set_if_value(value_) : condition.set_if_absent(true);
    return request;
  }

  Result<v1::TxnResponse> Send(v1::TxnRequest request, CallKind kind) const {
    return CallTxn(session_, std::move(request), kind,
                   {std::min(command_.ttl / 6, kLockAttemptMax), {}});
  }

  MonoTime lease_end() const { return sent_at_ + command_.ttl / 10 * 9; }
  std::string what() const {
    return absl::StrCat("lock ", command_.key, " in ", command_.target.topic);
  }

  const LockCommand& command_;
  const Session& session_;
  const StopSignals& signals_;
  const SystemClock clock_{};
  std::string value_;
  bool has_waited_ = false;
  // Of the first successful Put, and of the last one.
  v1::KeyEntry granted_;
  MonoTime sent_at_;
  std::optional<uint64_t> topic_id_;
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
