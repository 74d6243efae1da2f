#include "service/server/health/disk_space.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/check.h"

namespace quorum::server {
namespace {

// In this time a fast disk takes 100 MB, which is far less than the difference between two limits.
constexpr Duration kPeriod = std::chrono::milliseconds(200);
// With so much more room than the low-water mark, no disk can reach the mark within the longer
// period. An idle node then wakes less often.
constexpr uint64_t kAmpleBytes = uint64_t{8} << 30;
constexpr Duration kAmplePeriod = std::chrono::seconds(1);
// While room is short, the shards are told this often, so that they look again for successors with
// room, and for logs to compact.
constexpr Duration kTellPeriod = std::chrono::seconds(1);

constexpr uint64_t kMiB = uint64_t{1} << 20;

}  // namespace

shard::DiskRoom RoomAtStart(const std::string& directory, uint64_t free_min) {
  const auto space = storage::ReadDiskSpace(directory);
  if (!space.has_value()) return shard::DiskRoom::kPlenty;
  return shard::JudgeRoom(shard::DiskRoom::kPlenty, space->free, free_min);
}

DiskSpaceMonitor::DiskSpaceMonitor(const Clock* clock, uint64_t free_min, Actions actions)
    : clock_(*clock), free_min_(free_min), actions_(std::move(actions)) {}

MonoTime DiskSpaceMonitor::Round() {
  const std::optional<storage::DiskSpace> space = actions_.measure();
  const MonoTime now = clock_.Now();
  if (space.has_value()) {
    size_ = space->size;
    free_ = space->free;
    largest_fold_ = actions_.largest_snapshot_bytes();
    const uint64_t after_fold = space->free - std::min(space->free, largest_fold_.load());
    shard::DiskRoom room = shard::JudgeRoom(room_, space->free, free_min_);
    if (room == shard::DiskRoom::kPlenty &&
        shard::JudgeRoom(room_, after_fold, free_min_) != room) {
      room = shard::DiskRoom::kLow;
    }
    if (room != room_) {
      room_ = room;
      tell_at_ = now;
      Log(room);
    }
    const uint64_t headroom = after_fold - std::min(after_fold, free_min_ + free_min_ / 8);
    actions_.set_headroom(headroom, room != shard::DiskRoom::kPlenty);
    // If all records are live, the new images need as much again before the logs are freed.
    const bool early = actions_.uncompacted() > headroom / 2;
    if (std::exchange(compact_early_, early) != early) tell_at_ = now;
  }
  const bool lost = actions_.has_lost_files();
  if (std::exchange(has_lost_files_, lost) != lost) tell_at_ = now;
  const shard::DiskRoom told = lost ? shard::DiskRoom::kFilesLost : room_.load();
  if (now >= tell_at_ && actions_.tell({told, compact_early_ && !lost})) {
    tell_at_ = told == shard::DiskRoom::kPlenty && !compact_early_ ? kNever : now + kTellPeriod;
  }
  const bool ample = free_ > low_water_mark() + kAmpleBytes && tell_at_ == kNever;
  return now + (ample ? kAmplePeriod : kPeriod);
}

void DiskSpaceMonitor::Log(shard::DiskRoom room) const {
  const uint64_t free = free_ / kMiB;
  const uint64_t size = size_ / kMiB;
  switch (room) {
    case shard::DiskRoom::kPlenty:
      LOG(WARNING) << "the disk has free space again: " << free << " of " << size
                   << " MiB are free";
      return;
    case shard::DiskRoom::kLow:
      LOG(WARNING)
          << "the disk is nearly full: " << free << " of " << size << " MiB are free, below "
          << low_water_mark() / kMiB << " (--disk-free-min-bytes, and " << largest_fold_ / kMiB
          << " for a compaction); this node transfers its leaderships to nodes with free space";
      return;
    case shard::DiskRoom::kFilesLost:
      return;
    case shard::DiskRoom::kNone:
      LOG(WARNING)
          << "the disk is full: " << free << " of " << size
          << " MiB are free; this node takes no records until space is freed. Delete topics, "
          << "or enlarge the disk";
      return;
  }
}

}  // namespace quorum::server
