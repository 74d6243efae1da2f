// The shared parts of the verbs that change ACL entries, tokens and quotas.
//
// Thread: the main thread.

#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "client/quorumctl/cli/verb.h"
#include "client/quorumctl/security/access_file.h"
#include "service/base/text/shown.h"

namespace quorum::client::quorumctl {

using AccessChanges = std::vector<v1::AlterAccessRequest>;

inline constexpr char kLookAtAccess[] = "quorumctl access list";

// Sends the changes in as few calls as possible, and waits until the nodes show them.
ExitCode SendAccessChanges(const std::string& what, const AccessChanges& changes, bool dry_run,
                           const Session& session);

// A verb that adds or deletes one entry.
struct AccessChange : Command {
  // Filled by Check.
  v1::AlterAccessRequest change;

  Need Needs() const override { return {v1::ACCESS_ROLE_ADMIN}; }
  ExitCode Run(Session& session) override;
};

template <typename F>
Option& PrintableName(Options& options, const std::string& names, F* field,
                      const std::string& help) {
  const auto parse = [](const std::string& name) {
    return text::IsPrintableUtf8(name) ? ParseNonEmpty(name) : std::nullopt;
  };
  return options.Value(names, field, parse, "a name of printable characters", help);
}

template <typename List, typename Is>
bool HasEntry(const List& list, Is is) {
  return std::any_of(list.begin(), list.end(), is);
}

inline bool HasToken(const AccessLists& lists, const std::string& name) {
  return HasEntry(lists.tokens(), [&](const auto& token) { return token.name() == name; });
}

}  // namespace quorum::client::quorumctl
