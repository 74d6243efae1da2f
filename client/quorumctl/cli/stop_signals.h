// StopSignals: while it exists, SIGINT, SIGTERM and SIGHUP ask a verb to stop, instead of ending
// the process. So the verb can tell what it has done.
//
// A further signal ends the process at once, unless it follows the first within half a second:
// `timeout` sends its signal twice. A signal that the process ignores stays ignored, as with nohup.
//
// Thread: the main thread. At most one object exists at a time.

#pragma once

#include <array>
#include <csignal>

#include "service/base/text/byte_source.h"

namespace quorum::client::quorumctl {

// The kernel sends the first process of a container only the signals that it handles. In such a
// process, this function makes the three signals end it with the exit code that a shell would show.
void EndOnSignalsAsFirstProcess();

class StopSignals {
 public:
  // A signal wakes `input`, which must outlive this object.
  explicit StopSignals(text::ByteSource& input);
  // Ends the process with the signal if one has come, because a shell ends a script only then.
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
