#include "client/quorumctl/lead/supervised_command.h"

#include <poll.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <utility>

#include "absl/strings/match.h"
#include "base/grpc_version/grpc_options.h"
#include "base/system_clock.h"
#include "client/quorumctl/lead/keeper.h"
#include "client/quorumctl/lead/keeper_spawner.h"

namespace quorum::client::quorumctl {
namespace {

std::vector<std::string> WithOwnVariables(const std::vector<std::string>& added) {
  std::vector<std::string> all = added;
  for (char** own = environ; *own != nullptr; ++own) {
    if (*own == grpc_version::added_resolver_variable) continue;
    const auto replaces = [&own](const std::string& variable) {
      return absl::StartsWith(*own, variable.substr(0, variable.find('=') + 1));
    };
    if (std::none_of(added.begin(), added.end(), replaces)) all.emplace_back(*own);
  }
  return all;
}

}  // namespace

SupervisedCommand::SupervisedCommand(std::vector<std::string> words,
                                     const std::vector<std::string>& variables, MonoTime kill_at,
                                     Duration linger, bool passes_input, int input, int output)
    : kill_at_(kill_at) {
  std::array<int, 2> sockets = {};
  if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, sockets.data()) != 0) {
    start_error_ = errno;
    return;
  }
  KeeperPlan plan{std::move(words), WithOwnVariables(variables), kill_at, linger};
  plan.socket = sockets[1];
  plan.input = passes_input ? input : -1;
  plan.output = output;
  const std::optional<pid_t> spawned = KeeperSpawner::Spawn(plan);
  keeper_ = spawned.has_value() ? *spawned : ForkKeeper(std::move(plan), /*as_sibling=*/false);
  if (keeper_ < 0) start_error_ = -keeper_;
  close(sockets[1]);
  socket_ = sockets[0];
}

SupervisedCommand::~SupervisedCommand() {
  if (socket_ >= 0) close(socket_);
  while (keeper_ > 0 && waitpid(keeper_, nullptr, 0) < 0 && errno == EINTR) {
  }
}

void SupervisedCommand::Terminate() {
  if (!std::exchange(terminate_, true)) Order();
}

void SupervisedCommand::KillAt(MonoTime time) {
  if (std::exchange(kill_at_, time) != time) Order();
}

// If the keeper is gone, Await finds that.
void SupervisedCommand::Order() {
  const KeeperOrder order{kill_at_, terminate_};
  send(socket_, &order, sizeof(order), MSG_NOSIGNAL | MSG_DONTWAIT);
}

std::optional<SupervisedCommand::End> SupervisedCommand::Await(Duration time_max, int other) {
  if (start_error_ != 0) return End{126, false, start_error_};
  std::array<pollfd, 2> sources = {{{socket_, POLLIN, 0}, {other, POLLIN, 0}}};
  const int ready = poll(sources.data(), sources.size(), PollMilliseconds(time_max));
  if (ready <= 0 || sources[0].revents == 0) return std::nullopt;
  // Without a message, somebody has killed the keeper, and the kernel has killed the command.
  End end{128 + SIGKILL};
  end.lost_keeper = true;
  recv(socket_, &end, sizeof(end), 0);
  return end;
}

bool SupervisedCommand::AwaitStopSignal(Duration time_max) {
  const MonoTime deadline = SystemClock().Now() + time_max;
  // A signal for this process ends a wait early.
  for (Duration left = time_max; left > Duration(0); left = deadline - SystemClock().Now()) {
    if (const std::optional<End> end = Await(left)) return end->got_stop_signal;
  }
  return false;
}

}  // namespace quorum::client::quorumctl
