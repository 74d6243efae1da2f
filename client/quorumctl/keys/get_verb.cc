#include <cstdint>
#include <fstream>
#include <optional>
#include <ostream>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/key_hash.h"
#include "base/text/quantities.h"
#include "base/text/shown.h"
#include "client/get.h"
#include "client/partitioner.h"
#include "client/quorumctl/cli/file.h"
#include "client/quorumctl/cli/json.h"
#include "client/quorumctl/cli/suggestion.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/keys/key_command.h"
#include "client/quorumctl/keys/log_times.h"
#include "client/quorumctl/keys/past_keys.h"
#include "client/quorumctl/records/reading.h"

namespace quorum::client::quorumctl {
namespace {

Json JsonOfKey(const KeyState& state, JsonBytes form) {
  Json json;
  json["partition"] = state.partition.index;
  AddBytes("key", state.key, form, &json);
  if (state.value.has_value()) AddBytes("value", *state.value, form, &json);
  if (state.offset.has_value()) json["offset"] = absl::StrCat(state.offset->value());
  json["nextOffset"] = absl::StrCat(state.next_offset.value());
  if (state.last_epoch.has_value()) json["leaderEpoch"] = absl::StrCat(state.last_epoch->value());
  json["topicId"] = absl::StrCat(state.topic_id);
  if (!state.version.empty()) json["version"] = state.version;
  return json;
}

struct GetCommand : KeyOrPrefixCommand {
  bool stale_ok = false;
  std::string value_file;
  std::optional<int64_t> at_ms;

  void Declare(Options& options) override {
    KeyOrPrefixCommand::Declare(options);
    options.Flag("--stale-ok", &stale_ok, "Accept a replica that may lack new changes");
    DeclareInstant(options, "--at", &at_ms, "Show the value as it was at this time or age")
        .Excludes("--stale-ok");
    options
        .NonEmpty("--value-file", &value_file, "Write just the value there; - is standard output")
        .PathOrDash()
        .Excludes("--prefix");
  }
  std::string Check(const Globals& globals) override {
    return key.has_value() || by_prefix() ? KeyOrPrefixCommand::Check(globals) : "KEY is required";
  }
  bool HasRawOutput() const override { return true; }

  ExitCode Run(Session& session) override {
    if (by_prefix() && at_ms.has_value())
      return PastKeys{session, target, key.value_or("")}.PrintAt(*at_ms);
    if (by_prefix())
      return PrintEntries(session, target, key.value_or(""), /*keys_only=*/false, stale_ok);
    const std::string what = absl::StrCat("get from ", target.ToString());
    if (session.json && value_file == "-") {
      return session.Abort(ExitCode::kUsage, what, "--value-file=- and JSON share standard output",
                           "name a file, or leave out -o");
    }
    if (at_ms.has_value()) return GetPast(session, what);
    const Result<KeyState> result =
        GetKey(session.client, {target.topic, *key, target.partition, stale_ok}, session.Call());
    if (!result.ok()) return FailRead(session, what, result.error(), target);
    return Print(session, what, result.value(), JsonOfKey(result.value(), session.json_bytes));
  }

  ExitCode GetPast(const Session& session, const std::string& what) const {
    if (const auto refused = RefuseFuture(session, target, "--at", *at_ms)) return *refused;
    const Result<Topic> topic = session.admin.DescribeTopic(target.topic, session.Call());
    if (!topic.ok()) return FailRead(session, what, topic.error(), target);
    const uint32_t index = target.partition.value_or(
        PartitionUnder(PartitionerOf(topic.value()), *key, topic.value().partition_count()));
    const auto past =
        PastKeys{session, {target.topic, index}, *key, /*by_prefix=*/false}.StateAt(*at_ms);
    if (!past.ok()) return FailRead(session, what, past.error(), target);
    KeyState state;
    state.partition = {target.topic, index};
    Json json{{"partition", index}};
    AddBytes("key", *key, session.json_bytes, &json);
    for (const auto& [place, entry] : past.value()) {
      state.value = ValueOf(entry);
      json = JsonOfEntry(entry, session.json_bytes);
    }
    return Print(session, what, state, json);
  }

  ExitCode Print(const Session& session, const std::string& what, const KeyState& state,
                 const Json& json) const {
    session.ClearProgress();
    std::ostream& out = session.streams.out;
    if (state.value.has_value() && value_file == "-") {
      out << *state.value;
    } else if (state.value.has_value() && !value_file.empty()) {
      std::ofstream file(value_file, std::ios::binary);
      if (!(file << *state.value << std::flush)) {
        return session.GiveUp(what, Cannot("write", value_file), "name a writable --value-file");
      }
    } else if (state.value.has_value() && !session.json) {
      const bool escapes = session.streams.out_is_terminal && !session.raw;
      out << (escapes ? text::Escaped(*state.value) : *state.value) << "\n";
    }
    if (session.json) out << Line(json);
    if (state.value.has_value()) return ExitCode::kDone;
    ExplainAbsence(session, what, state.partition);
    return ExitCode::kNotFound;
  }

  void ExplainAbsence(const Session& session, const std::string& what,
                      const PartitionName& searched) const {
    const std::string why = absl::StrCat(
        "the key ", text::Escaped(*key),
        at_ms.has_value() ? " had no value then in " : " has no value in ", searched.ToString());
    std::vector<std::string> options;
    if (at_ms.has_value()) options.push_back("--at=" + text::FormatTime(*at_ms));
    if (!MayBeElsewhere(session)) {
      return session.Explain(what + ": not found", why,
                             "see all keys: " + Suggest("list", {target.topic}, options));
    }
    options.emplace_back("-o json-text");
    session.Explain(what + ": not found in the partition of its hash",
                    why + ". Without key.partitioner, another partition may have it",
                    "search all partitions: " + Suggest("list", {target.topic, *key}, options));
  }

  bool MayBeElsewhere(const Session& session) const {
    if (target.partition.has_value()) return false;
    const Result<Topic> topic = session.admin.DescribeTopic(target.topic, session.Call());
    return !topic.ok() || (topic.value().partition_count() > 1 &&
                           PartitionerOf(topic.value()) == KeyPartitioner::kNone);
  }
};

const Verb<GetCommand> kGet("get", R"(Show the latest value of one key of a compacted topic.

Examples:
  quorumctl get settings color
  quorumctl get settings color -o raw
  quorumctl get settings color -o json-text
  quorumctl get settings color --at=10m
  quorumctl get settings logo --value-file=logo.png

Which value:
  - The value includes every write that was acknowledged before the command.
  - Given a topic, the key picks the partition as in append. Name the partition, as in settings:2,
    if the producer chose it, or if partitions were added.
  - If the key is not found but may be in another partition, the command says so.
  - A key with no value exits with code 3.
  - With --prefix, this is quorumctl list.

Output:
  - A newline follows the value, and a terminal gets control characters escaped.
  - --value-file gets exactly the stored bytes; it stays untouched if the key has no value.
  - With -o json the output has the version, for put --if-version. It also has nextOffset,
    leaderEpoch and topicId, even for a key with no value. append --same-keys takes them as
    --expected-offset, --leader-epoch and --topic-id.)");

}  // namespace
}  // namespace quorum::client::quorumctl
