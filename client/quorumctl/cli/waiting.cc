#include "client/quorumctl/cli/waiting.h"

#include <algorithm>
#include <chrono>

#include "base/mutex.h"
#include "client/cpp/calls/retry_policy.h"
#include "client/quorumctl/cli/messages.h"

namespace quorum::client::quorumctl {
namespace {

constexpr Duration kWaitingPauseFirst = std::chrono::milliseconds(25);
constexpr Duration kWaitingPauseMax = std::chrono::milliseconds(500);
// The last call gets this time even if the limit is nearer, so that its answer is the reason.
constexpr Duration kWaitingCallMin = std::chrono::seconds(1);
constexpr Duration kWaitingCallMax = std::chrono::seconds(5);
// The least time between two lines with different reasons, and with the same one.
constexpr Duration kNewReasonPeriod = std::chrono::seconds(2);
constexpr Duration kSameReasonPeriod = std::chrono::seconds(30);

}  // namespace

Waiting::Waiting(const Session& session, std::optional<Duration> limit)
    : session_(session),
      began_(clock_.Now()),
      deadline_(limit.has_value() ? began_ + *limit : kNever),
      pause_(kWaitingPauseFirst) {}

CallOptions Waiting::Call() const {
  return {std::clamp(deadline_ - clock_.Now(), kWaitingCallMin, kWaitingCallMax), nullptr};
}

bool Waiting::Pause(const std::string& why) {
  const MonoTime now = clock_.Now();
  if (now >= deadline_) return false;
  const Duration period = why == told_ ? kSameReasonPeriod : kNewReasonPeriod;
  if (!told_at_.has_value() || now - *told_at_ >= period) {
    session_.streams.err << "waiting: " << MessageLine(why) << "\n" << std::flush;
    told_ = why;
    told_at_ = now;
  }
  return Pause();
}

// The pause doubles, because most changes are short and a few take hours.
bool Waiting::Pause() {
  const MonoTime now = clock_.Now();
  if (now >= deadline_) return false;
  PauseFor(std::min(pause_, deadline_ - now));
  pause_ = std::min(2 * pause_, kWaitingPauseMax);
  return true;
}

void PauseFor(Duration time) {
  Mutex mutex;
  CondVar never;
  MutexLock lock(&mutex);
  // Only a spurious wake-up returns true.
  while (never.WaitFor(&mutex, time)) {
  }
}

bool IsTransient(const Error& error) {
  return RetryPolicy::MayRepeat(CallKind::kIdempotent, error);
}

bool IsFromController(const ClusterDescription& cluster) {
  return std::any_of(cluster.nodes().begin(), cluster.nodes().end(),
                     [](const ClusterDescription::Node& node) { return node.has_live(); });
}

}  // namespace quorum::client::quorumctl
