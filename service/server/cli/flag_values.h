// Gives a value to a flag of flags.cc or of the log library.
//
// The name of a number flag tells its unit. A name that ends with _ms takes durations such as 2s.
// A name with the word bytes, memory or rate takes sizes such as 64MiB.
//
// Thread: main's, before any other is started.

#pragma once

#include <optional>
#include <string>

#include "service/base/fatal_error.h"
#include "service/server/cli/flag_file.h"

namespace quorum::server {

// Returns "--node-id" for "node_id", safe for a message.
std::string DashedName(const std::string& name);

// False for an unknown flag, and for a bool, which needs no value.
bool FlagNeedsValue(const std::string& name);

// Returns USAGE for an unknown flag or a missing value, BAD_FLAG for a value that is not accepted.
std::optional<FatalError> SetFlag(Setting setting);

// A sentence for the help of a flag that takes units, with a blank before it. Otherwise empty.
std::string UnitHelp(const std::string& name);

}  // namespace quorum::server
