// The Scheduler of a real node: its timers run on the pollers, and its workers are threads.
//
// Thread: any.

#pragma once

#include "service/rpc/scheduler.h"

namespace quorum::transport {

// Lives until the process ends.
Scheduler& PollerScheduler();

}  // namespace quorum::transport
