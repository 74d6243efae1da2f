#include "service/transport/runtime/fresh_channels.h"

#include <algorithm>
#include <cstddef>

#include "base/system_clock.h"
#include "service/transport/runtime/peer_channels.h"

namespace quorum::transport {
namespace {

constexpr size_t kKeptDialsMax = 16;

}  // namespace

FreshChannels::Dial FreshChannels::Take(const std::string& target, NodeId callee) {
  std::list<Dial> taken;
  {
    MutexLock lock(&mutex_);
    const auto found = std::find_if(kept_.begin(), kept_.end(), [&](const Dial& dial) {
      return dial.target == target && dial.callee == callee;
    });
    if (found != kept_.end()) taken.splice(taken.end(), kept_, found);
  }
  const MonoTime now = SystemClock().Now();
  if (!taken.empty() && now < taken.front().began + kPatientConnectTime) return taken.front();
  return {target, callee, now, ConnectPatiently(target, callee)};
}

void FreshChannels::OnDone(const Dial& dial, const grpc::Status& status) {
  if (status.error_code() != grpc::StatusCode::DEADLINE_EXCEEDED) return;
  // Declared before the lock, so that the channel ends after it is released.
  std::list<Dial> dropped;
  MutexLock lock(&mutex_);
  kept_.push_back(dial);
  if (kept_.size() > kKeptDialsMax) dropped.splice(dropped.end(), kept_, kept_.begin());
}

}  // namespace quorum::transport
