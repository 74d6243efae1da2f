// Turns: the queues of the locks (turn_queue.h) in the partitions that this node leads.
//
// The answer to a Txn tells a queue at once that its key has changed. But a key also changes
// without one: by an expiry, or by a write of the previous leader. So the queues also *look* at the
// partition's table: for their first waiter, after each refresh of Expiry, and ten times a second
// while anybody waits. A look also ends the turns that are over, and all queues of a partition that
// this node no longer leads.
//
// Lifecycle: owned by shared_ptr. It ends with its tables. Thread: any.

#pragma once

#include <grpcpp/support/status.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/ids.h"
#include "base/mutex.h"
#include "base/time.h"
#include "service/frontend/keys/table/key_tables.h"
#include "service/frontend/keys/write/turn_queue.h"
#include "service/frontend/keys/write/txn.h"

namespace quorum::frontend {

class Turns : public std::enable_shared_from_this<Turns> {
 public:
  // The waiters and shared places of one topic on this node.
  static constexpr size_t kPlacesMax = 4'096;

  struct Lock {
    std::string topic;
    PartitionId partition;
    std::string key;
  };

  explicit Turns(std::shared_ptr<KeyTables> tables)
      : tables_(std::move(tables)), parts_(tables_->parts()) {}

  // The waiter has been waiting from `since` on, and is answered by `deadline`. `lock` must outlive
  // this function, which the waiter's call may not.
  void Wait(const Lock& lock, MonoTime since, MonoTime deadline, TurnWaiter waiter);
  // Whether the key has a waiter, a shared place or a turn.
  bool IsPromised(PartitionId partition, const std::string& key);
  // An acquire without `turn` has found the key taken.
  void AddSharedPlace(const Lock& lock);
  // The Txn was committed at `base`.
  void NoteCommitted(PartitionId partition, const Txn& txn, Offset base);
  // Call this from the `done` of a TableRequest.
  void NoteRefreshed(PartitionId partition, const Refreshed& refreshed);
  // Ends the queues of all other partitions. The list must be sorted.
  void KeepOnly(const std::vector<PartitionId>& partitions);

  size_t waiters() const;

 private:
  using Queues = std::map<std::string, TurnQueue>;
  // Keeps `parts_` alive (KeyTables::Hold).
  using Hold = std::shared_ptr<void>;

  struct Partition {
    std::string topic;
    Queues queues = {};
    // The sums of the queues.
    size_t waiters = 0;
    size_t places = 0;
    // These two are known from the first look on.
    std::optional<Epoch> epoch = std::nullopt;
    MonoTime calls_from = MonoTime::min();
    // The timer's look is under way.
    bool looking = false;
  };
  using Partitions = std::map<PartitionId, Partition>;

  // Applies `change` to the queue, and advances it. An idle queue is erased. Returns the next one.
  template <typename Change>
  Queues::iterator Update(Partition* partition, Queues::iterator queue, TurnAnswers* answers,
                          Change change) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Returns the next partition.
  Partitions::iterator Drop(Partitions::iterator partition, const grpc::Status& status,
                            TurnAnswers* answers) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Returns false if the topic has no room for another place, nor a lone shared one to give up.
  bool MakeRoom(TopicId topic) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Leave(PartitionId partition, const std::string& key, TurnQueue::Place place);
  void TickLater() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Tick();
  // Without a key, these two cover all queues of the partition.
  void Look(const Hold& hold, const std::string& topic, PartitionId partition,
            const std::optional<std::string>& key, bool heavy);
  void Compare(PartitionId partition, const std::optional<std::string>& key,
               const Refreshed& refreshed);
  // The last answer may let the node shut down, so `parts_` must not be used afterwards.
  void Deliver(TurnAnswers answers);

  const std::shared_ptr<KeyTables> tables_;
  ClientParts& parts_;
  mutable Mutex mutex_;
  // A partition without queues stays until its next look.
  Partitions partitions_ ABSL_GUARDED_BY(mutex_);
  uint64_t last_place_ ABSL_GUARDED_BY(mutex_) = 0;
  bool ticks_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace quorum::frontend
