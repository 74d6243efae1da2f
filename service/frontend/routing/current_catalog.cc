#include "service/frontend/routing/current_catalog.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>

#include "service/frontend/routing/await_catalog.h"
#include "service/frontend/routing/leader_watermark.h"
#include "service/transport/runtime/run_after.h"

namespace quorum::transport {

namespace {

// A catalog without a quorum must not use up the time of the other entries of a call.
constexpr Duration kWaitMax = std::chrono::seconds(3);

}  // namespace

void AwaitCurrentCatalog(ClientParts& parts, const CallOptions& options,
                         std::function<void(const CallOptions&)> run) {
  if (options.forwarded) return run(options);
  CallOptions shorter = options;
  shorter.deadline = std::min(options.deadline, parts.clock.Now() + kWaitMax);
  // The timer takes the call off the thread of a shard, on which the leader may have answered.
  const auto done = [options, run = std::move(run)](bool current) {
    CallOptions settled = options;
    settled.catalog_current = current;
    RunAfter(Duration::zero(), [run, settled] { run(settled); });
  };
  AskLeaderWatermark(parts, shorter, "__metadata", kMetadataPartition,
                     [&parts, shorter, done](const grpc::Status& status, Offset end) {
                       if (!status.ok()) return done(false);
                       AwaitGoal(parts, shorter, {end}, done);
                     });
}

}  // namespace quorum::transport
