#include "service/rpc/dispatch/memory_budget.h"

#include <algorithm>
#include <chrono>

#include "base/check.h"

namespace quorum {
namespace {

constexpr Duration kRetryMin = std::chrono::milliseconds(100);
// Well below the time that a client gives an append.
constexpr Duration kRetryMax = std::chrono::seconds(10);
// A refusal costs some 0.1 ms of CPU.
constexpr Duration kRetrySpacing = std::chrono::milliseconds(5);

}  // namespace

const char* Name(MemoryUse use) {
  switch (use) {
    case MemoryUse::kRequests:
      return "requests";
    case MemoryUse::kUnread:
      return "unread";
    case MemoryUse::kRecords:
      return "records";
  }
  return "";
}

void MemoryBudget::Charge::Resize(size_t bytes) {
  if (budget_ == nullptr) return;
  budget_->Change(use_, std::exchange(bytes_, bytes), bytes);
}

void MemoryBudget::Charge::Release() {
  if (budget_ == nullptr) return;
  std::exchange(budget_, nullptr)->Change(use_, std::exchange(bytes_, 0), 0);
}

size_t MemoryBudget::ShareOf(MemoryUse use) const {
  return use == MemoryUse::kRequests ? bytes_max_ / 2 : bytes_max_ / 4;
}

size_t MemoryBudget::Held(MemoryUse use) const {
  MutexLock lock(&mutex_);
  return held_[static_cast<size_t>(use)];
}

bool MemoryBudget::HasRoom(MemoryUse use, size_t bytes) const {
  const size_t held = held_[static_cast<size_t>(use)];
  return held == 0 || (held <= ShareOf(use) && bytes <= ShareOf(use) - held);
}

MemoryBudget::Charge MemoryBudget::Take(MemoryUse use, size_t bytes) {
  MutexLock lock(&mutex_);
  if (!HasRoom(use, bytes)) return Charge();
  held_[static_cast<size_t>(use)] += bytes;
  return Charge(this, use, bytes);
}

MemoryBudget::Charge MemoryBudget::Hold(MemoryUse use, size_t bytes) {
  MutexLock lock(&mutex_);
  held_[static_cast<size_t>(use)] += bytes;
  return Charge(this, use, bytes);
}

uint64_t MemoryBudget::Await(MemoryUse use, size_t bytes, Granted granted) {
  {
    MutexLock lock(&mutex_);
    std::map<uint64_t, Waiting>& waiting = waiting_[static_cast<size_t>(use)];
    if (!HasRoom(use, bytes) || !waiting.empty()) {
      waiting.emplace(++last_number_, Waiting{bytes, std::move(granted)});
      return last_number_;
    }
    held_[static_cast<size_t>(use)] += bytes;
  }
  granted(Charge(this, use, bytes));
  return 0;
}

bool MemoryBudget::GiveUp(MemoryUse use, uint64_t waiting) {
  // Destroyed after the lock is released, because the destructor of a caller's function may do
  // anything.
  std::map<uint64_t, Waiting>::node_type given_up;
  {
    MutexLock lock(&mutex_);
    given_up = waiting_[static_cast<size_t>(use)].extract(waiting);
    if (given_up.empty()) return false;
  }
  // There may be room for a smaller call that waited behind this one.
  Serve(use);
  return true;
}

std::vector<MemoryBudget::Waiting> MemoryBudget::TakeServed(MemoryUse use) {
  std::vector<Waiting> served;
  std::map<uint64_t, Waiting>& queue = waiting_[static_cast<size_t>(use)];
  while (!queue.empty() && HasRoom(use, queue.begin()->second.bytes)) {
    held_[static_cast<size_t>(use)] += queue.begin()->second.bytes;
    served.push_back(std::move(queue.begin()->second));
    queue.erase(queue.begin());
  }
  return served;
}

void MemoryBudget::Serve(MemoryUse use) {
  for (;;) {
    std::vector<Waiting> served;
    {
      MutexLock lock(&mutex_);
      bool& serving = serving_[static_cast<size_t>(use)];
      if (serving) return;
      served = TakeServed(use);
      if (served.empty()) return;
      serving = true;
    }
    for (const Waiting& waiting : served) waiting.granted(Charge(this, use, waiting.bytes));
    MutexLock lock(&mutex_);
    serving_[static_cast<size_t>(use)] = false;
  }
}

void MemoryBudget::Change(MemoryUse use, size_t before, size_t after) {
  {
    MutexLock lock(&mutex_);
    size_t& held = held_[static_cast<size_t>(use)];
    CHECK_GE(held, before);
    held = held - before + after;
    if (after >= before || waiting_[static_cast<size_t>(use)].empty()) return;
  }
  Serve(use);
}

Duration MemoryBudget::RetryDelay(MonoTime now) {
  MutexLock lock(&mutex_);
  const MonoTime next = std::max(last_retry_ + kRetrySpacing, now + kRetryMin);
  last_retry_ = std::min(next, now + kRetryMax);
  return last_retry_ - now;
}

uint64_t MemoryBudget::Linger(MonoTime since, std::function<void()> end) {
  MutexLock lock(&mutex_);
  lingering_.emplace(++last_number_, Lingering{since, std::move(end)});
  return last_number_;
}

void MemoryBudget::Settled(uint64_t lingering) {
  // Destroyed after the lock is released.
  std::map<uint64_t, Lingering>::node_type unused;
  MutexLock lock(&mutex_);
  unused = lingering_.extract(lingering);
  if (unused.empty()) unused = idle_.extract(lingering);
}

uint64_t MemoryBudget::Idle(Charge* charge, size_t bytes, std::function<void()> end) {
  CHECK(charge->budget_ == this);
  const auto use = static_cast<size_t>(charge->use_);
  MutexLock lock(&mutex_);
  const size_t others = held_[use] - charge->bytes_;
  if (!waiting_[use].empty() || others + bytes > ShareOf(charge->use_)) return 0;
  held_[use] = others + bytes;
  charge->bytes_ = bytes;
  idle_.emplace(++last_number_, Lingering{MonoTime(), std::move(end)});
  return last_number_;
}

void MemoryBudget::CountAsIdle(uint64_t lingering) {
  MutexLock lock(&mutex_);
  idle_.insert(lingering_.extract(lingering));
}

void MemoryBudget::EndIdle(size_t count) {
  std::vector<std::function<void()>> ends;
  {
    MutexLock lock(&mutex_);
    while (ends.size() < count && !idle_.empty()) {
      ends.push_back(std::move(idle_.extract(idle_.begin()).mapped().end));
    }
  }
  for (const std::function<void()>& end : ends) end();
}

void MemoryBudget::EndSlow(MonoTime since) {
  std::vector<std::function<void()>> slow;
  {
    MutexLock lock(&mutex_);
    // The map is in the order of time, because the numbers are given in that order.
    while (!lingering_.empty() && lingering_.begin()->second.since < since) {
      slow.push_back(std::move(lingering_.extract(lingering_.begin()).mapped().end));
    }
  }
  for (const std::function<void()>& end : slow) end();
}

}  // namespace quorum
