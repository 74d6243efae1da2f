// WatchSources fetches the entries of one Watch, from a ReadIndex to the next restart. Each
// partition has one source at a time:
//
//   pages of a table  ->  a tail of its own  <->  the partition's feed
//
// A resumed watch needs no pages. A partition without a table replays its log instead. A tail gives
// way to the feed when it has caught up.
//
// Lifecycle: owned by shared_ptr. Close must follow, and the parts must live until then. Thread:
// any. Hooks run without a lock, and never inside Next or Close.

#pragma once

#include <grpcpp/support/status.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "service/frontend/keys/table/key_page.h"
#include "service/frontend/keys/table/key_tables.h"
#include "service/frontend/keys/watch/watch_plan.h"
#include "service/frontend/keys/watch/watchers.h"
#include "service/frontend/read/tail_window.h"

namespace quorum::frontend {

class WatchSources : public std::enable_shared_from_this<WatchSources> {
 public:
  struct Spec {
    std::shared_ptr<const controller::TopicView> topic;
    std::vector<uint32_t> partitions;
    KeyFilter filter;
    bool binary = false;
    // Use no pages.
    bool replays = false;
    CallOptions options;
    // Pays for replays. Null without TLS.
    std::shared_ptr<Caller> payer;
  };
  // They may still run after Close.
  struct Hooks {
    // Next may have a message.
    std::function<void()> on_news;
    // The watch must begin again with a `reset`.
    std::function<void(bool replays)> restart;
    std::function<void(const grpc::Status&)> fail;
  };

  WatchSources(KeyTables& tables, Watchers& watchers, Spec spec,
               std::vector<WatchPlan::Cursor> cursors, Hooks hooks);

  void Start();
  // As WatchPlan::Next. The caller runs `then` without a lock.
  std::optional<WatchPlan::Message> Next(bool heartbeat, std::vector<WatchPlan::Then>* then);
  void Close();

  std::shared_ptr<const WatchMemory> memory() const { return memory_; }

 private:
  class Sink;
  struct Source {
    std::shared_ptr<PartitionTail> tail;
    std::shared_ptr<WatchFeed> feed;
    uint64_t member = 0;
    // While it reads backlog (WatchMemory::Read).
    std::shared_ptr<void> turn = nullptr;
  };

  EntryMaker MakerOf(size_t index) const;
  void ReadPage(size_t index, const std::string& from);
  void OnPage(size_t index, const std::string& from, KeyPage* page);
  void OnPageFailed(size_t index, bool is_first);
  // Without a position, the tail begins with the log.
  void StartTail(size_t index, std::optional<OffsetAndEpoch> from);
  void OnTailMessage(size_t index, const std::string& message,
                     const std::shared_ptr<PartitionTail>& tail);
  void ReadOn(size_t index, const std::shared_ptr<PartitionTail>& tail);
  void OnTailEnded(size_t index, const grpc::Status& status,
                   const std::shared_ptr<PartitionTail>& tail);
  bool IsCurrent(size_t index, const std::shared_ptr<PartitionTail>& tail) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void JoinFeed(size_t index, const controller::TopicView& topic, OffsetAndEpoch position)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void TakeFromFeed(size_t index) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Returns false after Close.
  bool KeepTurn(size_t index, std::shared_ptr<void> turn);
  // Also ends the turn of the source.
  template <typename Change>
  void UseWindow(size_t index, Change change);
  std::vector<TailWindow::Work> GiveReservations() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  KeyTables& tables_;
  ClientParts& parts_;
  Watchers& watchers_;
  const Spec spec_;
  const Hooks hooks_;

  Mutex mutex_;
  // Changes only under the lock.
  std::atomic<bool> closed_ = false;
  Watchers::Admission admission_ ABSL_GUARDED_BY(mutex_);
  const std::shared_ptr<WatchMemory> memory_;
  std::optional<WatchPlan> plan_ ABSL_GUARDED_BY(mutex_);
  std::vector<Source> sources_ ABSL_GUARDED_BY(mutex_);
  // Bounds what the tails read for a slow client.
  TailWindow window_ ABSL_GUARDED_BY(mutex_);
  // Replayed since the last message. A quota slows a stream only at its messages, so many bytes
  // force a heartbeat.
  size_t filtered_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace quorum::frontend
