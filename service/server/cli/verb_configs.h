// Turns the flags into the configuration of each subcommand (verb) of quorumd, and checks their
// combinations: BAD_CONFIG for flags that contradict each other, BAD_FLAG for a flag that is
// missing.
//
// Thread: main's.

#pragma once

#include <optional>
#include <string>

#include "base/fatal_error.h"
#include "service/server/cli/flags.h"
#include "service/server/cli/verbs.h"
#include "service/server/node/server_config.h"

namespace quorum::server {

// The random seed is 0 without --seed.
FatalOr<ServeConfig> LoadServeConfig(const Flags& flags);
// For `quorumd dev` (RunDev in verbs.h).
FatalOr<ServeConfig> LoadDevConfig(Flags flags);
// The directory id is zero if none was given. With --founder, which names the one node that may
// bootstrap the cluster, the result is as for --join.
FatalOr<FormatConfig> LoadFormatConfig(const Flags& flags);
// After LoadFormatConfig. Empty unless --founder names this node.
FatalOr<std::optional<FounderConfig>> LoadFounderConfig(const Flags& flags);
// `subject` is the word after the verb: node, quorum-state or log.
FatalOr<DumpConfig> LoadDumpConfig(const Flags& flags, const std::string& subject);
std::optional<FatalError> RequireDataDir(const Flags& flags);
storage::DumpFormat FormatFlag(const Flags& flags);

}  // namespace quorum::server
