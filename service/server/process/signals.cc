#include "service/server/process/signals.h"

#include <pthread.h>
#include <signal.h>
#include <time.h>
#include <unistd.h>

#include <csignal>

#include "base/check.h"
#include "service/server/process/exit.h"

namespace quorum::server {
namespace {

// The signals that end the process at once if they come during a stop. SIGHUP is not among them,
// because a terminal that closes may send it twice.
sigset_t UrgentSignals() {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGTERM);
  sigaddset(&signals, SIGINT);
  return signals;
}

// Linux delivers a blocked signal even if it is ignored. So SIGHUP is left out under nohup.
sigset_t StopSignals() {
  sigset_t signals = UrgentSignals();
  struct sigaction hang_up {};
  CHECK_EQ(sigaction(SIGHUP, nullptr, &hang_up), 0);
  if (hang_up.sa_handler != SIG_IGN) sigaddset(&signals, SIGHUP);
  return signals;
}

void ExitNow(int) { _exit(kExitStopped); }

}  // namespace

void BlockStopSignals() {
  const sigset_t signals = StopSignals();
  CHECK_EQ(pthread_sigmask(SIG_BLOCK, &signals, nullptr), 0);
  CHECK(std::signal(SIGPIPE, SIG_IGN) != SIG_ERR);
}

int WaitForStopSignal() {
  const sigset_t signals = StopSignals();
  int signal = 0;
  CHECK_EQ(sigwait(&signals, &signal), 0);
  return signal;
}

bool WaitForStopSignal(Duration limit) {
  constexpr long kNanosPerSecond = 1'000'000'000;
  const sigset_t signals = StopSignals();
  const timespec time{limit.count() / kNanosPerSecond, limit.count() % kNanosPerSecond};
  return sigtimedwait(&signals, nullptr, &time) > 0;
}

void ExitAtNextStopSignal() {
  for (const int number : {SIGTERM, SIGINT}) CHECK(std::signal(number, &ExitNow) != SIG_ERR);
  const sigset_t signals = UrgentSignals();
  CHECK_EQ(pthread_sigmask(SIG_UNBLOCK, &signals, nullptr), 0);
}

}  // namespace quorum::server
