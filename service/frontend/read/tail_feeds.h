// TailFeeds holds a node's streaming reads (tails) that long-poll for new records or a status
// change of their replicas (docs/adr/0030-tails-share-reads-and-a-budget.md). A waiting tail costs
// no work.
//
//   * Tails at the same position share one long poll to the shard (the replica's event loop).
//     They get its response one after the other, so that they share its encoding too.
//   * A message costs much more than a record in it. So a partition with many tails pauses after a
//     message while the node is over its rate limit, and the next message has more records.
//   * A stuck shard completes no poll. So each shard is probed once a second while tails wait.
//
// A tail that is behind, or that still writes a message, does not wait here. So it holds up nobody.
//
// Lifecycle: owned by shared_ptr. Timers and answers that come after the last Leave do nothing, so
// `parts` must live only until then. Thread: any. No lock is held while a tail is called.

#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <tuple>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/ids.h"
#include "base/mutex.h"
#include "base/time.h"
#include "service/frontend/read/reader.h"
#include "service/frontend/routing/client_parts.h"
#include "service/shard/api/client_calls.h"

namespace quorum::frontend {

class TailFeeds : public std::enable_shared_from_this<TailFeeds> {
 public:
  // A partition with at most so many tails never pauses, and is not counted. Its messages are
  // bounded by its appends.
  static constexpr size_t kFewTails = 8;
  // The burst allowance of the rate limit (`messages_per_second`), as a time.
  static constexpr Duration kBurst = std::chrono::milliseconds(200);
  // With the time to send to a thousand tails, a reader is a quarter of a second behind at most.
  static constexpr Duration kPauseMax = std::chrono::milliseconds(150);

  using Done = std::function<void(SharedRead&)>;

  TailFeeds(ClientParts& parts, size_t messages_per_second);

  // A tail joins before its first wait, and leaves when it has ended. Join returns its number.
  uint64_t Join(PartitionId partition, bool filters = false);
  void Leave(PartitionId partition, uint64_t tail);
  // Counts messages against the rate limit, which a tail that filters (TailSink::Filters) has sent
  // to so many clients.
  void NoteMessages(PartitionId partition, size_t count);

  // Replaces the tail's last wait, unless that has a higher `ticket`. `call.seen` must be set, and
  // `call.done` not. The result is kThrottled if the shard's queue is full, and kRequestTimedOut if
  // it is stuck or if this node no longer serves clients. Records are delivered on a worker thread.
  void Wait(uint64_t tail, uint64_t ticket, const shard::ReadCall& call, Done done);

 private:
  // The fields of a call that decide its answer, except for the size.
  using ReadKey =
      std::tuple<Offset, bool, OffsetAndEpoch, decltype(shard::ReplicaStatus().Version())>;
  // Owns the call in the shard.
  struct Group {
    ReadKey read_key;
    shard::ReadCall call;
    // By tail. Empty after the answer.
    std::map<uint64_t, Done> waiters = {};
  };
  struct LastWait {
    uint64_t ticket = 0;
    std::weak_ptr<Group> group;
    bool filters = false;
  };
  struct Feed {
    std::map<uint64_t, LastWait> tails;
    std::map<ReadKey, std::shared_ptr<Group>> groups;
    MonoTime paused_until = MonoTime::min();
  };
  struct ShardProbe {
    shard::ShardApi* shard;
    // The probes that were sent since the last answer.
    std::shared_ptr<std::atomic<int>> unanswered;
  };

  static void Withdraw(uint64_t tail, Feed* feed);
  void Pay(int64_t messages, Feed* feed) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Post(const std::weak_ptr<Group>& weak);
  void Answer(const std::weak_ptr<Group>& weak, shard::ReadResult result);
  void ProbeLater() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Probe();

  ClientParts& parts_;
  const Duration message_cost_;
  Mutex mutex_;
  uint64_t last_tail_ ABSL_GUARDED_BY(mutex_) = 0;
  // The rate limiter's virtual time: each counted message advances it by `message_cost_`.
  MonoTime paid_at_ ABSL_GUARDED_BY(mutex_) = MonoTime::min();
  // The partitions that have tails.
  std::map<PartitionId, Feed> feeds_ ABSL_GUARDED_BY(mutex_);
  // Empty while no probe is planned.
  std::vector<ShardProbe> watches_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quorum::frontend
