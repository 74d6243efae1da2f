// LockLines holds what a client's calls for locks share (lock_turn.h).
//
// Thread: any.

#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <iterator>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <tuple>

#include "absl/base/thread_annotations.h"
#include "service/base/mutex.h"
#include "service/base/time.h"

namespace quorum::client {

class LockTurn;

// The length of a round in which the client meets no other holder.
inline constexpr Duration kLockRound = std::chrono::seconds(3);

struct LockLine {
  Mutex mutex;
  CondVar moved;
  // Only the first waiter asks the cluster.
  std::list<const LockTurn*> queue ABSL_GUARDED_BY(mutex);
  // The value of the key that the first waiter has seen last.
  std::string holder ABSL_GUARDED_BY(mutex);
  MonoTime round_end ABSL_GUARDED_BY(mutex);
  // The line outlives a release until then, so that a loop continues its round.
  MonoTime kept_until ABSL_GUARDED_BY(mutex) = MonoTime::min();
};

class LockLines {
 public:
  // The topic, the named partition and the key.
  using Name = std::tuple<std::string, std::optional<uint32_t>, std::string>;

  std::shared_ptr<LockLine> Enter(const Name& name, MonoTime now) {
    const auto is_over = [now](const std::shared_ptr<LockLine>& line) {
      MutexLock lock(&line->mutex);
      return line.use_count() == 1 && line->kept_until < now;
    };
    MutexLock lock(&mutex_);
    if (swept_at_ + std::chrono::seconds(1) < now) {
      swept_at_ = now;
      for (auto next = lines_.begin(); next != lines_.end();) {
        next = is_over(next->second) ? lines_.erase(next) : std::next(next);
      }
    }
    std::shared_ptr<LockLine>& line = lines_[name];
    if (line == nullptr || is_over(line)) {
      line = std::make_shared<LockLine>();
      MutexLock line_lock(&line->mutex);
      line->round_end = now + kLockRound;
    }
    return line;
  }

  // Until then the client acquires without `turn`, because AwaitTurn has failed.
  std::atomic<MonoTime> unqueued_until{MonoTime::min()};

 private:
  Mutex mutex_;
  std::map<Name, std::shared_ptr<LockLine>> lines_ ABSL_GUARDED_BY(mutex_);
  MonoTime swept_at_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::client
