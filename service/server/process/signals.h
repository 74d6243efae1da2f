// Signals that ask the daemon to stop.
//
// Thread: main's. Call BlockStopSignals before any other thread is started, so that all threads
// inherit it.

#pragma once

#include "base/time.h"

namespace quorum::server {

// Only WaitForStopSignal receives SIGTERM, SIGINT and SIGHUP. SIGHUP stays ignored if the process
// was started so. A write to a broken pipe returns an error instead of ending the process.
void BlockStopSignals();

// Returns the number of the signal.
int WaitForStopSignal();
// The same, but returns false if none has come within `limit`.
bool WaitForStopSignal(Duration limit);

// From now on, SIGTERM or SIGINT ends the process at once, with exit code 0. That is safe:
// acknowledged records are synced, and the other nodes elect new leaders by themselves.
void ExitAtNextStopSignal();

}  // namespace quorum::server
