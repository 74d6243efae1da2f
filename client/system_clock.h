// Keeps the name quorum::client::SystemClock for programs that include this header.

#pragma once

#include "base/system_clock.h"

namespace quorum::client {

using ::quorum::SystemClock;  // NOLINT(misc-unused-using-decls): for the programs that include it.

}  // namespace quorum::client
