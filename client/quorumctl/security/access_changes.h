// The shared parts of the subcommands that change ACL entries, tokens and quotas.
//
// Thread: the main thread.

#pragma once

#include <string>
#include <vector>

#include "absl/algorithm/container.h"
#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/security/access_file.h"

namespace quorum::client::quorumctl {

using AccessChanges = std::vector<v1::AlterAccessRequest>;

// The command that error messages suggest for checking the current state.
inline constexpr char kAccessListHint[] = "quorumctl access list";

// Sends the calls in their order, and waits until the nodes have applied them.
// `what` names the operation in error messages.
ExitCode SendAccessChanges(const std::string& what, const AccessChanges& calls, bool dry_run,
                           const Session& session);

// Prints each of these changes of one entry.
void TellAccessChanges(const AccessChanges& changes, bool dry_run, const Session& session);

// A subcommand that adds or deletes one entry.
struct AccessChange : Command {
  // Filled by Check.
  v1::AlterAccessRequest change;

  Need Needs() const override { return {v1::ACCESS_ROLE_ADMIN}; }
  ExitCode Run(Session& session) override;
};

inline bool HasToken(const AccessLists& lists, const std::string& name) {
  return absl::c_any_of(lists.tokens(), [&](const auto& token) { return token.name() == name; });
}

}  // namespace quorum::client::quorumctl
