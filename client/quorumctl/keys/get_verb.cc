#include <cstddef>
#include <cstdint>
#include <fstream>
#include <optional>
#include <ostream>
#include <string>
#include <utility>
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

// These two leave out the keys without a value.
Result<PastKeys::Entries> ReadLatestEntries(const Session& session, const Topic& topic,
                                            const std::vector<KeyPlace>& places, bool stale_ok) {
  std::vector<v1::GetKeyRequest> requests;
  for (const auto& [index, key] : places) {
    v1::GetKeyRequest& request = requests.emplace_back();
    request.set_partition(index);
    request.set_binary_key(key);
    request.set_topic_id(topic.topic_id());
    request.set_stale_ok(stale_ok);
  }
  const auto responses = KeyCallsOf(session, {topic.name(), std::nullopt})
                             .GetMany(std::move(requests), session.Call());
  if (!responses.ok()) return responses.error();
  PastKeys::Entries entries;
  for (size_t i = 0; i < places.size(); ++i) {
    if (responses.value()[i].has_entry()) entries[places[i]] = responses.value()[i].entry();
  }
  return entries;
}

Result<PastKeys::Entries> ReadPastEntries(const Session& session, const Topic& topic,
                                          const std::vector<KeyPlace>& places, int64_t time_ms) {
  PastKeys::Entries entries;
  for (const auto& [index, key] : places) {
    const PastKeys keys{
        session,         {topic.name(), index}, key, /*by_prefix=*/false, /*keys_only=*/false,
        topic.topic_id()};
    Result<PastKeys::Entries> past = keys.StateAt(time_ms);
    if (!past.ok()) return past;
    entries.merge(past.value());
  }
  return entries;
}

// `entry` is null if the key has no value. Escaped text has no tab, so the columns are unambiguous.
void PrintOneOfSeveral(const Session& session, const KeyPlace& place, const v1::KeyEntry* entry) {
  std::ostream& out = session.streams.out;
  if (session.json && entry != nullptr) {
    out << Line(JsonOfEntry(*entry, session.json_bytes));
  } else if (session.json) {
    Json json{{"partition", place.first}};
    AddBytes("key", place.second, session.json_bytes, &json);
    out << Line(json);
  } else if (entry != nullptr) {
    out << text::Escaped(place.second) << "\t" << text::Escaped(ValueOf(*entry)) << "\n";
  }
}

struct GetCommand : KeyOrPrefixCommand {
  // The keys after the first one.
  std::vector<std::string> more_keys;
  bool stale_ok = false;
  std::string value_file;
  std::optional<int64_t> at_ms;

  void Declare(Options& options) override {
    KeyOrPrefixCommand::Declare(options);
    options.Text("KEYS", &more_keys, "More keys").Excludes("--prefix").Excludes("--value-file");
    options.Flag("--stale-ok", &stale_ok, "Accept a replica that may lack new changes");
    DeclareInstant(options, "--at", &at_ms, "Show the value as it was at this time or age")
        .Excludes("--stale-ok");
    options
        .NonEmpty("--value-file", &value_file, "Write just the value there; - is standard output")
        .PathOrDash()
        .Excludes("--prefix");
  }
  std::string Check(const Globals& globals) override {
    if (!more_keys.empty() && globals.format == Format::kRaw) {
      return "-o raw cannot tell several values apart; leave it out, or use -o json-text";
    }
    return key.has_value() || by_prefix() ? KeyOrPrefixCommand::Check(globals) : "KEY is required";
  }
  bool HasRawOutput() const override { return true; }

  ExitCode Run(Session& session) override {
    session.offers_stale_ok = !stale_ok && !at_ms.has_value();
    if (by_prefix() && at_ms.has_value())
      return PastKeys{session, target, key.value_or("")}.PrintAt(*at_ms);
    if (by_prefix())
      return PrintEntries(session, target, key.value_or(""), /*keys_only=*/false, stale_ok);
    const std::string what = absl::StrCat("get from ", target.ToString());
    if (session.json && value_file == "-") {
      return session.Abort(ExitCode::kUsage, what, "--value-file=- and JSON share standard output",
                           "name a file, or leave out -o");
    }
    if (!more_keys.empty()) return GetSeveral(session, what);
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
    const uint32_t index = IndexOf(topic.value(), *key);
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

  ExitCode GetSeveral(const Session& session, const std::string& what) const {
    if (at_ms.has_value()) {
      if (const auto refused = RefuseFuture(session, target, "--at", *at_ms)) return *refused;
    }
    const Result<Topic> topic = session.admin.DescribeTopic(target.topic, session.Call());
    if (!topic.ok()) return FailRead(session, what, topic.error(), target);
    std::vector<KeyPlace> places = {{IndexOf(topic.value(), *key), *key}};
    for (const std::string& one : more_keys) places.emplace_back(IndexOf(topic.value(), one), one);
    const Result<PastKeys::Entries> entries =
        at_ms.has_value() ? ReadPastEntries(session, topic.value(), places, *at_ms)
                          : ReadLatestEntries(session, topic.value(), places, stale_ok);
    if (!entries.ok()) return FailRead(session, what, entries.error(), target);
    session.ClearProgress();
    std::vector<KeyPlace> absent;
    for (const KeyPlace& place : places) {
      const auto found = entries.value().find(place);
      if (found == entries.value().end()) absent.push_back(place);
      PrintOneOfSeveral(session, place, found == entries.value().end() ? nullptr : &found->second);
    }
    if (absent.empty()) return ExitCode::kDone;
    if (absent.size() > 1) {
      session.Warn(absl::StrCat(absent.size(), " keys have no value, and the first one follows"));
    }
    ExplainAbsence(session, what, absent[0].second, {target.topic, absent[0].first});
    return ExitCode::kNotFound;
  }

  uint32_t IndexOf(const Topic& topic, const std::string& name) const {
    return target.partition.value_or(
        PartitionUnder(PartitionerOf(topic), name, topic.partition_count()));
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
    ExplainAbsence(session, what, *key, state.partition);
    return ExitCode::kNotFound;
  }

  void ExplainAbsence(const Session& session, const std::string& what, const std::string& absent,
                      const PartitionName& searched) const {
    const std::string why = absl::StrCat(
        "the key ", text::Escaped(absent),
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
                    "search all partitions: " + Suggest("list", {target.topic, absent}, options));
  }

  bool MayBeElsewhere(const Session& session) const {
    if (target.partition.has_value()) return false;
    const Result<Topic> topic = session.admin.DescribeTopic(target.topic, session.Call());
    return !topic.ok() || (topic.value().partition_count() > 1 &&
                           PartitionerOf(topic.value()) == KeyPartitioner::kNone);
  }
};

const Verb<GetCommand> kGet("get", R"(Show the latest values of keys of a compacted topic.

Examples:
  quorumctl get settings color
  quorumctl get settings color size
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
    --expected-offset, --leader-epoch and --topic-id.

Several keys:
  - Each key with a value gets a line, in the order of the arguments: the key, a tab and the value.
    Both have backslashes and control characters escaped.
  - With -o json each key gets a line as in quorumctl list. A key with no value has only its
    partition and key.
  - The exit code is 3 if any key has no value. If a read fails, nothing is printed.
  - Each key is read by itself, so the values are no snapshot.)");

}  // namespace
}  // namespace quorum::client::quorumctl
