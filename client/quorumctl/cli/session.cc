#include "client/quorumctl/cli/session.h"

#include <poll.h>

#include <csignal>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/text/shown.h"
#include "client/quorumctl/cli/handshake.h"
#include "client/quorumctl/cli/messages.h"
#include "client/quorumctl/cli/suggestion.h"

namespace quorum::client::quorumctl {
namespace {

std::string HistoryAdvice(const Error& error) {
  const std::string cap = error.Detail("capped_by");
  return absl::StrCat("to keep more from now on, raise ",
                      cap.empty() ? "history.ms or history.bytes" : text::Shown(cap),
                      " with quorumctl topic alter");
}

// Moves the cursor to the beginning of the line and erases the line.
constexpr char kClearLine[] = "\r\033[K";

std::string Verdict(ExitCode code) {
  switch (code) {
    case ExitCode::kRefused:
      return "refused, nothing was changed";
    case ExitCode::kConditionFailed:
      return "the condition is false, nothing was changed";
    case ExitCode::kDenied:
      return "denied, nothing was changed";
    case ExitCode::kUnknown:
      return "outcome unknown, it may have been done";
    case ExitCode::kNotFound:
      return "not found, nothing was changed";
    case ExitCode::kUnreachable:
      return "timed out";
    default:
      return "failed";
  }
}

// The last attempt may be too short for the answer that there is no leader. A stream that waits for
// a leader gets no answer at all.
bool MayLackLeader(const Error& error) {
  if (error.origin == Error::Origin::kNotSent) return false;
  return error.reason == v1::ERROR_REASON_LEADER_NOT_AVAILABLE ||
         error.reason == v1::ERROR_REASON_NOT_LEADER ||
         error.code == google::rpc::DEADLINE_EXCEEDED ||
         (error.code == google::rpc::UNAVAILABLE && error.origin == Error::Origin::kTransport);
}

// The advice that names an option of this verb, or "".
std::string OptionAdvice(const Error& error, const std::string& look, const std::string& verb) {
  const bool sizes_topic = verb == "topic create" || verb == "topic alter" || verb == "bench";
  const v1::ErrorReason reason = error.reason;
  if (reason == v1::ERROR_REASON_RECORD_TOO_LARGE && verb == "append") {
    return "send smaller records, or lower --batch";
  }
  if (reason == v1::ERROR_REASON_OFFSET_MISMATCH && verb == "append") {
    return "read the new records, then use the new end as --expected-offset: " + look;
  }
  if (reason == v1::ERROR_REASON_OFFSET_OUT_OF_RANGE && (verb == "tail" || verb == "read")) {
    return "use an offset within the log, or read with --from=earliest: " + look;
  }
  // The usual advice, a later time, would leave bad values in place.
  if (reason == v1::ERROR_REASON_HISTORY_COMPACTED && verb == "undo") {
    return "take the old values from a backup that precedes the mistake; " + HistoryAdvice(error);
  }
  if (reason == v1::ERROR_REASON_MEMBER_REPLACED && (verb == "lead" || verb == "consume")) {
    return "give each instance its own --member; see the others: " + look;
  }
  if (reason == v1::ERROR_REASON_NOT_ENOUGH_NODES && (sizes_topic || verb == "restore")) {
    return "lower --replicas, or see which nodes are live: quorumctl cluster describe";
  }
  if (reason == v1::ERROR_REASON_QUOTA_EXCEEDED && sizes_topic && !error.Detail("quota").empty()) {
    return "lower --partitions, or raise the quota with quorumctl quota set --topic";
  }
  return "";
}

}  // namespace

std::string Advice(const Error& error, ExitCode code, const std::string& look,
                   const std::string& verb) {
  if (code == ExitCode::kUnreachable && error.origin == Error::Origin::kNotSent) {
    return "nothing was sent; check --bootstrap, and that the nodes are up";
  }
  if (code == ExitCode::kUnknown) {
    return absl::StrCat("check the outcome before you retry: ", look);
  }
  if (std::string own = OptionAdvice(error, look, verb); !own.empty()) return own;
  switch (error.reason) {
    case v1::ERROR_REASON_UNKNOWN_TOPIC_OR_PARTITION:
      return "see which topics exist: quorumctl topic list";
    case v1::ERROR_REASON_NOT_LEADER:
    case v1::ERROR_REASON_LEADER_NOT_AVAILABLE:
      return absl::StrCat("raise --timeout, or see which node is down: ", look);
    case v1::ERROR_REASON_THROTTLED:
      return "reduce the load, or raise --timeout";
    case v1::ERROR_REASON_STORAGE_FULL:
      return "free disk space on the partition's nodes; quorumctl doctor shows how";
    case v1::ERROR_REASON_RECORD_TOO_LARGE:
      return "stay within that limit; split a large value, or store it elsewhere";
    case v1::ERROR_REASON_TOPIC_REPLACED:
      return "discard the offsets and the state that came from the old topic, and start over";
    case v1::ERROR_REASON_RECORDS_LOST:
      return "discard the offsets and the state that came from this partition, and start over";
    case v1::ERROR_REASON_RESTORING:
      return "wait for quorumctl restore, or run it again if it was interrupted";
    case v1::ERROR_REASON_FORMAT_LEVEL_TOO_LOW:
      return "upgrade quorumd on all nodes, and then run: quorumctl cluster upgrade";
    case v1::ERROR_REASON_WRONG_CLEANUP_POLICY:
      return "see the topic's cleanup.policy with quorumctl topic describe TOPIC";
    case v1::ERROR_REASON_CONDITION_FAILED:
      return absl::StrCat("read the key, and decide again: ", look);
    case v1::ERROR_REASON_HISTORY_COMPACTED:
      return "name that time or a later one, or use a backup; " + HistoryAdvice(error);
    case v1::ERROR_REASON_SCAN_LIMIT_EXCEEDED:
      return "read the key with quorumctl table TOPIC --key=KEY";
    case v1::ERROR_REASON_PRODUCER_FENCED:
      return absl::StrCat("a newer producer with this name has fenced it; see its records: ", look);
    case v1::ERROR_REASON_TOPIC_ALREADY_EXISTS:
      return absl::StrCat("see the existing topic: ", look);
    case v1::ERROR_REASON_NOT_ENOUGH_NODES:
    case v1::ERROR_REASON_UNKNOWN_NODE:
    case v1::ERROR_REASON_NODE_UNFIT:
      return "see the nodes and their states: quorumctl cluster describe";
    case v1::ERROR_REASON_NODE_IN_USE:
      return "move its replicas away first: quorumctl node drain NODE --wait";
    case v1::ERROR_REASON_QUOTA_EXCEEDED:
      // Keys have several limits, and only the node knows which one was reached.
      if (error.Detail("quota").empty()) return "follow the node's advice above";
      return "raise the quota with quorumctl quota set --topic";
    case v1::ERROR_REASON_INVALID_REQUEST:
      return "correct the request; the verb's --help lists its rules";
    case v1::ERROR_REASON_DELETION_PROTECTED:
      return "only if you mean to lose this topic, lift its protection first: " +
             Suggest(
                 "topic alter", {error.Detail("topic")},
                 {"--config=deletion.protection=false", "--topic-id=" + error.Detail("topic_id")});
    case v1::ERROR_REASON_INTERNAL_TOPIC:
      return "name one of your own topics: quorumctl topic list";
    default:
      return absl::StrCat("see the current state: ", look);
  }
}

std::string StaleOkAdvice(const std::string& look) {
  return "raise --timeout, or accept old data with --stale-ok; see which node is down: " + look;
}

std::string WhyLine(const Error& error) {
  // ToString alone would show the carriage return of a name as a blank.
  Error escaped = error;
  escaped.message = MessageLine(error.message);
  for (std::string& violation : escaped.violations) violation = MessageLine(violation);
  std::string line = escaped.ToString();
  // Anything after a suggested command would be pasted with it.
  if (FindSuggestion(line) < line.size()) return MessageLine(line);
  const LeaderHint hint = error.leader();
  if (hint.node.has_value()) {
    absl::StrAppend(&line, " (leader: node ", hint.node->value());
    if (!hint.address.empty()) absl::StrAppend(&line, " at ", hint.address);
    if (hint.epoch.has_value()) absl::StrAppend(&line, ", epoch ", hint.epoch->value());
    absl::StrAppend(&line, ")");
  }
  if (error.attempts > 1) absl::StrAppend(&line, " (attempts: ", error.attempts, ")");
  return MessageLine(line);
}

std::string Session::Message(const std::string& text) const {
  return MessageLine(WithConnection(text, connection));
}

ClientOptions Session::OptionsFor(const std::string& address) const {
  ClientOptions one;
  one.bootstrap = {address};
  one.credentials = options.credentials;
  one.direct = true;
  return one;
}

absl::Status Session::UseInput(const std::string& path,
                               const std::function<absl::Status(text::ByteSource&)>& use) const {
  absl::Status status;
  if (path == "-") {
    text::StreamSource stream(streams.in);
    status = use(streams.in_source != nullptr ? *streams.in_source : stream);
  } else {
    const auto source = text::DescriptorSource::Open(path);
    status = source.ok() ? use(**source) : source.status();
  }
  if (status.ok()) return status;
  return absl::Status(
      status.code(),
      absl::StrCat(path == "-" ? "standard input" : text::Shown(path), ": ", status.message()));
}

CallOptions Session::Call() const {
  CallOptions call;
  call.timeout = timeout;
  if (streams.err_is_terminal) {
    call.on_retry = [&err = streams.err](const RetryNotice& notice) {
      err << kClearLine << "retrying: " << MessageLine(notice.error.ToString()) << std::flush;
    };
  }
  return call;
}

bool Session::FlushToReader() const {
  if (!streams.out.flush()) return false;
  // Without requested events, poll reports only errors and hangups.
  pollfd output = {streams.out_descriptor, 0, 0};
  if (poll(&output, 1, 0) <= 0) return true;
  std::raise(SIGPIPE);
  streams.out.setstate(std::ios::badbit);
  return false;
}

void Session::ClearProgress() const {
  if (streams.err_is_terminal) streams.err << kClearLine << std::flush;
}

void Session::Explain(const std::string& what, const std::string& why,
                      const std::string& advice) const {
  ClearProgress();
  // Both streams may lead to one file, where the data must come first.
  streams.out.flush();
  streams.err << FailureText(what, Message(why), Message(advice), streams.err_has_colour);
}

void Session::Explain(const std::string& what, const Error& error, const std::string& advice,
                      const std::string& why) const {
  const std::string reason = why.empty() ? WhyLine(error) : why;
  Credentials* const credentials = options.credentials.get();
  if (IsDenial(error)) {
    const bool has_token = credentials != nullptr && !credentials->options().token_file.empty();
    // An administrator runs this advice, with other credentials.
    Session administrator = *this;
    administrator.connection.clear();
    return administrator.Explain(what, reason, DenialAdvice(error, need, has_token));
  }
  const std::optional<HandshakeFailure> fault = DiagnoseHandshake(error.unreached, credentials);
  if (!fault.has_value()) return Explain(what, reason, advice);
  Explain(what, absl::StrCat(reason, "; ", fault->cause), fault->advice);
}

void Session::Note(const std::string& text) const {
  ClearProgress();
  streams.err << Message(text) << "\n";
}

void Session::Warn(const std::string& warning) const { Note("warning: " + warning); }

ExitCode Session::Report(const std::string& what, const Error& error, ExitCode code,
                         const std::string& look, std::string advice) const {
  const std::string verdict = absl::StrCat(what, ": ", Verdict(code));
  if (advice.empty() && offers_stale_ok && MayLackLeader(error)) advice = StaleOkAdvice(look);
  if (advice.empty()) advice = Advice(error, code, look, verb);
  // A missing ACL entry matters less than an attempt that may have been executed.
  Explain(verdict, code == ExitCode::kUnknown ? Error() : error, advice, WhyLine(error));
  return code;
}

ExitCode Session::Fail(CallKind kind, const std::string& what, const Error& error,
                       const std::string& look) const {
  return Report(what, error, ExitCodeOf(kind, error), look);
}

void Session::ShowProgress(const std::string& what) const {
  if (streams.err_is_terminal) streams.err << kClearLine << MessageLine(what) << std::flush;
}

void Session::ShowProgress(const std::string& what, uint64_t done, uint64_t total) const {
  if (!streams.err_is_terminal) return;
  constexpr size_t kWidth = 25;
  const size_t percent =
      done >= total
          ? 100
          : static_cast<size_t>(100 * static_cast<double>(done) / static_cast<double>(total));
  const size_t filled = percent * kWidth / 100;
  streams.err << kClearLine << "[" << std::string(filled, '#') << std::string(kWidth - filled, ' ')
              << "] " << percent << "% " << MessageLine(what) << std::flush;
}

void Session::Tell(const Json& object, const std::string& text) const {
  std::string lines;
  for (const absl::string_view line : absl::StrSplit(text, '\n'))
    lines += Message(std::string(line)) + "\n";
  Show(object, lines);
}

ExitCode Session::Done(const Json& object, const std::string& text) const {
  Tell(object, text);
  return ExitCode::kDone;
}

ExitCode Session::Show(const Json& object, const std::string& lines) const {
  ClearProgress();
  streams.out << (json ? Line(object) : lines) << std::flush;
  return ExitCode::kDone;
}

ExitCode Session::Abort(ExitCode code, const std::string& what, const std::string& why,
                        const std::string& advice) const {
  Explain(absl::StrCat(what, ": ", Verdict(code)), why, advice);
  return code;
}

ExitCode Session::GiveUp(const std::string& what, const Error& error,
                         const std::string& advice) const {
  Explain(absl::StrCat(what, ": failed"), error, advice);
  return ExitCodeOf(CallKind::kRead, error);
}

}  // namespace quorum::client::quorumctl
