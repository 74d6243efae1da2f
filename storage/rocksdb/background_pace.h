// BackgroundPace: slows down flushes and compactions while they would delay the WAL's fsyncs.
//
// A sync waits for all that the disk has taken before it. RocksDB writes a table as fast as it can,
// so each sync of the log in that time takes 10 ms and more instead of a fraction of one. With
// pauses between small pieces, a sync waits for one piece at most.
//
// A fixed limit suits only a light load. Without any load, nobody is delayed, and space should
// return soon. Under a heavy load, flushes must keep up, so their pace is twice the WAL's rate.
// Compactions run free then, because they return space. So do flushes on a slow or nearly full
// disk: this class sees neither memtables nor a flush's own fsyncs, and must not stop the writes.
//
// Thread: any.

#pragma once

#include <rocksdb/env.h>
#include <rocksdb/rate_limiter.h>
#include <rocksdb/system_clock.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"

namespace quorum::storage {

class BackgroundPace : public rocksdb::RateLimiter {
 public:
  // The pace of each background thread, and the size of its pieces.
  static constexpr int64_t kBytesPerSecond = 16 << 20;
  static constexpr int64_t kPieceBytes = 128 << 10;
  // The load is that of the current window of this length, and of the one before it.
  static constexpr uint64_t kWindowMicros = 250'000;
  // So many bytes in one window are a heavy load. It is half of the pace.
  static constexpr uint64_t kHeavyBytes = 2 << 20;
  // A disk is slow if no synced write of these windows was faster.
  static constexpr uint64_t kSlowSyncMicros = 10'000;
  // It is nearly full if its headroom cannot hold the WALs that a slower flush keeps.
  static constexpr uint64_t kRoomBytesMin = 128 << 20;

  explicit BackgroundPace(std::shared_ptr<rocksdb::SystemClock> clock) : clock_(std::move(clock)) {}

  // A synced write begins, and ends. There is one at a time.
  void NoteWrite(size_t bytes);
  void NoteSynced();
  // As RocksStore::SetHeadroom.
  void SetHeadroom(uint64_t bytes);

  // RocksDB calls this before it writes a piece.
  using rocksdb::RateLimiter::Request;
  void Request(int64_t bytes, rocksdb::Env::IOPriority priority) override;
  int64_t GetSingleBurstBytes() const override { return kPieceBytes; }
  int64_t GetBytesPerSecond() const override { return kBytesPerSecond; }

  // The interface demands these. Nobody changes the pace or reads the totals.
  void SetBytesPerSecond(int64_t) override {}
  int64_t GetTotalBytesThrough(rocksdb::Env::IOPriority) const override { return 0; }
  int64_t GetTotalRequests(rocksdb::Env::IOPriority) const override { return 0; }

 private:
  struct Load {
    uint64_t bytes = 0;
    bool has_fast_sync = false;
  };

  uint64_t PauseMicros(uint64_t bytes, bool flush) ABSL_LOCKS_EXCLUDED(mutex_);
  // Returns the time in microseconds.
  uint64_t MoveWindow() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const std::shared_ptr<rocksdb::SystemClock> clock_;
  Mutex mutex_;
  // The number of the current window, its load, and that of the window before.
  uint64_t window_ ABSL_GUARDED_BY(mutex_) = 0;
  Load load_ ABSL_GUARDED_BY(mutex_);
  Load load_before_ ABSL_GUARDED_BY(mutex_);
  bool has_room_ ABSL_GUARDED_BY(mutex_) = false;
  uint64_t write_began_ ABSL_GUARDED_BY(mutex_) = 0;
  // When a flush under heavy load may write its next piece.
  uint64_t next_piece_at_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace quorum::storage
