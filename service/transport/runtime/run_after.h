// RunAfter runs a function later, without a thread that waits.
//
// Thread: any.

#pragma once

#include <functional>

#include "service/base/time.h"

namespace quorum::transport {

// Runs `run` once, when `wait` has passed. It runs on a poller: on the calling one, if that is one.
void RunAfter(Duration wait, std::function<void()> run);

}  // namespace quorum::transport
