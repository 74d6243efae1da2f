#include "service/shard/api/disk_room.h"

namespace quorum::shard {

DiskRoom JudgeRoom(DiskRoom before, uint64_t free, uint64_t free_min) {
  const uint64_t above = free_min / 8;
  const uint64_t none = free_min / 2 + (before == DiskRoom::kNone ? above : 0);
  const uint64_t low = free_min + (before == DiskRoom::kPlenty ? 0 : above);
  if (free < none) return DiskRoom::kNone;
  return free < low ? DiskRoom::kLow : DiskRoom::kPlenty;
}

}  // namespace quorum::shard
