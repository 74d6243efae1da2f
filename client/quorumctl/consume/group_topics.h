// GroupTopics: the input and the consumer group that `consume`, `lag` and `seek` name.
//
// Thread: the main thread.

#pragma once

#include <optional>
#include <string>

#include "client/admin.h"
#include "client/quorumctl/cli/session.h"

namespace quorum::client::quorumctl {

struct GroupTopics {
  std::string input_name;
  std::string group_name;
  // Set by Describe.
  Topic input;
  Topic group;
  // True: Describe also takes an input that no member can consume.
  bool takes_blocked_input = false;

  // The attempt, for messages: "lag orders in group billing".
  std::string What(const Session& session) const;
  // Describes both topics, and with `creates` first creates a missing group. If they cannot be
  // used, it explains that, and returns the exit code. The group may have too few partitions.
  std::optional<ExitCode> Describe(Session& session, bool creates);

 private:
  std::optional<ExitCode> CreateGroup(const Session& session) const;
};

}  // namespace quorum::client::quorumctl
