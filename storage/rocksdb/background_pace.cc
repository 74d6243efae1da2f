#include "storage/rocksdb/background_pace.h"

#include <algorithm>

namespace quorum::storage {

void BackgroundPace::NoteWrite(size_t bytes) {
  MutexLock lock(&mutex_);
  write_began_ = MoveWindow();
  load_.bytes += bytes;
}

void BackgroundPace::NoteSynced() {
  MutexLock lock(&mutex_);
  if (MoveWindow() - write_began_ < kSlowSyncMicros) load_.has_fast_sync = true;
}

void BackgroundPace::SetHeadroom(uint64_t bytes) {
  MutexLock lock(&mutex_);
  has_room_ = bytes >= kRoomBytesMin;
}

// RocksDB gives flushes IO_HIGH, compactions IO_LOW, and either IO_USER when writes wait for it.
// A flush keeps the priority of its start. Its pacing still ends soon after writes stop, because
// the measured load falls to 0.
void BackgroundPace::Request(int64_t bytes, rocksdb::Env::IOPriority priority) {
  if (priority == rocksdb::Env::IO_USER) return;
  const uint64_t pause =
      PauseMicros(static_cast<uint64_t>(bytes), priority == rocksdb::Env::IO_HIGH);
  if (pause > 0) clock_->SleepForMicroseconds(static_cast<int>(pause));
}

uint64_t BackgroundPace::PauseMicros(uint64_t bytes, bool flush) {
  MutexLock lock(&mutex_);
  const uint64_t now = MoveWindow();
  const uint64_t load = std::max(load_.bytes, load_before_.bytes);
  if (load == 0) return 0;
  if (load < kHeavyBytes) return bytes * 1'000'000 / kBytesPerSecond;
  if (!flush || !has_room_ || !(load_.has_fast_sync || load_before_.has_fast_sync)) return 0;
  // The time that the last piece took counts toward the pause.
  const uint64_t start = std::max(now, next_piece_at_);
  next_piece_at_ = start + bytes * kWindowMicros / (2 * load);
  return start - now;
}

uint64_t BackgroundPace::MoveWindow() {
  const uint64_t now = clock_->NowNanos() / 1'000;
  const uint64_t window = now / kWindowMicros;
  if (window == window_) return now;
  load_before_ = window == window_ + 1 ? load_ : Load();
  load_ = Load();
  window_ = window;
  return now;
}

}  // namespace quorum::storage
