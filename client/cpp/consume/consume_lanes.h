// ConsumeLanes: the batches of one Consume call (consume.h), from their arrival to their answer.
//
// Each partition has a *lane*: its grant, its waiting batches, and a thread that passes them to the
// handler. The thread also orders the batches of successive grants. A lane keeps its last answers
// until its grant is lost, because a new stream must repeat them.
//
// A batch starts only under a valid lease. Each step compares the lease with the clock first, so
// neither a pause of the process nor a late lease hides a gap.
//
// Lifecycle: Join must return before the destruction. Thread: any.

#pragma once

#include <pthread.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "base/time.h"
#include "client/consume.h"
#include "client/cpp/lead/member_waits.h"
#include "client/error.h"
#include "quorum/v1/log.pb.h"

namespace quorum::client {

// The key of Error::metadata that WithoutSkipAdvice sets.
inline constexpr char kNoSkipAdviceDetail[] = "no_skip_advice";

class ConsumeLanes {
 public:
  struct Setup {
    std::string topic;
    std::string group;
    std::string member;
    BatchHandler handler;
    // TakeAnswers has something new. It runs under the lock, so it may only post a task.
    std::function<void()> on_answers;
    // A failure for which the node reports no problem.
    std::function<void(uint32_t partition, const Error&)> on_error;
  };

  // `clock` and `waits` must outlive the object.
  ConsumeLanes(const Clock& clock, MemberWaits& waits, Setup setup);

  // Applies `lost` and `revoked`, the end of the lease if there is one, and `batches`, from which
  // it moves. Returns an error if a partition gets no thread.
  std::optional<Error> Accept(v1::ConsumeResponse& response, std::optional<MonoTime> lease_end);
  // Adds the answers that are new. A stream's first request gets all, and `running`.
  void TakeAnswers(bool is_first, v1::ConsumeRequest* request);
  // The error for the caller. That of a failed handler keeps its code and details.
  Error ErrorOf(const v1::ConsumeResponse::Problem& problem);
  // Reports each handler that still runs `timeout` after the end of its grant, once.
  void ReportHangs(Duration timeout);

  // No further batch starts.
  void Stop();
  // Loses all grants. Accept must not follow.
  void Close();
  // Waits at most for `time_max`. Returns true once Close was called and no handler runs.
  bool AwaitEnd(Duration time_max);
  // Follows the end. Returns the handlers' failures that no problem has reported, by partition.
  std::map<uint32_t, Error> Join();

  bool HasGrant();
  bool HasRunningHandler();
  MonoTime lease_end();

  // These two concern the running batch of the partition, as in Batch.
  Shard::State AwaitLoss(uint32_t partition, Duration time_max);
  void RestartClock(uint32_t partition);

 private:
  using Arrived = v1::ConsumeResponse::Batch;

  struct Running {
    std::string ack;
    Shard::State state = Shard::State::kOwned;
    // When the state left kOwned.
    MonoTime ended_at = kNever;
    bool hangs = false;
  };

  // The state of one grant.
  struct Owned {
    Grant grant;
    bool is_revoked = false;
    // Lane::running belongs to this grant.
    bool runs = false;
    // The node bounds it.
    std::deque<Arrived> waiting = {};
    std::string last_ack = {};
    Duration last_time = Duration(0);
    // The ack of the batch that has failed or was returned. The grant then takes no more batches.
    std::string given_up = {};
    // Set if that batch has failed.
    std::optional<v1::ConsumeRequest::Failure> failure = {};
    bool has_sent_ack = false;
    bool has_sent_given_up = false;
  };

  struct Lane {
    std::optional<Owned> owned;
    std::optional<Running> running;
    // The handler's last error in `failed`, with the offsets in its message.
    std::optional<Error> failure;
    bool is_failure_reported = false;
    // Set until it is joined.
    std::optional<pthread_t> thread;
    bool is_working = false;
    CondVar changed;
  };

  // The body of a lane's thread. It returns when the lane has no grant.
  void Work(uint32_t partition);
  // Waits until a batch may start, and marks it as running. Empty: the thread must end.
  std::optional<Arrived> Begin(uint32_t partition, Grant* grant);
  // Answers the running batch. Returns true if the caller must report `error` itself.
  bool Finish(uint32_t partition, Duration time, const std::optional<Error>& error,
              const std::string& what);
  Error Prefixed(uint32_t partition, Error error, const std::string& what) const;

  std::optional<Error> Add(Arrived batch) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Null unless the lane has this grant.
  Lane* Find(const v1::ConsumeResponse::Grant& grant) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Lose(Lane& lane) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Revoke(Lane& lane) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void EndRunning(Lane& lane, Shard::State state) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Returns the first waiting batch, unless an earlier one still runs.
  void ReturnWaiting(Owned& owned) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void GiveUp(Owned& owned, std::string ack) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void NoteAnswer(const Owned& owned) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void CheckLease() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const Clock& clock_;
  MemberWaits& waits_;
  const Setup setup_;

  Mutex mutex_;
  CondVar ended_;
  // Bounded by the partitions of the topic. No lane is ever removed.
  std::map<uint32_t, Lane> lanes_ ABSL_GUARDED_BY(mutex_);
  // The partitions that may have new answers.
  std::set<uint32_t> answered_ ABSL_GUARDED_BY(mutex_);
  MonoTime lease_end_ ABSL_GUARDED_BY(mutex_) = MonoTime::min();
  // False once CheckLease has seen the end of the lease.
  bool has_lease_ ABSL_GUARDED_BY(mutex_) = false;
  bool is_stopping_ ABSL_GUARDED_BY(mutex_) = false;
  bool is_closed_ ABSL_GUARDED_BY(mutex_) = false;
  size_t working_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace quorum::client
