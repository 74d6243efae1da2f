#include "service/server/health/disk_watchdog.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/check.h"

namespace quorum::server {
namespace {

// The watchdog notices a stall late by this much at most, or by a quarter of the limit if that is
// less. It looks so often only while a sync is near a limit or over it.
constexpr Duration kPeriodMax = std::chrono::milliseconds(100);

}  // namespace

DiskWatchdog::DiskWatchdog(const Clock* clock, const storage::SyncWatchdog* syncs,
                           const Limits& limits, Actions actions)
    : clock_(*clock), syncs_(*syncs), limits_(limits), actions_(std::move(actions)) {}

MonoTime DiskWatchdog::Round() {
  const MonoTime now = clock_.Now();
  // The time for which the whole process or its machine was paused says nothing about the disk.
  if (now - limits_.give_up / 2 > next_) resumed_at_ = now;
  next_ = now + std::min(kPeriodMax, limits_.resign / 4);
  const Duration outstanding = syncs_.Outstanding(now);
  if (outstanding > limits_.give_up && now - limits_.give_up > resumed_at_)
    actions_.give_up(outstanding);
  stalled_ = outstanding > limits_.resign;
  if (!stalled_) {
    resign_at_.reset();
    // No sync can pass a limit earlier, so an idle node need not wake before.
    next_ = std::max(next_, now + std::min(limits_.resign, limits_.give_up) - outstanding);
    return next_;
  }
  if (!resign_at_.has_value()) {
    ++stalls_;
    resign_at_ = now;
  }
  if (now >= *resign_at_ && actions_.resign()) resign_at_ = now + limits_.resign;
  return next_;
}

void DiskWatchdog::Tell() {
  // This order matters: if the stall ends between the two reads, it has been counted already.
  const bool stalled = stalled_;
  const uint64_t stalls = stalls_;
  if (stalls > told_stalls_) {
    LOG(ERROR) << "the disk does not answer: an fsync has taken more than "
               << limits_.resign / std::chrono::milliseconds(1)
               << " ms so far; transferring all leaderships of this node";
    told_stalled_ = true;
  }
  told_stalls_ = stalls;
  if (told_stalled_ && !stalled) LOG(WARNING) << "the disk answers again";
  told_stalled_ = stalled;
}

}  // namespace quorum::server
