// SupervisedCommand runs a command so that none of its processes outlives its right to run.
//
// quorumctl may be killed or paused, and can then end nothing. So a small process, the *keeper*,
// stands between the two. It kills the command when its socket to quorumctl closes, and at a
// deadline that quorumctl keeps moving. Orphans of the command become children of the keeper, so it
// also finds those that have left the command's process group.
//
// Thread: one at a time.

#pragma once

#include <sys/types.h>

#include <optional>
#include <string>
#include <vector>

#include "service/base/time.h"

namespace quorum::client::quorumctl {

class SupervisedCommand {
 public:
  struct End {
    // As a shell shows it: 128 plus the signal, 127 if there is no such program, 126 if it cannot
    // run.
    int code = 0;
    // The keeper has ended the command, after Terminate or at a deadline.
    bool stopped = false;
    // The errno with which the program did not start; 0 if it did.
    int start_error = 0;
  };

  // `variables` are NAME=VALUE, and are added to those of this process. The command has no input.
  SupervisedCommand(std::vector<std::string> words, std::vector<std::string> variables,
                    MonoTime kill_at);
  // Kills the command if it runs, and waits until all its processes are gone.
  ~SupervisedCommand();
  SupervisedCommand(const SupervisedCommand&) = delete;
  SupervisedCommand& operator=(const SupervisedCommand&) = delete;

  // Sends SIGTERM to the command's process group, once.
  void Terminate();
  // Replaces the deadline, which is a time of SystemClock.
  void KillAt(MonoTime time);
  // Returns the end if it comes within `time_max`. All processes of the command are gone by then.
  std::optional<End> Await(Duration time_max);

 private:
  void Order();

  // If there is no keeper, `start_error_` says why.
  pid_t keeper_ = -1;
  int socket_ = -1;
  int start_error_ = 0;
  MonoTime kill_at_;
  bool terminate_ = false;
};

}  // namespace quorum::client::quorumctl
