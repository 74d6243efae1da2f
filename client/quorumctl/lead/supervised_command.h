// SupervisedCommand runs the command of `lock`, `lead` and `consume`, so that none of its
// processes outlives the lease under which it runs.
//
// quorumctl may be killed or paused, and can then kill nothing. So a small watchdog process, the
// *keeper*, is the command's parent. It kills the command when its socket to quorumctl closes, and
// at a deadline that quorumctl keeps extending. It is a subreaper (PR_SET_CHILD_SUBREAPER), so it
// also finds orphans that have left the command's process group.
//
// Thread: one at a time.

#pragma once

#include <sys/types.h>
#include <unistd.h>

#include <optional>
#include <string>
#include <vector>

#include "base/time.h"

namespace quorum::client::quorumctl {

class SupervisedCommand {
 public:
  struct End {
    // The exit code, as in a shell: 128 plus the signal, 127 if there is no such program, 126 if it
    // cannot run.
    int code = 0;
    // The keeper has ended the command or its descendants, after Terminate or at a deadline.
    bool stopped = false;
    // The errno with which the program did not start; 0 if it did.
    int start_error = 0;
    // Descendants outlived the command, and got SIGKILL.
    bool killed_descendants = false;
    // The keeper died without a report, or never ran.
    bool lost_keeper = false;
    // The keeper has got SIGTERM, SIGINT or SIGHUP. Only a supervisor that signals all processes
    // reaches it, so the command has probably got that signal too.
    bool got_stop_signal = false;
  };

  // `words` is the argv. `variables` are NAME=VALUE, and are added to the environment of this
  // process. Descendants may outlive the command by `linger`, but never the deadline. Without
  // `passes_input`, the command's stdin is /dev/null, and otherwise the descriptor `input`. Its
  // stdout is the descriptor `output`, or that of this process. The caller keeps both descriptors.
  SupervisedCommand(std::vector<std::string> words, const std::vector<std::string>& variables,
                    MonoTime kill_at, Duration linger, bool passes_input, int input = STDIN_FILENO,
                    int output = -1);
  // Kills the command if it runs, and waits until all its processes are gone.
  ~SupervisedCommand();
  SupervisedCommand(const SupervisedCommand&) = delete;
  SupervisedCommand& operator=(const SupervisedCommand&) = delete;

  // Sends SIGTERM to the command's process group, once. Orphans in other groups get it after the
  // command's exit, because the command may need them until then.
  void Terminate();
  // Replaces the deadline, which is a time of SystemClock.
  void KillAt(MonoTime time);
  // Waits up to `time_max` until the command and all its descendants are gone. The wait also ends
  // when the descriptor `other` is readable.
  std::optional<End> Await(Duration time_max, int other = -1);
  // For an End without `got_stop_signal`: waits up to `time_max` for such a signal.
  bool AwaitStopSignal(Duration time_max);

 private:
  // Sends `kill_at_` and `terminate_` to the keeper.
  void Order();

  // 0 if it is unknown. If it is negative, there is no keeper, and `start_error_` says why.
  pid_t keeper_ = -1;
  int socket_ = -1;
  int start_error_ = 0;
  MonoTime kill_at_;
  bool terminate_ = false;
};

}  // namespace quorum::client::quorumctl
