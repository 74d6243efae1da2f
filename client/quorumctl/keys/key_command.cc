#include "client/quorumctl/keys/key_command.h"

#include <google/protobuf/util/time_util.h>

#include <ostream>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "base/text/quantities.h"
#include "base/text/shown.h"
#include "client/quorumctl/cli/suggestion.h"

namespace quorum::client::quorumctl {
namespace {

// The value of a bare --prefix.
constexpr char kPrefixIsKey[] = "<KEY>";

}  // namespace

void KeyOrPrefixCommand::Declare(Options& options) {
  options.TopicOrPartition(&target, "A topic, or one of its partitions").Required();
  options.Text("KEY,--key", &key, "The key");
  options.Text("--prefix", &prefix_option, "All keys that begin with this text")
      .Implicit(kPrefixIsKey);
}

std::string KeyOrPrefixCommand::Check(const Globals&) {
  if (!by_prefix() || prefix_option == kPrefixIsKey) return "";
  if (key.has_value()) return "give the prefix once: as KEY, or as the value of --prefix";
  key = prefix_option;
  return "";
}

KeyCalls KeyCallsOf(const Session& session, const Target& target) {
  return KeyCalls(session.client.core(), target.topic, target.partition);
}

int64_t TimeMsOf(const v1::KeyEntry& entry) {
  return google::protobuf::util::TimeUtil::TimestampToMilliseconds(entry.time());
}

Json JsonOfEntry(const v1::KeyEntry& entry, JsonBytes form) {
  Json json;
  json["partition"] = entry.partition();
  AddBytes("key", KeyOf(entry), form, &json);
  if (entry.value_kind_case() != v1::KeyEntry::VALUE_KIND_NOT_SET) {
    AddBytes("value", ValueOf(entry), form, &json);
  }
  json["version"] = entry.version();
  json["offset"] = absl::StrCat(entry.offset());
  json["leaderEpoch"] = absl::StrCat(entry.leader_epoch());
  if (entry.has_ttl()) json["ttl"] = ToJson(entry.ttl());
  if (entry.deleted()) json["deleted"] = true;
  if (entry.expired()) json["expired"] = true;
  if (entry.has_time()) json["time"] = text::FormatTime(TimeMsOf(entry));
  return json;
}

void PrintListed(const Session& session, const v1::KeyEntry& entry, bool keys_only) {
  std::ostream& out = session.streams.out;
  if (session.json) {
    out << Line(JsonOfEntry(entry, session.json_bytes));
  } else if (session.raw) {
    out << (keys_only ? KeyOf(entry) : ValueOf(entry)) << "\n";
  } else if (keys_only) {
    out << text::Escaped(KeyOf(entry)) << "\n";
  } else {
    out << absl::StrFormat("%-12s  %s\n", text::Escaped(KeyOf(entry)),
                           text::Escaped(ValueOf(entry)));
  }
}

ExitCode PrintEntries(const Session& session, const Target& target, const std::string& prefix,
                      bool keys_only, bool stale_ok) {
  v1::ListRequest request;
  request.set_binary_prefix(prefix);
  request.set_keys_only(keys_only);
  request.set_stale_ok(stale_ok);
  const KeyCalls calls = KeyCallsOf(session, target);
  const auto error = calls.List(request, session.Call(), [&](const v1::ListResponse& page) {
    session.ClearProgress();
    for (const v1::KeyEntry& entry : page.entries()) PrintListed(session, entry, keys_only);
    return session.streams.out.good();
  });
  if (!error.has_value()) return ExitCode::kDone;
  return FailRead(session, "list " + target.ToString(), *error, target);
}

ExitCode ExitCodeOfWrite(const Error& error) {
  if (!ProvesRefusal(error) && !IsDenial(error)) return ExitCode::kUnknown;
  if (error.reason == v1::ERROR_REASON_CONDITION_FAILED) return ExitCode::kConditionFailed;
  if (error.code == google::rpc::UNAVAILABLE || error.code == google::rpc::DEADLINE_EXCEEDED) {
    return ExitCode::kUnreachable;
  }
  return ExitCodeOf(AppendOutcome(Refused{error}));
}

ExitCode FailWrite(const Session& session, const std::string& what, const Error& error,
                   const Target& target) {
  const ExitCode code = ExitCodeOfWrite(error);
  const char* look = code == ExitCode::kUnreachable ? "quorum describe" : "list";
  return session.Report(what, error, code, Suggest(look, {target.ToString()}));
}

ExitCode FailRead(const Session& session, const std::string& what, const Error& error,
                  const Target& target) {
  return session.Fail(CallKind::kRead, what, error,
                      Suggest("quorum describe", {target.ToString()}));
}

}  // namespace quorum::client::quorumctl
