// StampSlots gives a node's writes of keys their stamps (docs/internals/keys.md, "Stamps").
//
// A *slot* is a producer id with a counter, and has one write outstanding in each partition. A
// write takes the lowest free slot, so a partition remembers only as many producers as it had
// writes at once. Topics share no slot, because a writer that sees an id can make it useless.
//
// A write that finds all slots busy, or no id for a new one, waits, because an outage causes both.
// Each kind of write has its own queue, and a reserve that the other kinds cannot take.
//
// The queues are for outages, and must not limit a leader that is merely slow. So a waiter is
// *freed*, which means that it goes on without a stamp, once answers have shown that the leader
// lives. One answer frees a write that lacks only an id. Any other waiter needs two answers that
// are kPatience apart, so that a burst and the backlog of an outage keep their stamps. If a
// single attempt takes that long, a deadline may not allow for two more answers. So such an answer
// frees all waiters, and all writes that find no slot, until a quick one comes or the answers
// cease.
//
// Thread: any.

#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/ids.h"
#include "base/log/record_batch.h"
#include "base/mutex.h"
#include "base/time.h"

namespace quorum::frontend {

class StampSlots {
 public:
  static constexpr Duration kPatience = std::chrono::milliseconds(500);

  enum Kind : size_t {
    kPlain,
    // It may wait for the load of a table.
    kConditional,
    // Its delay may cost a lease.
    kRenewal,
    // It was freed, and the leader had no room for it. So no answer frees it again.
    kThrottled,
    kKinds,
  };
  // What a write has learned while it held its slot.
  enum class Outcome {
    kNoAnswer,
    // The leader has committed the write, or found a condition false.
    kAnswered,
    // Somebody else has used the id.
    kSpoiled,
  };

  struct Taken {
    size_t slot = 0;
    Kind kind = kPlain;
    ProducerStamp stamp;
  };
  // With none of the three, there is no producer id, and no write whose slot is worth waiting for.
  struct Offer {
    std::optional<Taken> taken;
    // The write's place in the queue.
    std::optional<uint64_t> ticket;
    bool freed = false;
  };
  // Gets the slot of a write that has waited, or nothing if it is freed. It runs inside Release,
  // without the lock.
  using Waiter = std::function<void(const std::optional<Taken>&)>;

  // All kinds share `slots`, and a reserve is a sixteenth of that. Both functions run under a lock.
  // `new_id` returns an unused producer id, if more than `spared` are left.
  StampSlots(size_t slots, std::function<std::optional<int64_t>(int64_t spared)> new_id,
             std::function<bool(TopicId)> exists, int32_t counter_max = INT32_MAX)
      : shared_(slots),
        reserve_(std::max<size_t>(slots / 16, 1)),
        new_id_(std::move(new_id)),
        exists_(std::move(exists)),
        counter_max_(counter_max) {}

  Offer Take(PartitionId partition, Kind kind, MonoTime now, Waiter waiter);
  // Leaves the queue. Returns false if the waiter has been served.
  bool Withdraw(PartitionId partition, Kind kind, uint64_t ticket);
  // `took` is the time of the attempt that was answered.
  void Release(PartitionId partition, const Taken& taken, Outcome outcome, MonoTime now,
               Duration took = Duration::zero());
  // A refusal for lack of room shows that the leader lives, and is no quicker than before.
  void NoteThrottled(PartitionId partition, MonoTime now);
  // The time that the partition's last answer took, or zero if that is too long ago.
  Duration AnswerTime(PartitionId partition, MonoTime now);

 private:
  struct Waiting {
    Waiter waiter;
    // The time of the first answer that has left it waiting.
    std::optional<MonoTime> passed_at = std::nullopt;
  };
  // By ticket.
  using Queue = std::map<uint64_t, Waiting>;
  using Served = std::vector<std::pair<Waiter, std::optional<Taken>>>;
  // The writes of one partition.
  struct Writes {
    size_t in_use() const { return end - free.size(); }

    // The slots below `end` are busy, except the `free` ones.
    size_t end = 0;
    std::set<size_t> free;
    std::array<size_t, kKinds> busy = {};
    // A queue has waiters only while a slot is busy.
    std::array<Queue, kKinds> queues;
  };
  struct LastAnswer {
    // A leader that has been silent for twice as long may be gone, or quick again.
    Duration TimeAt(MonoTime now) const { return now < at + 2 * took ? took : Duration::zero(); }

    Duration took{};
    MonoTime at;
  };
  struct Topic {
    // The last stamp of each slot.
    std::vector<std::optional<ProducerStamp>> slots;
    // By partition. Each has a busy slot.
    std::map<uint32_t, Writes> writes;
    // By partition. They outlast `writes`, because one slow commit may answer all slots at once.
    std::map<uint32_t, LastAnswer> answers;
  };

  // Returns false if the write must wait. Otherwise it sets `taken`, unless there is no id.
  // `answered` says that the leader has just answered.
  bool Admit(Kind kind, bool answered, Topic* topic, Writes* writes, std::optional<Taken>* taken)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  static void FreeOverdue(MonoTime now, Duration patience, Queue* queue, Served* served);
  void ForgetDeletedTopics() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const size_t shared_;
  const size_t reserve_;
  const std::function<std::optional<int64_t>(int64_t spared)> new_id_;
  const std::function<bool(TopicId)> exists_;
  const int32_t counter_max_;
  Mutex mutex_;
  std::map<TopicId, Topic> topics_ ABSL_GUARDED_BY(mutex_);
  // The size of `topics_` after the last search for deleted ones.
  size_t live_topics_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t last_ticket_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace quorum::frontend
