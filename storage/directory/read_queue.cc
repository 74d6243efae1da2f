#include "storage/directory/read_queue.h"

#include <chrono>
#include <utility>

namespace quorum::storage {
namespace {

constexpr Duration kRenewalPause = std::chrono::milliseconds(500);

}  // namespace

bool ReadQueue::Post(const ReadTurn& turn, std::function<void()> read, size_t waiting_max) {
  MutexLock lock(&mutex_);
  std::deque<Entry>& rank = ranks_.at(static_cast<size_t>(turn.rank));
  if (rank.size() >= waiting_max) return false;
  rank.push_back({turn, std::move(read)});
  return threads_.Post([this] {
    Take()();
    RenewWaiting();
  });
}

size_t ReadQueue::Waiting(ReadTurn::Rank rank) const {
  MutexLock lock(&mutex_);
  return ranks_.at(static_cast<size_t>(rank)).size();
}

std::function<void()> ReadQueue::Take() {
  MutexLock lock(&mutex_);
  auto& [own, small, large] = ranks_;
  std::deque<Entry>* next = &own;
  if (own.empty()) {
    next = large.empty() || (small_is_next_ && !small.empty()) ? &small : &large;
    small_is_next_ = next == &large;
  }
  std::function<void()> read = std::move(next->front().read);
  next->pop_front();
  return read;
}

void ReadQueue::RenewWaiting() {
  const MonoTime now = clock_.Now();
  MutexLock lock(&mutex_);
  if (now < renew_at_) return;
  renew_at_ = now + kRenewalPause;
  for (const std::deque<Entry>& rank : ranks_) {
    for (const Entry& entry : rank) entry.turn.Renew();
  }
}

}  // namespace quorum::storage
