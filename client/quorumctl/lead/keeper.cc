// The keeper may be a fork of a process with threads, so it and the command's process before its
// exec may only call functions that are safe in a signal handler. Neither allocates memory.

#include "client/quorumctl/lead/keeper.h"

#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <optional>
#include <utility>

#include "base/system_clock.h"
#include "client/quorumctl/cli/stop_signals.h"
#include "client/quorumctl/lead/supervised_command.h"

namespace quorum::client::quorumctl {
namespace {

// The keeper's end of the socket. It closes all higher descriptors.
constexpr int kKeeperSocket = 3;

// A subreaper gets no signal when it adopts an orphan, so it must look for new ones.
constexpr Duration kOrphanLook = std::chrono::milliseconds(100);

int ShellCodeOf(int status) {
  return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}

// Shares the keeper's memory until the exec, so it must change nothing there except errno.
[[noreturn]] void BecomeCommand(char* const* words, char* const* variables, int errors) {
  setpgid(0, 0);
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  for (const int number : {SIGTERM, SIGINT, SIGHUP, SIGPIPE, SIGXFSZ}) std::signal(number, SIG_DFL);
  sigset_t none;
  sigemptyset(&none);
  sigprocmask(SIG_SETMASK, &none, nullptr);
  execvpe(words[0], words, variables);
  const int error = errno;
  [[maybe_unused]] const ssize_t written = write(errors, &error, sizeof(error));
  _exit(error == ENOENT ? 127 : 126);
}

// Returns false if the keeper has no children, or the kernel does not list them.
template <typename Visit>
bool ForEachChild(Visit visit) {
  std::array<char, 4096> list = {};
  const int file = open("/proc/thread-self/children", O_RDONLY);
  const ssize_t size = read(file, list.data(), list.size());
  close(file);
  pid_t child = 0;
  // A blank follows each number, so one that is cut off is not used.
  for (size_t i = 0; static_cast<ssize_t>(i) < size; ++i) {
    if (list[i] != ' ') {
      child = 10 * child + (list[i] - '0');
    } else if (child > 0) {
      visit(std::exchange(child, 0));
    }
  }
  return size > 0;
}

// The keeper's view of the command and its descendants.
class ProcessTree {
 public:
  explicit ProcessTree(pid_t command) : command_(command) {}

  // Empty while the command runs.
  std::optional<int> code() const { return code_; }

  // Reaps the processes that have ended. Returns false if none is left.
  bool Reap() {
    pid_t ended = 0;
    while ((ended = ReapOne(WNOHANG)) > 0) {
    }
    return ended == 0;
  }

  // Each group gets one SIGTERM, because many programs skip their cleanup after a second one.
  void Terminate() {
    if (HasChildInCommandGroup()) TerminateGroup(command_);
    if (code_.has_value()) ForEachChild([this](pid_t child) { TerminateGroup(getpgid(child)); });
  }

  void Kill() {
    if (HasChildInCommandGroup()) kill(-command_, SIGKILL);
    if (!code_.has_value()) kill(command_, SIGKILL);
    const auto kill_child = [](pid_t child) { kill(child, SIGKILL); };
    while ((ForEachChild(kill_child) || !code_.has_value()) && ReapOne(0) > 0) {
    }
  }

 private:
  pid_t ReapOne(int flags) {
    int status = 0;
    const pid_t ended = waitpid(-1, &status, flags);
    if (ended == command_ && !code_.has_value()) code_ = ShellCodeOf(status);
    return ended;
  }

  // Without such a child, the kernel may have given the group's number to an unrelated process.
  bool HasChildInCommandGroup() const {
    siginfo_t unused = {};
    return waitid(P_PGID, static_cast<id_t>(command_), &unused, WEXITED | WNOHANG | WNOWAIT) == 0;
  }

  void TerminateGroup(pid_t group) {
    if (group <= 1) return;
    for (pid_t& known : terminated_) {
      if (known == 0) {
        known = group;
        kill(-group, SIGTERM);
      }
      if (known == group) return;
    }
  }

