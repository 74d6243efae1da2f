#include "service/frontend/keys/watch/watch_memory.h"

#include <utility>

namespace quorum::frontend {

std::shared_ptr<const WatchEntries> WatchMemory::Keep(const std::string& bytes, size_t count) {
  // The objects around the bytes, which matter for single small entries.
  constexpr size_t kOverheadBytes = 256;
  const size_t size = kOverheadBytes + bytes.size();
  bytes_ += size;
  const auto free = [self = shared_from_this(), size](const WatchEntries* entries) {
    delete entries;
    self->bytes_ -= size;
    self->Resume();
  };
  return {
      new WatchEntries{grpc::Slice(bytes), count, parts_.memory.Hold(MemoryUse::kRecords, size)},
      free};
}

bool WatchMemory::IsUnderPressure() const {
  const MemoryBudget& memory = parts_.memory;
  return !HasRoom() || memory.Held(MemoryUse::kRecords) > memory.ShareOf(MemoryUse::kRecords) / 2;
}

void WatchMemory::WhenRoom(Read read) {
  {
    MutexLock lock(&mutex_);
    waiting_.push_back(std::move(read));
  }
  Resume();
}

void WatchMemory::Resume() {
  constexpr int kTurnsMax = 4;
  MutexLock lock(&mutex_);
  for (; !waiting_.empty() && turns_ < kTurnsMax && HasRoom(); waiting_.pop_front()) {
    ++turns_;
    auto run = [self = shared_from_this(), read = std::move(waiting_.front())] {
      read({self.get(), [self](void* /*unused*/) {
              --self->turns_;
              self->Resume();
            }});
    };
    parts_.fair_workers.Post(topic_, FairWorkers::Load::kStreams, std::move(run));
  }
}

}  // namespace quorum::frontend
