// WatchFeed follows one partition for all watchers of a node that have caught up. Without a healthy
// local replica, its tail is relayed with the node's own rights. It parses each message once, finds
// its watchers by key, and encodes the entries once for each key or prefix. So a write costs what
// its matching watchers cost.
//
// Each member has an inbox, which it empties together with the feed's position. So it never gets a
// position without the entries below it.
//
//   * A watcher joins at or above the feed's position, and gets the records from its own on.
//     A relayed feed keeps its newest messages for those that join just below it.
//   * The feed waits for nobody. It drops a member whose inbox is full.
//   * At a reset, recovery, error or added partition, it drops all members. Their own tails
//     know what to do.
//
// Lifecycle: owned by shared_ptr. It ends with its last member, and `readers` must live until then.
// Thread: any. `wake` runs without a lock, and never inside Join, Take or Leave.

#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "service/controller/api/catalog_api.h"
#include "service/frontend/keys/table/key_tokens.h"
#include "service/frontend/keys/watch/watch_pieces.h"
#include "service/frontend/read/partition_tail.h"

namespace quorum::frontend {

class WatchFeed final : public TailSink, public std::enable_shared_from_this<WatchFeed> {
 public:
  struct Watcher {
    KeyFilter filter;
    bool binary = false;
    // It has the entries below this position.
    OffsetAndEpoch position;
    // Says that Take has news. It may still run after Leave.
    std::function<void()> wake;
  };
  struct News {
    // The last one has the member's position.
    std::vector<WatchPiece> pieces;
    // Nothing more will come, so the member must leave.
    bool dropped = false;
  };

  WatchFeed(ReadParts& readers, const controller::TopicView& topic, uint32_t index,
            std::shared_ptr<WatchMemory> memory);

  // Returns the number of the member, or nothing if it is behind or the feed has ended. The first
  // one starts the feed.
  std::optional<uint64_t> Join(Watcher watcher);
  News Take(uint64_t number);
  void Leave(uint64_t number);
  // That of the topic when the feed began.
  size_t partition_count() const { return partition_count_; }

  void Send(std::shared_ptr<const TailMessage> message) override;
  void End(const grpc::Status& status) override;
  bool HasEnded() override { return ended_; }
  bool Filters() const override { return true; }

 private:
  struct Member : Watcher {
    std::vector<WatchPiece> inbox = {};
    size_t inbox_bytes = 0;
    // Then `position` is where it was dropped.
    bool dropped = false;
  };
  // The members with one key or prefix, and their records in the present message.
  struct Group {
    std::map<uint64_t, Member*> members;
    std::vector<WatchedRecord> records;
  };
  // A message with the records from `begin` on, which point into `bytes`.
  struct Recent {
    Offset begin;
    MonoTime came_at;
    std::shared_ptr<const WatchEntries> bytes;
    std::vector<WatchedRecord> records;
  };
  using Groups = std::map<std::string, Group, std::less<>>;
  using Wakes = std::vector<std::function<void()>>;

  void Start() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool ShouldRetryLocally() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void KeepRecent(Recent message) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void ReplayRecent(Member* member) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool CanFollow(const v1::TailResponse& outline) const;
  std::vector<Group*> Match(const std::vector<WatchedRecord>& records)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Deliver(Group* group, Wakes* wakes) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  OffsetAndEpoch PositionOf(const Member& member) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Then lets the tail go on.
  void Wake(Wakes wakes);
  void WakeLater(Wakes wakes);
  void DropAll();

  ReadParts& readers_;
  ClientParts& parts_;
  const std::string topic_;
  const size_t partition_count_;
  const EntryMaker maker_;
  const std::shared_ptr<WatchMemory> memory_;

  Mutex mutex_;
  // Changes only under the lock.
  std::atomic<bool> ended_ = false;
  std::shared_ptr<PartitionTail> tail_ ABSL_GUARDED_BY(mutex_);
  OffsetAndEpoch position_ ABSL_GUARDED_BY(mutex_);
  MonoTime tail_began_ ABSL_GUARDED_BY(mutex_);
  // The present tail has brought a message from a healthy replica.
  bool tail_has_worked_ ABSL_GUARDED_BY(mutex_) = false;
  // They reach up to `position_` without a gap.
  std::deque<Recent> recent_ ABSL_GUARDED_BY(mutex_);
  size_t recent_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t last_number_ ABSL_GUARDED_BY(mutex_) = 0;
  std::map<uint64_t, Member> members_ ABSL_GUARDED_BY(mutex_);
  Groups keys_ ABSL_GUARDED_BY(mutex_);
  // By the length of the prefix.
  std::map<size_t, Groups> prefixes_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::frontend
