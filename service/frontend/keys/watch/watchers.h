// Watchers: what the watches of each topic on this node share, which is their memory and their
// feeds.
//
// Lifecycle: must outlive its watches. Thread: any.

#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "absl/base/thread_annotations.h"
#include "base/ids.h"
#include "base/mutex.h"
#include "service/frontend/keys/watch/watch_feed.h"
#include "service/frontend/keys/watch/watch_memory.h"
#include "service/rpc/key_stats.h"

namespace quorum::frontend {

class Watchers {
 public:
  explicit Watchers(ReadParts& readers) : readers_(readers) {}

  struct Admission {
    std::shared_ptr<WatchMemory> memory;
    // For the watch itself. If it is empty, there was no room, and the watch must leave.
    MemoryBudget::Charge charge;
  };
  // The watches of a topic get half of the readers' memory. Leave must follow.
  Admission Enter(const controller::TopicView& topic, size_t partitions);
  void Leave(TopicId topic, size_t partitions);
  // For a watch that has entered.
  std::shared_ptr<WatchFeed> FeedOf(const controller::TopicView& topic, uint32_t index);

  void NoteStalled() { ++stalled_; }
  void AddStats(KeyStats* stats) const;

 private:
  struct Topic {
    std::string name;
    size_t watches = 0;
    size_t bytes = 0;
    std::shared_ptr<WatchMemory> memory;
    std::map<uint32_t, std::weak_ptr<WatchFeed>> feeds;
  };

  ReadParts& readers_;
  std::atomic<uint64_t> stalled_ = 0;
  mutable Mutex mutex_;
  std::map<TopicId, Topic> topics_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::frontend
