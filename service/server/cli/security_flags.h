// Turns the security flags of `serve` and `dev` into their part of the configuration.
//
// Thread: main's.

#pragma once

#include <optional>

#include "service/base/fatal_error.h"
#include "service/server/cli/flags.h"
#include "service/server/node/server_config.h"

namespace quorum::server {

// Sets `config->security` if --tls-dir is given, and reads no file. The rest of `config` must be
// filled. Leaves the advertised peer address empty if it is not given.
std::optional<FatalError> ReadSecurityFlags(const Flags& flags, ServeConfig* config);

}  // namespace quorum::server
