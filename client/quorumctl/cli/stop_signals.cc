#include "client/quorumctl/cli/stop_signals.h"

#include <unistd.h>

#include <atomic>
#include <cstddef>
#include <cstdint>

#include "base/check.h"
#include "base/system_clock.h"

namespace quorum::client::quorumctl {
namespace {

constexpr int64_t kSameSignalMs = 500;

// The handler may run on any thread.
std::atomic<text::ByteSource*> stopped_input = nullptr;
std::atomic<int> stop_signal = 0;
// 0 before the first signal.
std::atomic<int64_t> stop_time_ms = 0;

void ExitBySignal(int number) { _exit(128 + number); }

void OnStopSignal(int number) {
  const int64_t now_ms = SystemClock().WallTimeMs();
  int64_t first_ms = 0;
  if (stop_time_ms.compare_exchange_strong(first_ms, now_ms)) {
    stop_signal = number;
    if (text::ByteSource* input = stopped_input) input->Wake();
  } else if (now_ms - first_ms > kSameSignalMs) {
    std::signal(number, getpid() == 1 ? ExitBySignal : SIG_DFL);
    std::raise(number);
  }
}

}  // namespace

void ExitOnSignalsAsPid1() {
  if (getpid() != 1) return;
  for (const int number : StopSignals::kSignals) {
    if (std::signal(number, ExitBySignal) == SIG_IGN) std::signal(number, SIG_IGN);
  }
}

StopSignals::StopSignals(text::ByteSource& input) {
  CHECK(stopped_input.exchange(&input) == nullptr) << "the signals are taken already";
  struct sigaction action = {};
  action.sa_handler = OnStopSignal;
  action.sa_flags = SA_RESTART;
  for (size_t i = 0; i < kSignals.size(); ++i) {
    CHECK_EQ(sigaction(kSignals[i], nullptr, &before_[i]), 0);
    if (before_[i].sa_handler != SIG_IGN) CHECK_EQ(sigaction(kSignals[i], &action, nullptr), 0);
  }
}

StopSignals::~StopSignals() {
  for (size_t i = 0; i < kSignals.size(); ++i) sigaction(kSignals[i], &before_[i], nullptr);
  stopped_input = nullptr;
  stop_time_ms = 0;
  if (const int number = stop_signal.exchange(0)) std::raise(number);
}

bool StopSignals::came() const { return stop_signal != 0; }

}  // namespace quorum::client::quorumctl
