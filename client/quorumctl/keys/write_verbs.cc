// `quorumctl put` and `quorumctl delete`. Each sends a Txn.

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/system_clock.h"
#include "client/quorumctl/cli/messages.h"
#include "client/quorumctl/keys/key_command.h"
#include "client/quorumctl/keys/prefix_deletion.h"

namespace quorum::client::quorumctl {
namespace {

// The limit of a Txn (key.proto).
constexpr size_t kValueBytesMax = size_t{2} << 20;

struct WriteConditions {
  std::optional<std::string> version;
  std::optional<std::string> value;
  bool absent = false;
  std::optional<uint64_t> topic_id;

  // An empty condition is probably an unset shell variable.
  void Declare(Options& options) {
    options.Value("--if-version", &version, ParsePrintable, "a version",
                  "Only if the key has this version");
    options
        .Value("--if-value", &value, ParseNonEmpty, "a value of at least one byte",
               "Only if the key has this value")
        .Excludes("--if-version");
    options.TopicId("--topic-id", &topic_id);
  }
  bool any() const { return version.has_value() || value.has_value() || absent; }

  v1::TxnRequest TxnOn(const std::string& key) const {
    v1::TxnRequest request;
    if (topic_id.has_value()) request.set_topic_id(*topic_id);
    if (!any()) return request;
    v1::TxnRequest::Condition& condition = *request.add_conditions();
    condition.set_binary_key(key);
    if (version.has_value()) condition.set_if_version(*version);
    if (value.has_value()) condition.set_if_binary_value(*value);
    if (absent) condition.set_if_absent(true);
    return request;
  }
};

// Whether the request puts a lease with the value that its key has.
bool OnlyRenews(const KeyCalls& calls, const v1::TxnRequest& request, Duration timeout) {
  if (request.puts_size() != 1 || !request.puts(0).has_ttl()) return false;
  const std::string& value = request.puts(0).binary_value();
  if (!request.conditions().empty()) {
    return request.conditions(0).has_if_binary_value() &&
           request.conditions(0).if_binary_value() == value;
  }
  v1::GetKeyRequest get;
  get.set_binary_key(request.puts(0).binary_key());
  const auto found =
      calls.Get(get, {std::min<Duration>(timeout / 4, std::chrono::seconds(1)), nullptr});
  return found.ok() && found.value().entry().has_ttl() && ValueOf(found.value().entry()) == value;
}

ExitCode WriteKey(const Session& session, const std::string& what, const Target& target,
                  v1::TxnRequest request, Duration step_max = KeyCalls::kNoStepMax) {
  KeyCalls calls = KeyCallsOf(session, target);
  const SystemClock clock;
  const MonoTime started = clock.Now();
  // Only the client's stamp shows that a proxy has repeated a write. A second renewal does no harm,
  // and a script that renews would take a producer id each time.
  const auto stamper = OnlyRenews(calls, request, session.timeout) ? KeyCalls::Stamper::kNode
                                                                   : KeyCalls::Stamper::kClient;
  CallOptions call = session.Call();
  call.timeout -= clock.Now() - started;
  const auto result = calls.Write(std::move(request), stamper, call, step_max);
  if (!result.ok()) return FailWrite(session, what, result.error(), target);
  for (const v1::KeyEntry& entry : result.value().entries()) {
    session.Tell(Merged(JsonOfEntry(entry, session.json_bytes),
                        Json{{"topicId", absl::StrCat(result.value().topic_id())}}),
                 entry.deleted() ? "deleted" : entry.version());
  }
  return ExitCode::kDone;
}

absl::StatusOr<std::string> ReadValue(text::ByteSource& source) {
  std::string value;
  while (value.size() <= kValueBytesMax) {
    const auto got = source.Read(absl::InfiniteDuration(), &value);
    if (!got.ok()) return got.status();
    if (*got == text::ByteSource::Got::kEnd) return value;
  }
  return BadInput("a value has at most ", kValueBytesMax, " bytes");
}

struct PutKey : Command {
  Target target;
  std::string key;
  std::optional<std::string> value;
  std::optional<std::string> value_file;
  std::optional<Duration> ttl;
  WriteConditions conditions;

  void Declare(Options& options) override {
    options.TopicOrPartition(&target, "A topic, or the partition of the key").Required();
    options.Text("KEY,--key", &key, "The key").Required();
    options.Text("VALUE,--value", &value, "The value; default: standard input");
    options.NonEmpty("--value-file", &value_file, "Take the value from there; - is standard input")
        .PathOrDash()
        .Excludes("--value");
    options.Time("--ttl", &ttl, "Let the key expire unless it is written again; 1s to 24h",
                 "a time of 1s to 24h, such as 30s");
    conditions.Declare(options);
    options.Flag("--if-absent", &conditions.absent, "Only if the key has no value")
        .Excludes("--if-version")
        .Excludes("--if-value");
  }
  bool HasRawOutput() const override { return true; }
  Need Needs() const override { return {v1::ACCESS_ROLE_WRITE, target.topic}; }

