// Mutex, MutexLock and CondVar: the usual ones, with annotations for clang's thread-safety
// analysis (-Wthread-safety). Mark a member that a Mutex guards with ABSL_GUARDED_BY, and a
// function that needs the lock with ABSL_EXCLUSIVE_LOCKS_REQUIRED.
//
//   Mutex mutex_;
//   CondVar changed_;
//   std::deque<Item> items_ ABSL_GUARDED_BY(mutex_);
//
//   MutexLock lock(&mutex_);
//   while (items_.empty()) changed_.Wait(&mutex_);
//
// Write the loop in the function that holds the lock, because the analysis cannot see into a
// predicate.
//
// Thread: any. Neither service/raft nor service/shard may use this file.

#pragma once

#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <ctime>
#include <mutex>

#include "absl/base/thread_annotations.h"
#include "base/time.h"

namespace quorum {

class CondVar;

// Not recursive.
class ABSL_LOCKABLE Mutex {
 public:
  Mutex() = default;
  Mutex(const Mutex&) = delete;
  Mutex& operator=(const Mutex&) = delete;

  void Lock() ABSL_EXCLUSIVE_LOCK_FUNCTION() { mutex_.lock(); }
  void Unlock() ABSL_UNLOCK_FUNCTION() { mutex_.unlock(); }

 private:
  friend class CondVar;

  std::mutex mutex_;
};

// Holds `mutex`, which must outlive it, from construction to the end of the scope.
class ABSL_SCOPED_LOCKABLE MutexLock {
 public:
  explicit MutexLock(Mutex* mutex) ABSL_EXCLUSIVE_LOCK_FUNCTION(mutex) : mutex_(mutex) {
    mutex_->Lock();
  }
  ~MutexLock() ABSL_UNLOCK_FUNCTION() { mutex_->Unlock(); }
  MutexLock(const MutexLock&) = delete;
  MutexLock& operator=(const MutexLock&) = delete;

 private:
  Mutex* const mutex_;
};

// Wakes threads that wait until the data behind one Mutex changes. Use it with that Mutex only.
//
// It is no std::condition_variable. With glibc before 2.30, that one waits by the wall clock, so a
// step back of the clock would stop all timers.
class CondVar {
 public:
  CondVar() {
    pthread_condattr_t attributes;
    pthread_condattr_init(&attributes);
    pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    pthread_cond_init(&changed_, &attributes);
    pthread_condattr_destroy(&attributes);
  }
  ~CondVar() { pthread_cond_destroy(&changed_); }
  CondVar(const CondVar&) = delete;
  CondVar& operator=(const CondVar&) = delete;

  // Releases `mutex`, waits, and holds it again on return. May return without a notification.
  void Wait(Mutex* mutex) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex) {
    pthread_cond_wait(&changed_, mutex->mutex_.native_handle());
  }

  // Like Wait, but waits for at most `time_max`, and never longer than a day. Returns false if that
  // time has passed.
  bool WaitFor(Mutex* mutex, Duration time_max) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex) {
    const std::chrono::nanoseconds end = std::chrono::steady_clock::now().time_since_epoch() +
                                         std::clamp(time_max, Duration::zero(), kWaitMax);
    const timespec until = {end.count() / 1'000'000'000, end.count() % 1'000'000'000};
    return pthread_cond_timedwait(&changed_, mutex->mutex_.native_handle(), &until) == 0;
  }

  void NotifyOne() { pthread_cond_signal(&changed_); }
  void NotifyAll() { pthread_cond_broadcast(&changed_); }

 private:
  // WaitFor adds this time to the present one, which must not overflow.
  static constexpr Duration kWaitMax = std::chrono::hours(24);

  pthread_cond_t changed_;
};

}  // namespace quorum
