// DiskSpaceMonitor: measures the free space of the data directory, and tells the shards how much
// room there is (service/shard/api/disk_room.h). M is --disk-free-min-bytes.
//
//   free space   room
//   >= M         plenty
//   <  M         low: leaders move to nodes with room, or refuse records if most voters are low
//   <  M / 2     none: this node takes no records
//
// The upper limit rises by the largest image that the node may have to build, so that a compaction
// still has room when appends are refused. The lower limit stays, because a compaction ends with a
// record that the node must take.
//
// To return to the better step, the free space must exceed the limit by an eighth of M. Otherwise a
// node near the limit would hand over, compact a little and take back, again and again.
//
// The *headroom* is the free space above that return to plenty. Dead data gives way as it shrinks:
// the store collects garbage sooner, and leaders compact early once the bytes that await compaction
// exceed half of it.
//
// Thread: Round from one thread of its own, because measuring can block if the disk does not
// answer; space and room from any.

#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "base/time.h"
#include "service/shard/api/client_calls.h"
#include "service/shard/api/disk_room.h"
#include "storage/directory/data_directory.h"

namespace quorum::server {

// The room before the monitor runs. If the file system does not say how much is free, the room
// counts as plenty.
shard::DiskRoom RoomAtStart(const std::string& directory, uint64_t free_min);

// The free bytes that folds and downloads must leave. With so many, the node still takes records.
inline uint64_t FloorOfImages(uint64_t free_min) { return free_min / 2 + free_min / 8; }

class DiskSpaceMonitor {
 public:
  struct Actions {
    // Empty if the file system does not say.
    std::function<std::optional<storage::DiskSpace>()> measure;
    // Tells all shards. Returns false if one of them could not be told; the monitor then tries
    // again.
    std::function<bool(shard::DiskRoomCall)> tell;
    // The bytes of the largest image that the node may have to build.
    std::function<uint64_t()> largest_snapshot_bytes = [] { return uint64_t{0}; };
    // The bytes of all logs that a compaction would replace.
    std::function<uint64_t()> uncompacted = [] { return uint64_t{0}; };
    // Tells the store, also whether the disk is low on space.
    std::function<void(uint64_t, bool)> set_headroom = [](uint64_t, bool) {};
    // While this is true, the shards are told DiskRoom::kFilesLost, whatever the free space.
    std::function<bool()> has_lost_files = [] { return false; };
  };

  DiskSpaceMonitor(const Clock* clock, uint64_t free_min, Actions actions);

  // Measures once. Returns the time of the next measurement.
  MonoTime Round();

  storage::DiskSpace space() const { return {size_, free_}; }
  shard::DiskRoom room() const { return room_; }
  // With fewer free bytes, the room is low.
  uint64_t low_water_mark() const { return free_min_ + largest_fold_; }
  uint64_t largest_fold() const { return largest_fold_; }

 private:
  void Log(shard::DiskRoom room) const;

  const Clock& clock_;
  const uint64_t free_min_;
  const Actions actions_;
  std::atomic<uint64_t> size_{0};
  std::atomic<uint64_t> free_{0};
  std::atomic<uint64_t> largest_fold_{0};
  std::atomic<shard::DiskRoom> room_{shard::DiskRoom::kPlenty};
  bool compact_early_ = false;
  bool has_lost_files_ = false;
  // When to tell the shards next; kNever while no space is needed and all shards know it.
  MonoTime tell_at_ = kNever;
};

}  // namespace quorum::server
