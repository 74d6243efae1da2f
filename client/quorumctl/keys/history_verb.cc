// `quorumctl history`.

#include <google/protobuf/util/time_util.h>

#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "base/text/quantities.h"
#include "base/text/shown.h"
#include "client/quorumctl/keys/key_command.h"
#include "client/quorumctl/keys/log_times.h"
#include "client/quorumctl/keys/past_keys.h"
#include "client/quorumctl/records/reading.h"

namespace quorum::client::quorumctl {
namespace {

struct HistoryCommand : KeyOrPrefixCommand {
  std::optional<int64_t> since_ms;
  std::optional<int64_t> until_ms;
  bool keys_only = false;

  void Declare(Options& options) override {
    KeyOrPrefixCommand::Declare(options);
    DeclareInstant(options, "--since", &since_ms, "Begin at this time or age");
    DeclareInstant(options, "--until", &until_ms, "Stop before this time or age");
    options.Flag("--keys-only", &keys_only, "Leave out the values");
  }
  std::string Check(const Globals& globals) override {
    const std::string fault = TimeRangeFault(since_ms, until_ms);
    return fault.empty() ? KeyOrPrefixCommand::Check(globals) : fault;
  }

  ExitCode Run(Session& session) override {
    if (const auto refused = RefuseFuture(session, target, "--since", since_ms.value_or(0))) {
      return *refused;
    }
    const PastKeys past{session, target, key.value_or(""), by_prefix() || !key.has_value(),
                        keys_only};
    int64_t complete_ms = 0;
    const auto error = past.Read(since_ms, until_ms, [&](const v1::HistoryResponse& page) {
      complete_ms =
          google::protobuf::util::TimeUtil::TimestampToMilliseconds(page.complete_since());
      for (const v1::KeyEntry& entry : page.entries()) {
        session.streams.out << (session.json ? Line(JsonOfEntry(entry, session.json_bytes))
                                             : LineOf(entry));
      }
      return session.streams.out.good();
    });
    session.streams.out.flush();
    if (error.has_value())
      return FailRead(session, "history of " + target.ToString(), *error, target);
    if (complete_ms > 0 && !since_ms.has_value()) {
      session.Note(
          absl::StrCat("quorumctl: the history is complete since ", text::FormatTime(complete_ms),
                       "; compaction has removed older writes, except each key's last value"));
    }
    return ExitCode::kDone;
  }

  std::string LineOf(const v1::KeyEntry& entry) const {
    const char* removal = entry.expired() ? "expire" : "delete";
    const std::string head = absl::StrFormat("%s  %-6s  ", text::FormatTime(TimeMsOf(entry)),
                                             entry.deleted() ? removal : "put");
    const std::string name = text::Escaped(KeyOf(entry));
    if (entry.deleted() || keys_only) return absl::StrCat(head, name, "\n");
    return absl::StrFormat("%s%-12s  %s\n", head, name, text::Escaped(ValueOf(entry)));
  }
};

const Verb<HistoryCommand> kHistory("history", R"(Show the past writes of a key or a prefix.

Examples:
  quorumctl history cfg web/color
  quorumctl history cfg --prefix=web/ --since=10m
  quorumctl history cfg --since=2h --until=1h -o json-text

Output:
  - The writes are ordered by partition, and then oldest first.
  - Renewals of a TTL are left out.
  - Each write has the time at which its leader appended it, which --since, --until and --at
    accept unchanged.

Times:
  - --since and --at include their time, and --until excludes it.
  - A time without a zone is UTC; outside of UTC, the command warns and shows both readings.
  - The leader's clock dates the writes, but your machine's clock gives now and ages. If the two
    may differ, copy times from this command's output, which works on any machine.
  - With --at and undo, a time before the topic's creation gets a warning.

How far back:
  - The topic's history.ms says how long writes stay.
  - Without --since, the output begins with the values that compaction has kept.
  - A time before the history exits with code 1.)");

}  // namespace
}  // namespace quorum::client::quorumctl
