// Workers: a few threads for work whose length depends on a request, such as cutting batches or
// encoding long answers. A shard completes calls on its own thread. Long work there would delay the
// votes and commits of all partitions of the shard. So a completion hands such work to these
// threads and returns.
//
//   call.done = [this](shard::ReadResult read) {
//     workers.Post([this, read = Share(std::move(read))] { Encode(*read); });
//   };
//
// Two pieces of work may run in any order. A stream keeps its order because it posts one piece at a
// time.
//
// Thread: Post and Run may be called on any thread. The destructor first runs all queued work;
// only that work may still call Post or Run then.

#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <thread>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "service/base/mutex.h"

namespace quorum::transport {

class Workers {
 public:
  // Two, so that one long piece of work does not hold up all others.
  explicit Workers(size_t threads = 2);
  ~Workers();
  Workers(const Workers&) = delete;
  Workers& operator=(const Workers&) = delete;

  void Post(std::function<void()> work) ABSL_LOCKS_EXCLUDED(mutex_);
  // Runs `work`, which handles `entries` entries of an answer: on the calling thread if they are
  // few, because a change of threads would take longer than the work, and on a worker otherwise.
  void Run(size_t entries, std::function<void()> work);

 private:
  // An answer with this many entries is encoded in about 10 us.
  static constexpr size_t kEntriesHereMax = 32;

  void Loop();
  // Returns an empty function if the destructor runs and nothing is queued.
  std::function<void()> Take() ABSL_LOCKS_EXCLUDED(mutex_);

  Mutex mutex_;
  CondVar changed_;
  // Bounded by the calls that are open.
  std::deque<std::function<void()>> queue_ ABSL_GUARDED_BY(mutex_);
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  std::vector<std::thread> threads_;
};

// Makes a value that is expensive to copy usable in a std::function, which must be copyable.
template <typename Value>
std::shared_ptr<Value> Share(Value value) {
  return std::make_shared<Value>(std::move(value));
}

}  // namespace quorum::transport
