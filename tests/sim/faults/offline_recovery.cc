#include "tests/sim/faults/offline_recovery.h"

#include <utility>

#include "base/check.h"
#include "storage/layout/lost_majority.h"
#include "storage/layout/recover.h"

namespace quorum::sim {

Inspection Inspect(const storage::MemoryImage& image) {
  return storage::Inspect(storage::RecoverImage(image, {}).value().store);
}

void Apply(const RecoveryPlan& plan, SimNode& node, Prng& prng) {
  storage::MemoryDisk& disk = node.disk();
  disk.SetObservers([] {}, [] {});
  for (bool finished = false; !finished;) {
    storage::RecoveredStore store;
    CHECK(!disk.Recover({plan.cluster_id, node.id()}, &store).has_value());
    auto write = storage::PrepareRecovery(store, plan, node.clock().WallTimeMs()).value();
    if (!write.writes.empty()) disk.Submit(std::move(write.writes), [] {});
    finished = prng.Chance(600'000);
    if (finished) (void)disk.CompleteWrites(disk.PendingWriteSets());
    disk.Crash({0, prng.Below(2)});
  }
}

}  // namespace quorum::sim
