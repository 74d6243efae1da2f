// UndoPeriod: the time range of an undo. ReadPeriod settles it, reads its writes, and warns about
// each way in which it may differ from the one that the operator means.
//
// Thread: the main thread.

#pragma once

#include <cstdint>
#include <expected>
#include <string>

#include "client/quorumctl/cli/exit_code.h"
#include "client/quorumctl/keys/past_keys.h"
#include "client/quorumctl/keys/undo_scan.h"

namespace quorum::client::quorumctl {

struct UndoPeriod {
  int64_t since_ms = 0;
  // Exclusive.
  int64_t until_ms = 0;
  // The time was given as an age or as `now`, so it depends on this machine's clock.
  bool since_is_relative = false;
  bool until_is_relative = false;

  // "--since=... --until=...", with absolute times.
  std::string ToString() const;
};

// Whether the meaning of this valid time depends on the present.
bool IsRelativeTime(const std::string& time);

struct ScannedPeriod {
  // It ends no later than the present, because a repetition would otherwise revert later work.
  UndoPeriod period;
  UndoScan writes;
  // The leaders' time before the scan. No later write has an earlier one.
  int64_t scanned_at_ms = 0;
};

// After a failure, which it explains as one of `what`, it returns the exit code.
std::expected<ScannedPeriod, ExitCode> ReadPeriod(const PastKeys& past, const UndoPeriod& asked,
                                                  const std::string& what);

}  // namespace quorum::client::quorumctl
