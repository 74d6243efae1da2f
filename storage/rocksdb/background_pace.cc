#include "storage/rocksdb/background_pace.h"

#include <algorithm>

namespace quorum::storage {

void BackgroundPace::NoteWrite(size_t bytes) {
  MutexLock lock(&mutex_);
  MoveWindow();
  bytes_ += bytes;
}

void BackgroundPace::Request(int64_t bytes, rocksdb::Env::IOPriority priority) {
  // RocksDB gives a job this priority when writes wait for it.
  if (priority == rocksdb::Env::IO_USER || !LoadIsLight()) return;
  clock_->SleepForMicroseconds(static_cast<int>(bytes * 1'000'000 / kBytesPerSecond));
}

bool BackgroundPace::LoadIsLight() {
  MutexLock lock(&mutex_);
  MoveWindow();
  const uint64_t load = std::max(bytes_, bytes_before_);
  return load > 0 && load < kHeavyBytes;
}

void BackgroundPace::MoveWindow() {
  const uint64_t window = clock_->NowNanos() / 1'000 / kWindowMicros;
  if (window == window_) return;
  bytes_before_ = window == window_ + 1 ? bytes_ : 0;
  bytes_ = 0;
  window_ = window;
}

}  // namespace quorum::storage
