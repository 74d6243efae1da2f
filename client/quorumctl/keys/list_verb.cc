#include <cstdint>
#include <optional>

#include "client/quorumctl/keys/key_command.h"
#include "client/quorumctl/keys/past_keys.h"
#include "client/quorumctl/records/reading.h"

namespace quorum::client::quorumctl {
namespace {

struct ListKeys : KeyOrPrefixCommand {
  bool keys_only = false;
  bool stale_ok = false;
  std::optional<int64_t> at_ms;

  void Declare(Options& options) override {
    KeyOrPrefixCommand::Declare(options);
    options.Flag("--keys-only", &keys_only, "Leave out the values");
    options.Flag("--stale-ok", &stale_ok, "Accept a replica that may lack new changes");
    DeclareInstant(options, "--at", &at_ms, "Show the keys as they were at this time or age")
        .Excludes("--stale-ok");
  }
  bool HasRawOutput() const override { return true; }
  ExitCode Run(Session& session) override {
    session.offers_stale_ok = !stale_ok && !at_ms.has_value();
    if (at_ms.has_value()) {
      return PastKeys{session, target, key.value_or(""), /*by_prefix=*/true, keys_only}.PrintAt(
          *at_ms);
    }
    return PrintEntries(session, target, key.value_or(""), keys_only, stale_ok);
  }
};

const Verb<ListKeys> kListKeys("list", R"(Show the keys that begin with a prefix.

Examples:
  quorumctl list cfg
  quorumctl list cfg --prefix=web/ --keys-only -o raw
  quorumctl list cfg web/ -o json-text
  quorumctl list cfg --prefix=web/ --at=10m

KEY is always a prefix here. The keys are sorted within each partition, and include every write that
was acknowledged before the command. The exit code is 0 also if there is none.

Pipe keys into other commands with -o raw, because the default output escapes backslashes and
control characters.)");

}  // namespace
}  // namespace quorum::client::quorumctl