  ExitCode Run(Session& session) override {
    const std::string what = "put into " + target.ToString();
    if (!value.has_value()) {
      if (value_file.value_or("-") == "-" && session.streams.in_is_terminal) {
        session.Note("quorumctl: type the value, and end it with Ctrl-D");
      }
      absl::StatusOr<std::string> input = session.ReadInput(value_file.value_or("-"), ReadValue);
      if (input.ok() && input->empty() && !value_file.has_value()) {
        input = BadInput("there is no VALUE, and standard input is empty");
      }
      if (!input.ok()) {
        return session.Abort(ExitCode::kUsage, what + ": nothing was sent",
                             std::string(input.status().message()),
                             "give VALUE, which may be '', or a readable --value-file");
      }
      value = *std::move(input);
    }
    v1::TxnRequest request = conditions.TxnOn(key);
    v1::TxnRequest::Put& put = *request.add_puts();
    put.set_binary_key(key);
    put.set_binary_value(*value);
    if (ttl.has_value()) SetTtl(*ttl, &put);
    // A conditional put is not hurried, because a retry can leave its outcome unknown.
    const Duration step_max = ttl.has_value() && !conditions.any() ? KeyCalls::StepMaxOfLease(*ttl)
                                                                   : KeyCalls::kNoStepMax;
    return WriteKey(session, what, target, std::move(request), step_max);
  }
};

struct DeleteKeys : KeyOrPrefixCommand {
  bool all = false;
  bool dry_run = false;
  WriteConditions conditions;

  void Declare(Options& options) override {
    KeyOrPrefixCommand::Declare(options);
    options.Flag("--all", &all, "Delete every key").Excludes("--key").Excludes("--prefix");
    options.Flag("--dry-run", &dry_run, "Only show the keys that --prefix or --all would delete");
    conditions.Declare(options);
  }
  std::string Check(const Globals& globals) override {
    if (std::string fault = KeyOrPrefixCommand::Check(globals); !fault.empty()) return fault;
    if (!all && key.value_or("").empty()) {
      return "name a key or a prefix, or pass --all; for the topic itself use quorumctl topic "
             "delete";
    }
    if (dry_run && !all && !by_prefix()) return "--dry-run needs --prefix or --all";
    return conditions.any() && (all || by_prefix()) ? "a condition belongs to one key" : "";
  }
  bool HasRawOutput() const override { return dry_run; }
  Need Needs() const override {
    return {dry_run ? v1::ACCESS_ROLE_READ : v1::ACCESS_ROLE_WRITE, target.topic};
  }

  ExitCode Run(Session& session) override {
    const std::string what = "delete from " + target.ToString();
    if (all || by_prefix()) {
      return DeletePrefix(session, {target, key.value_or(""), conditions.topic_id, dry_run});
    }
    v1::TxnRequest request = conditions.TxnOn(*key);
    request.add_deletes()->set_binary_key(*key);
    return WriteKey(session, what, target, std::move(request));
  }
};

const Verb<PutKey> kPutKey("put", R"(Set the value of a key.

Examples:
  quorumctl put cfg web/color blue
  quorumctl put cfg web/logo --value-file=logo.png
  quorumctl put cfg web/color red --if-value=blue
  quorumctl put live web/pod-1 pod-1:80 --ttl=15s

Values:
  - Create the topic with topic create --keys. For --ttl, create it with --leases.
  - A file or standard input is stored byte for byte, with its final newline.
  - The output is the new version, for --if-version; get -o json shows it too.
  - A put without --ttl makes a leased key permanent.
  - Without a value, the command refuses an empty input, unless you give --value-file=-.

Exit codes:
  - The exit code is 8 if the condition is false, and 4 after an outage. In both cases nothing
    was changed. With 6 the outcome is unknown.)");

const Verb<DeleteKeys> kDeleteKeys("delete", R"(Delete a key, or all keys with a prefix.

Examples:
  quorumctl delete cfg web/color
  quorumctl delete cfg web/color --if-value=red
  quorumctl delete cfg --prefix=web/ --dry-run
  quorumctl delete cfg --prefix=web/

One key:
  - Without a condition, an absent key is no error.
  - The exit codes are those of put.

Many keys:
  - --prefix and --all list the keys, and delete 128 at a time. So they are not atomic, and a
    key that is written meanwhile may stay.
  - If only a part was deleted, the exit code is 6.
  - --prefix and --all also work if the keys exceed the nodes' --table-memory.
  - The prefix web also matches web-dev/, so look first with --dry-run.
  - If the topic has history.ms, quorumctl undo can restore the keys while the history lasts.
    Otherwise compaction may erase deleted values within seconds, and then only a backup has
    them.)");

}  // namespace
}  // namespace quorum::client::quorumctl
