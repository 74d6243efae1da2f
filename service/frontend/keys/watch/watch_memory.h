// WatchMemory counts the entries that wait for the watchers of one topic. Once they take a quarter
// of the readers' memory, the topic's watchers read no more backlog. So its slow clients delay only
// each other.
//
// Lifecycle: owned by shared_ptr. `parts` must live while any entries do. Thread: any.

#pragma once

#include <grpcpp/support/slice.h>

#include <atomic>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <string>

#include "absl/base/thread_annotations.h"
#include "base/ids.h"
#include "base/mutex.h"
#include "service/frontend/routing/client_parts.h"

namespace quorum::frontend {

// A serialized v1::WatchResponse with only entries. Watchers of the same keys share it.
struct WatchEntries {
  grpc::Slice bytes;
  size_t count = 0;
  MemoryBudget::Charge charge;
};

class WatchMemory : public std::enable_shared_from_this<WatchMemory> {
 public:
  WatchMemory(ClientParts& parts, TopicId topic) : parts_(parts), topic_(topic) {}

  // The result is charged until it is destroyed, even if there is no room.
  std::shared_ptr<const WatchEntries> Keep(const std::string& bytes, size_t count);

  bool HasRoom() const { return bytes_ < parts_.memory.ShareOf(MemoryUse::kRecords) / 4; }
  // For what is kept only in case it is needed.
  bool HasAmpleRoom() const { return bytes_ < parts_.memory.ShareOf(MemoryUse::kRecords) / 8; }
  // Whether this topic or the node would gain if a stalled watch were ended.
  bool IsUnderPressure() const;
  // A read of backlog takes memory before anything is known of its entries. So only a few hold a
  // *turn* at a time.
  using Read = std::function<void(std::shared_ptr<void> turn)>;
  // Runs `read` on a worker, when there is room and a turn.
  void WhenRoom(Read read);

 private:
  void Resume();

  ClientParts& parts_;
  const TopicId topic_;
  std::atomic<size_t> bytes_ = 0;
  std::atomic<int> turns_ = 0;
  Mutex mutex_;
  std::deque<Read> waiting_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::frontend
