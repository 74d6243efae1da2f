// The keeper: the watchdog process of a SupervisedCommand (supervised_command.h). It reads
// KeeperOrders from its socket, and sends a SupervisedCommand::End back. A later stop signal makes
// it send that again, with `got_stop_signal`.
//
// Thread: any.

#pragma once

#include <sys/types.h>

#include <string>
#include <vector>

#include "base/time.h"

namespace quorum::client::quorumctl {

struct KeeperPlan {
  // The command's argv, and its whole environment.
  std::vector<std::string> words;
  std::vector<std::string> variables;
  MonoTime kill_at;
  Duration linger = Duration(0);
  // The keeper's end of its socket.
  int socket = -1;
  // The command's standard input; -1 for /dev/null.
  int input = -1;
  // The command's standard output; -1 for that of this process.
  int output = -1;
};

struct KeeperOrder {
  MonoTime kill_at;
  bool terminate = false;
};

// Returns the keeper's pid, or a negated errno. With `as_sibling`, the keeper becomes a child of
// this process's parent. The caller keeps the descriptors of the plan.
pid_t ForkKeeper(KeeperPlan plan, bool as_sibling);

// The timeout for poll that waits at least for `time`, and at most for a minute.
int PollMilliseconds(Duration time);

}  // namespace quorum::client::quorumctl
