// StopSignals: while it exists, SIGINT, SIGTERM and SIGHUP request a graceful stop instead of
// killing the process. So the subcommand can report its progress.
//
// A further signal ends the process at once, unless it follows the first within half a second:
// `timeout` sends its signal twice. A signal that the process ignores stays ignored, as with nohup.
//
// Thread: the main thread. At most one object exists at a time.

#pragma once

#include <array>
#include <csignal>

#include "base/text/byte_source.h"

namespace quorum::client::quorumctl {

// The kernel sends PID 1 of a container only the signals that it handles. In such a process, this
// function makes the three signals end it with the exit code that a shell would show.
void ExitOnSignalsAsPid1();

class StopSignals {
 public:
  // A signal wakes `input`, which must outlive this object.
  explicit StopSignals(text::ByteSource& input);
  // Re-raises a received signal, because a shell aborts a script only if the child died of it.
  // Flush the output before.
  ~StopSignals();
  StopSignals(const StopSignals&) = delete;
  StopSignals& operator=(const StopSignals&) = delete;

  bool came() const;

  static constexpr std::array<int, 3> kSignals = {SIGINT, SIGTERM, SIGHUP};

 private:
  std::array<struct sigaction, kSignals.size()> before_ = {};
};

}  // namespace quorum::client::quorumctl
