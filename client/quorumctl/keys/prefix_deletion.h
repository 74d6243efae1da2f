// `quorumctl delete --prefix` and `--all`.
//
// Thread: the main thread.

#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "client/quorumctl/cli/arguments.h"
#include "client/quorumctl/cli/session.h"

namespace quorum::client::quorumctl {

struct PrefixDeletion {
  Target target;
  std::string prefix;
  std::optional<uint64_t> topic_id;
  // Only print the keys.
  bool dry_run = false;
};

ExitCode DeletePrefix(const Session& session, const PrefixDeletion& deletion);

}  // namespace quorum::client::quorumctl
