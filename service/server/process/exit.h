// How the daemon ends. Operators and tests rely on its exit code, and on its last line on standard
// error, `FATAL reason=TOKEN message`:
//
//   0  the process was asked to stop, or the verb did its work
//   2  the configuration cannot be served; also if a port or the directory is in use
//   3  the directory is another one than expected, is not formatted, or the process was fenced
//   4  the storage is damaged, or could not be read or written
//   5  an internal assertion failed
//
// base/fatal_error.h defines codes 2 to 4, and storage/layout/store_error.h the tokens of
// the store. This file adds the others.
//
// Thread: any.

#pragma once

#include <string>

#include "base/fatal_error.h"
#include "base/time.h"
#include "storage/layout/store_error.h"

namespace quorum::server {

inline constexpr int kExitStopped = 0;
inline constexpr int kExitAssertion = 5;

// Tokens with kExitBadConfig.
inline constexpr char kUsage[] = "USAGE";
inline constexpr char kBadFlag[] = "BAD_FLAG";
inline constexpr char kBadConfig[] = "BAD_CONFIG";
inline constexpr char kPortInUse[] = "PORT_IN_USE";
inline constexpr char kTraceFile[] = "TRACE_FILE";
inline constexpr char kLossNotAccepted[] = "LOSS_NOT_ACCEPTED";
using storage::kFenced;
// With exit code 3: a signal has ended `format`, so the directory may not be formatted.
inline constexpr char kInterrupted[] = "INTERRUPTED";
// With kExitDamage: a sync has taken so long that the disk counts as lost.
inline constexpr char kDiskStuck[] = "DISK_STUCK";

// Prints the FATAL line and returns the exit code.
int Report(const FatalError& error);

// Prints the FATAL line like Report, and ends the process with that code. It ends even if the line
// cannot be written, because standard error may be a file on a disk that does not answer.
[[noreturn]] void EndWith(const FatalError& error);

// Ends the process because a sync never ends. Only a new process, perhaps on another disk, can
// help.
[[noreturn]] void EndOfStuckDisk(Duration outstanding);

// Ends the process at once, because its store has failed (see storage::DieOf).
[[noreturn]] void EndOfStore(const FatalError& error);

// Ends a stop that took too long. The exit code is 0, because the stop was requested, and the log
// is written first.
[[noreturn]] void EndOfStop();

// From now on, a failed CHECK prints its line, a stack trace and `FATAL reason=ASSERTION`, and ends
// the process with exit code 5. Call it after glog is initialised.
void InstallAssertionExit();

// From now on the log, stack traces and the FATAL line are JSON. Call it before other threads
// exist.
void InstallJsonLog();

// The process ends with kExitAssertion in two seconds at the latest, even if its last lines block
// because nobody reads standard error.
void BoundEndOfAssertion();

// From now on, a signal of a crash (SIGSEGV, SIGBUS, SIGILL, SIGFPE, SIGABRT) prints a stack trace
// before the process ends.
void InstallCrashTrace();

}  // namespace quorum::server
