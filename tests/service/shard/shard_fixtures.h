// Helpers for the tests of the shard: keys, batches, and a clock that the test moves.
//
// Thread: the test's.

#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "base/cluster/voter_set.h"
#include "base/ids.h"
#include "base/log/record_batch.h"
#include "base/time.h"

namespace quorum::shard {

inline constexpr char kCluster[] = "test-cluster";

// The replica key of node `id` with its usual data directory.
ReplicaKey Key(int32_t id);
// The nodes 1 to `count`.
VoterSet VotersOf(int32_t count);
// Partition 0 of `topic`.
PartitionId Id(uint64_t topic);

inline constexpr Duration Ms(int64_t milliseconds) {
  return std::chrono::milliseconds(milliseconds);
}
// The time so many milliseconds after the start of the test.
inline constexpr MonoTime At(int64_t milliseconds) {
  return MonoTime(std::chrono::seconds(100)) + Ms(milliseconds);
}

// `records` records of `value_size` bytes each.
BatchDraft DraftOf(uint32_t records = 1, size_t value_size = 10);
RecordBatch BatchAt(PartitionId partition, int64_t base_offset, int64_t epoch = 1,
                    uint32_t records = 1, size_t value_size = 10);

// A clock that moves only when the test moves it.
class ManualClock : public Clock {
 public:
  MonoTime Now() const override { return now_; }
  int64_t WallTimeMs() const override { return wall_ms_; }
  void Advance(Duration by) { now_ += by; }
  // The wall clock stands still unless it is moved.
  void MoveWall(int64_t by_ms) { wall_ms_ += by_ms; }

 private:
  MonoTime now_ = At(0);
  int64_t wall_ms_ = 1'700'000'000'000;
};

}  // namespace quorum::shard
