#include "client/quorumctl/consume/group_calls.h"

#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <vector>

#include "base/system_clock.h"

namespace quorum::client::quorumctl {
namespace {

constexpr size_t kGroupCallsMax = 32;
constexpr Duration kHurriedCallTime = std::chrono::seconds(2);

}  // namespace

CallOptions GroupCalls::Call() const {
  Duration time = is_hurried_ ? std::min(timeout_, kHurriedCallTime) : timeout_;
  if (deadline_ != kNever) time = std::min(time, deadline_ - SystemClock().Now());
  // A timeout must be positive.
  return {std::max(time, Duration(1)), nullptr};
}

void GroupCalls::ForEach(size_t count, const std::function<void(size_t)>& task) {
  std::atomic<size_t> next{0};
  std::function<void()> work = [&] {
    for (size_t index = next++; index < count; index = next++) {
      const MonoTime began = SystemClock().Now();
      task(index);
      // A node gives up shortly before its caller would.
      if (SystemClock().Now() - began > timeout_ / 10 * 9) is_hurried_ = true;
    }
  };
  const auto run = [](void* argument) -> void* {
    (*static_cast<std::function<void()>*>(argument))();
    return nullptr;
  };
  // The caller works too, so a limit on threads only costs time.
  std::vector<pthread_t> threads;
  while (threads.size() + 1 < std::min(count, kGroupCallsMax)) {
    pthread_t thread;
    if (pthread_create(&thread, nullptr, run, &work) != 0) break;
    threads.push_back(thread);
  }
  work();
  for (const pthread_t thread : threads) pthread_join(thread, nullptr);
}

}  // namespace quorum::client::quorumctl
