// BackgroundPace: slows down flushes and compactions while they would delay a few small writes.
//
// A sync waits for all that the disk has taken before it. RocksDB writes a table as fast as it can,
// so each sync of the log in that time takes 10 ms and more instead of a fraction of one. With
// pauses between small pieces, a sync waits for one piece at most.
//
// A fixed limit would be wrong in two cases. Under a heavy load, flushes must keep up. Without any
// load, nobody is delayed, and space should return soon. So the pace holds only between the two.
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
#include "service/base/mutex.h"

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

  explicit BackgroundPace(std::shared_ptr<rocksdb::SystemClock> clock) : clock_(std::move(clock)) {}

  // Counts a synced write.
  void NoteWrite(size_t bytes);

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
  bool LoadIsLight() ABSL_LOCKS_EXCLUDED(mutex_);
  void MoveWindow() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const std::shared_ptr<rocksdb::SystemClock> clock_;
  Mutex mutex_;
  // The number of the current window, the bytes written in it, and those of the window before.
  uint64_t window_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t bytes_before_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace quorum::storage