  const pid_t command_;
  std::optional<int> code_;
  // Further groups get only SIGKILL.
  std::array<pid_t, 1024> terminated_ = {};
};

// Returns when all processes have ended or must be killed. The result is End::stopped.
bool ObeyOrders(ProcessTree& tree, int child_signals, KeeperOrder order, Duration linger) {
  MonoTime linger_end = kNever;
  bool terminated = false;
  while (tree.Reap()) {
    const MonoTime now = SystemClock().Now();
    if (tree.code().has_value()) linger_end = std::min(linger_end, now + linger);
    if (now >= linger_end) break;
    MonoTime wake_at = std::min(order.kill_at, linger_end);
    if (order.terminate) {
      tree.Terminate();
      terminated = true;
      wake_at = std::min(wake_at, now + kOrphanLook);
    }
    std::array<pollfd, 2> sources = {{{kKeeperSocket, POLLIN, 0}, {child_signals, POLLIN, 0}}};
    const int ready =
        poll(sources.data(), sources.size(), PollMilliseconds(std::max(wake_at, now) - now));
    if (ready == 0 && SystemClock().Now() >= order.kill_at) return true;
    signalfd_siginfo unused;
    if (sources[1].revents != 0 && read(child_signals, &unused, sizeof(unused)) < 0) return true;
    if (sources[0].revents != 0 && recv(kKeeperSocket, &order, sizeof(order), 0) <= 0) return true;
  }
  return terminated;
}

// gRPC's fork handlers would disturb the connections. glibc 2.28 has no _Fork, and arm64 has no
// SYS_fork. The order of the last arguments differs between architectures, but all are zero.
pid_t ForkWithoutHandlers(long flags) {
  return static_cast<pid_t>(syscall(SYS_clone, flags | SIGCHLD, 0L, 0L, 0L, 0L));
}

// glibc 2.28 has no closefrom, and Linux has close_range only since 5.9.
void CloseFrom(int first) {
  constexpr long kCloseRange = 436;
  if (syscall(kCloseRange, first, ~0u, 0) == 0) return;
  for (long file = first, end = sysconf(_SC_OPEN_MAX); file < end; ++file) {
    close(static_cast<int>(file));
  }
}

// The connections to the nodes must end with quorumctl, because that tells them of its end.
void KeepOnlyOwnFiles(const KeeperPlan& plan) {
  // These come first, because they may have the number of the keeper's socket.
  if (plan.input >= 0) dup2(plan.input, STDIN_FILENO);
  if (plan.output >= 0) dup2(plan.output, STDOUT_FILENO);
  dup3(plan.socket, kKeeperSocket, 0);
  fcntl(kKeeperSocket, F_SETFD, FD_CLOEXEC);
  CloseFrom(kKeeperSocket + 1);
  if (plan.input >= 0) return;
  close(STDIN_FILENO);
  // Takes the number that has just become free.
  open("/dev/null", O_RDONLY);
}

// Returns when quorumctl has closed the socket. A socket that is closed with unread orders would
// reset the connection, and lose the report.
void ReportEnd(SupervisedCommand::End end, int stop_signals) {
  std::array<pollfd, 2> sources = {{{kKeeperSocket, POLLIN, 0}, {stop_signals, POLLIN, 0}}};
  end.got_stop_signal = poll(&sources[1], 1, 0) > 0;
  send(kKeeperSocket, &end, sizeof(end), MSG_NOSIGNAL);
  for (KeeperOrder late; poll(sources.data(), end.got_stop_signal ? 1 : 2, -1) > 0;) {
    if (sources[0].revents == 0) {
      end.got_stop_signal = true;
      send(kKeeperSocket, &end, sizeof(end), MSG_NOSIGNAL);
    } else if (recv(kKeeperSocket, &late, sizeof(late), 0) <= 0) {
      return;
    }
  }
}

// Returns a descriptor that is readable while one of these blocked signals is pending, or -1.
template <size_t kCount>
int WatchSignals(const std::array<int, kCount>& numbers) {
  sigset_t set;
  sigemptyset(&set);
  for (const int number : numbers) sigaddset(&set, number);
  return signalfd(-1, &set, SFD_CLOEXEC);
}

// All signals are blocked.
[[noreturn]] void BecomeKeeper(char* const* words, char* const* variables, const KeeperPlan& plan) {
  // A signal for quorumctl by its group, its terminal or its name must not reach the keeper.
  setsid();
  prctl(PR_SET_NAME, "lead-keeper");
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  KeepOnlyOwnFiles(plan);
  std::signal(SIGCHLD, SIG_DFL);
  const int child_signals = WatchSignals(std::array{SIGCHLD});
  const int stop_signals = WatchSignals(StopSignals::kSignals);
  std::array<int, 2> errors = {};
  pid_t command = -1;
  if (child_signals >= 0 && stop_signals >= 0 && pipe2(errors.data(), O_CLOEXEC) == 0) {
    command = vfork();
  }
  if (command == 0) BecomeCommand(words, variables, errors[1]);
  SupervisedCommand::End end{126, false, command < 0 ? errno : 0};
  if (command > 0) {
    close(errors[1]);
    // Returns after the exec, so the process group exists from here on.
    [[maybe_unused]] const ssize_t got = read(errors[0], &end.start_error, sizeof(end.start_error));
    ProcessTree tree(command);
    end.stopped = ObeyOrders(tree, child_signals, {plan.kill_at}, plan.linger);
    end.killed_descendants = tree.Reap() && tree.code().has_value();
    tree.Kill();
    end.code = tree.code().value_or(128 + SIGKILL);
  }
  ReportEnd(end, stop_signals);
  _exit(0);
}

std::vector<char*> PointersTo(std::vector<std::string>* texts) {
  std::vector<char*> pointers;
  for (std::string& one : *texts) pointers.push_back(one.data());
  pointers.push_back(nullptr);
  return pointers;
}

}  // namespace

int PollMilliseconds(Duration time) {
  const auto rounded = std::chrono::ceil<std::chrono::milliseconds>(time).count();
  return static_cast<int>(std::clamp<decltype(+rounded)>(rounded, 0, 60'000));
}

pid_t ForkKeeper(KeeperPlan plan, bool as_sibling) {
  const std::vector<char*> words = PointersTo(&plan.words);
  const std::vector<char*> variables = PointersTo(&plan.variables);
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  const pid_t keeper = ForkWithoutHandlers(as_sibling ? CLONE_PARENT : 0);
  if (keeper == 0) BecomeKeeper(words.data(), variables.data(), plan);
  const pid_t result = keeper < 0 ? -errno : keeper;
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  return result;
}

}  // namespace quorum::client::quorumctl
