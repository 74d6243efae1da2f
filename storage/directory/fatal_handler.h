// DieOf ends the process after its store has failed while it was in use. A failed sync cannot be
// repeated, because the kernel drops the pages that it could not write and reports success for the
// next sync. So the process must not go on, not even to clean up.
//
// Thread: any.

#pragma once

#include <functional>

#include "storage/layout/store_error.h"

namespace quorum::storage {

// Prints `FATAL reason=<reason> <message>` to standard error and ends the process at once with the
// error's exit code. Does not return.
[[noreturn]] void DieOf(const FatalError& error);

// Called when the store must no longer be used. It must not return. The default is DieOf.
using FatalHandler = std::function<void(const FatalError&)>;

}  // namespace quorum::storage
