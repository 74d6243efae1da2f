// PartitionConsumer is one grant of one partition in a Consume stream. It loads the position,
// offers batches, takes their answers, and stores the position behind them.
//
// A failure ends the grant. So the next one, which starts from the stored position after a
// back-off, fences every ack that was still on its way.
//
// Guarantees:
//   1. Only an ack moves the position past a record.
//   2. The grant is over only when each batch has its answer, and the last ack is stored. So its
//      successor overtakes no handler, and repeats nothing.
//
// Thread: the call's poller.

#pragma once

#include <grpcpp/support/status.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "base/task.h"
#include "base/time.h"
#include "service/frontend/consume/consume_context.h"
#include "service/frontend/consume/consume_tokens.h"
#include "service/frontend/consume/record_feed.h"
#include "service/frontend/consume/stored_position.h"
#include "service/rpc/inner_calls.h"

namespace quorum::frontend {

// The pause after a partition's failure. It outlives the grant.
struct ConsumeBackoff {
  Duration pause = {};
  MonoTime until;
};

class PartitionConsumer {
 public:
  enum class Origin {
    kGranted,
    // An earlier stream has got the grant, and the resume token claims it.
    kClaimed,
    // Only an ack names it. The consumer stores that, and reads nothing.
    kAcked,
  };

  PartitionConsumer(ConsumeContext& context, const Resume::Claim& claim, Origin origin,
                    ConsumeBackoff& backoff);
  // Reports the problems that it still has.
  ~PartitionConsumer();

  // A batch of an earlier stream that has no stored answer.
  void Adopt(const Ack& batch);
  // These three ignore a batch that has its answer.
  void OnAck(const Ack& batch, std::optional<Duration> handler_time);
  void OnFailed(const Ack& batch, const v1::ConsumeRequest::Failure& failure);
  void OnReturned(const Ack& batch);
  void OnRevoked();
  // Reads no further, unless it has stopped already. An error is a problem.
  void Finish(const grpc::Status& outcome);

  // Starts what is due. `end` is that of RecordFeed, and absent while reading must wait.
  void Advance(std::optional<int64_t> end);
  // Stores the last ack now, unless an earlier one is being stored.
  void Store();

  // Whether the client may get a batch, if the feed has a record.
  bool WantsBatch() const;
  // Appends a field `batches` to an encoded ConsumeResponse.
  void AddBatch(EncodedFields* response);

  // Null unless it reads.
  RecordFeed* feed() { return feed_.has_value() ? &*feed_ : nullptr; }
  // About the size of the next batch. Needs a record.
  size_t NextBytes() const;
  size_t UnansweredBytes() const;
  size_t unanswered() const { return unanswered_.size(); }
  const ConsumerGrant& grant() const { return grant_; }
  Origin origin() const { return origin_; }
  bool is_set_aside() const { return is_set_aside_; }
  bool is_stored() const { return !unstored_.has_value() && !is_storing_; }
  // With `until_end`: nothing is left to do.
  bool is_finished() const { return is_stopped_ && !gives_up_ && IsDrained() && problems_.empty(); }
  bool is_over() const { return gives_up_ && IsDrained(); }
  const Obstacle& obstacle() const;
  // A quota keeps it from loading or storing its position.
  bool IsThrottled() const;

 private:
  struct Unanswered {
    Ack ack;
    int64_t records = 0;
    size_t bytes = 0;
    MonoTime sent_at;
  };

  int64_t records_max() const;
  bool IsDrained() const { return unanswered_.empty() && is_stored(); }
  bool Awaits(const Ack& batch) const;
  void ForgetFrom(const Ack& batch);
  void Resize(int64_t records, Duration took);
  void Open(int64_t end);
  void FollowFeed();
  void Await(Task<grpc::Status> store);
  void Fail(const grpc::Status& problem);
  void Stop();
  void Report();

  ConsumeContext& context_;
  const ConsumerGrant grant_;
  const Origin origin_;
  ConsumeBackoff& backoff_;
  StoredPosition stored_{context_, grant_};

  // Present while the position is loaded.
  std::optional<InnerClient> loader_;
  std::optional<RecordFeed> feed_;
  // The group has no position, so the feed's start must be stored before the first batch.
  bool lacks_position_ = false;
  // Behind the batches of earlier streams.
  std::optional<GroupPosition> resumes_at_;

  std::deque<Unanswered> unanswered_;
  int64_t limit_ = 1;
  // The last ack has raised the limit.
  bool is_growing_ = true;
  // The time of the latest batch of one record. Smaller batches cannot lower such a fixed cost.
  Duration single_ = {};
  MonoTime answered_at_;

  std::optional<GroupPosition> unstored_;
  // Only for an ack of an earlier stream, whose member may have been away during a rewind.
  std::optional<int64_t> unstored_base_;
  MonoTime store_due_;
  bool is_storing_ = false;
  bool has_handled_ = false;
  InnerClient storer_{context_.calls};

  // No further batch is sent.
  bool is_stopped_ = false;
  bool gives_up_ = false;
  bool is_revoked_ = false;
  bool is_set_aside_;
  std::vector<grpc::Status> problems_;
};

}  // namespace quorum::frontend
