// What the verbs on keys share: their arguments, and the ways to print an entry or a failure.
//
// Thread: the main thread.

#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "client/cpp/keys/key_calls.h"
#include "client/quorumctl/cli/json.h"
#include "client/quorumctl/cli/verb.h"
#include "quorum/v1/key.pb.h"

namespace quorum::client::quorumctl {

// A verb that takes a key or a prefix: `KEY`, `KEY --prefix` as in etcdctl, or `--prefix=TEXT`.
struct KeyOrPrefixCommand : Command {
  Target target;
  // After Check: the key or the prefix, if there is one.
  std::optional<std::string> key;
  std::optional<std::string> prefix_option;

  void Declare(Options& options) override;
  std::string Check(const Globals& globals) override;
  Need Needs() const override { return {v1::ACCESS_ROLE_READ, target.topic}; }
  bool by_prefix() const { return prefix_option.has_value(); }
};

KeyCalls KeyCallsOf(const Session& session, const Target& target);

int64_t TimeMsOf(const v1::KeyEntry& entry);
Json JsonOfEntry(const v1::KeyEntry& entry, JsonBytes form);
void PrintListed(const Session& session, const v1::KeyEntry& entry, bool keys_only);

// Prints the entries with this prefix, as the verb `list` does.
ExitCode PrintEntries(const Session& session, const Target& target, const std::string& prefix,
                      bool keys_only, bool stale_ok);

ExitCode ExitCodeOfWrite(const Error& error);
// Explains a failed write, and returns that exit code.
ExitCode FailWrite(const Session& session, const std::string& what, const Error& error,
                   const Target& target);
// The same for a read.
ExitCode FailRead(const Session& session, const std::string& what, const Error& error,
                  const Target& target);

}  // namespace quorum::client::quorumctl
