// The verbs of the daemon. Each gets its configuration from flags.h, prints its results to standard
// output, and returns the exit code of the process. If that is not 0, it has printed the FATAL
// line. The caller checks that the output was written.
//
// Thread: main's.

#pragma once

#include <optional>

#include "service/base/fatal_error.h"
#include "service/server/node/server_config.h"

namespace quorum::server {

// Formats a data directory. Does nothing if it is formatted already.
int RunFormat(const FormatConfig& config);
// The two halves of RunFormat. The first draws a directory id if the request has none.
std::optional<FatalError> FormatDirectory(FormatConfig config, storage::FormatResult* result);
void PrintFormatted(const storage::FormatResult& result);

// Prints the content of a directory, line by line. No server may be using the directory.
int RunDump(const DumpConfig& config);

// Checks all data in a directory. Changes nothing.
int RunVerify(const VerifyConfig& config);

// Prints what a recovery from a lost majority must know of a directory. Changes nothing.
int RunInspect(const RecoverConfig& config);

// Carries out a recovery plan on a directory, in one atomic write. It may be repeated.
int RunApply(const RecoverConfig& config);

// Deletes the stored refusals of a directory (KnownStarts::refused_by), so that its node votes.
int RunUnfence(const RecoverConfig& config);

}  // namespace quorum::server
