#include "tests/sim/faults/offline_recovery.h"

#include <utility>

#include "base/check.h"
#include "storage/layout/lost_majority.h"
#include "storage/layout/recover.h"

namespace quorum::sim {

Inspection Inspect(const storage::MemoryImage& image) {
  storage::FoundStore found;
  CHECK(!storage::RecoverImage(image, {}, &found).has_value());
  return storage::Inspect(found.store);
}

void Apply(const RecoveryPlan& plan, SimNode& node, Prng& prng) {
  storage::MemoryDisk& disk = node.disk();
  disk.SetObservers([] {}, [] {});
  for (bool finished = false; !finished;) {
    storage::RecoveredStore store;
    CHECK(!disk.Recover({plan.cluster_id, node.id()}, &store).has_value());
    storage::RecoveryWrite write;
    const auto error = storage::PrepareRecovery(store, plan, node.clock().WallTimeMs(), &write);
    CHECK(!error.has_value()) << *error;
    if (!write.writes.empty()) disk.Submit(std::move(write.writes), [] {});
    finished = prng.Chance(600'000);
    if (finished) (void)disk.CompleteWrites(disk.PendingWriteSets());
    disk.Crash({0, prng.Below(2)});
  }
}

}  // namespace quorum::sim
