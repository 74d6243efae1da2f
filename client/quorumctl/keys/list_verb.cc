#include "client/quorumctl/keys/key_command.h"

namespace quorum::client::quorumctl {
namespace {

struct ListKeys : KeyOrPrefixCommand {
  bool keys_only = false;
  bool stale_ok = false;

  void Declare(Options& options) override {
    KeyOrPrefixCommand::Declare(options);
    options.Flag("--keys-only", &keys_only, "Leave out the values");
    options.Flag("--stale-ok", &stale_ok, "Accept a replica that may lack new changes");
  }
  bool HasRawOutput() const override { return true; }
  ExitCode Run(Session& session) override {
    return PrintEntries(session, target, key.value_or(""), keys_only, stale_ok);
  }
};

const Verb<ListKeys> kListKeys("list", R"(Show the keys that begin with a prefix.

Examples:
  quorumctl list cfg
  quorumctl list cfg --prefix=web/ --keys-only -o raw
  quorumctl list cfg web/ -o json-text

KEY is always a prefix here. The keys are sorted within each partition, and include every write that
was acknowledged before the command. The exit code is 0 also if there is none.

Pipe keys into other commands with -o raw, because the default output escapes backslashes and
control characters.)");

}  // namespace
}  // namespace quorum::client::quorumctl
