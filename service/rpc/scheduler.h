// Scheduler gives the handlers their timers and their worker threads, so that the simulator can run
// the same handlers on one thread.
//
// Thread: any.

#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <utility>

#include "base/time.h"

namespace quorum {

using Work = std::move_only_function<void()>;

// A few threads for work whose length depends on a request, such as splitting record batches or
// encoding large responses. A shard (one of the node's event-loop threads, which run the Raft
// replicas) runs the completion callbacks of calls itself. Long work there would delay the votes
// and commits of all partitions of the shard. So a callback hands such work to these threads.
//
//   call.done = [this](shard::ReadResult read) {
//     workers.Post([this, read = std::move(read)] { Encode(read); });
//   };
//
// With several threads, work may run in any order. A stream keeps its order because it posts one
// piece at a time.
class Workers {
 public:
  // First runs all queued work. Only that work may still call Post or Run then.
  virtual ~Workers() = default;

  virtual void Post(Work work) = 0;

  // Runs `work`, which handles `entries` entries of a response: on the calling thread if they are
  // few, because a thread switch would take longer than the work, and on a worker otherwise.
  void Run(size_t entries, Work work) {
    if (entries > kInlineEntriesMax) {
      Post(std::move(work));
    } else {
      work();
    }
  }

 private:
  // A response with this many entries is encoded in about 10 us.
  static constexpr size_t kInlineEntriesMax = 32;
};

// Outlives all its timers, which may outlive the services that have set them.
class Scheduler {
 public:
  virtual ~Scheduler() = default;

  // Runs `run` once, when `wait` has passed. It runs on a poller (a gRPC completion-queue thread):
  // on the calling thread, if that is a poller.
  virtual void RunAfter(Duration wait, std::function<void()> run) = 0;
  virtual std::unique_ptr<Workers> StartWorkers(size_t threads) = 0;
};

// For a value that several callbacks own, or one that must be copyable.
template <typename Value>
std::shared_ptr<Value> Share(Value value) {
  return std::make_shared<Value>(std::move(value));
}

}  // namespace quorum
