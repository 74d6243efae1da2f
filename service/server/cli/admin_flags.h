// `format --admin` and `--admin-token-file`: the first administrators of a new cluster. A founder
// keeps them in its file `security`, the token only as its hash.
//
// Thread: main's, or that of a founder while main waits for it.

#pragma once

#include <optional>

#include "service/base/fatal_error.h"
#include "service/server/cli/flags.h"
#include "service/server/node/server_config.h"

namespace quorum::server {

// Reads the two flags. BAD_FLAG for a wrong principal or token, and beside --join.
std::optional<FatalError> LoadAdminFlags(const Flags& flags, FormatConfig* config);

// Runs before the formatting, because a formatted directory never takes administrators again, and
// the process may end between the two steps. A directory that joins gets none.
std::optional<FatalError> StoreFirstAdmins(const FormatConfig& config);

}  // namespace quorum::server
