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

// The random seed in `config` is 0 without --seed.
std::optional<FatalError> LoadServeConfig(const Flags& flags, ServeConfig* config);
// For `quorumd dev` (RunDev in verbs.h).
std::optional<FatalError> LoadDevConfig(Flags flags, ServeConfig* config);
// The directory id is zero if none was given. With --founder, which names the one node that may
// bootstrap the cluster, `config` is filled as for --join.
std::optional<FatalError> LoadFormatConfig(const Flags& flags, FormatConfig* config);
// After LoadFormatConfig. Leaves `config` empty unless --founder names this node.
std::optional<FatalError> LoadFounderConfig(const Flags& flags,
                                            std::optional<FounderConfig>* config);
// `subject` is the word after the verb: node, quorum-state or log.
std::optional<FatalError> LoadDumpConfig(const Flags& flags, const std::string& subject,
                                         DumpConfig* config);
std::optional<FatalError> RequireDataDir(const Flags& flags);
storage::DumpFormat FormatFlag(const Flags& flags);

}  // namespace quorum::server
